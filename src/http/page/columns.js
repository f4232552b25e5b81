// The order of a table's columns, and which are hidden. The browser remembers both for each table.
import {h, update} from "./dom.js";
import {icon} from "./icons.js";
import {checkbox, dialog} from "./widgets.js";

/** Returns a Map from column id to whether it is shown, in the chosen order. */
function stored(key) {
  try {
    return new Map(JSON.parse(localStorage.getItem(key)));
  } catch {
    return new Map();
  }
}

function store(key, choice) {
  try {
    if (choice.size) localStorage.setItem(key, JSON.stringify([...choice]));
    else localStorage.removeItem(key);
  } catch {
    // The storage is full or disabled. The choice then lasts while the table is open.
  }
}

/**
 * Returns {arrange, button} for the table `id`. `arrange(columns)` returns those to show, in order.
 * A `fixed` column stays first, and an `optional` one is hidden at first. `button` opens a dialog
 * for the columns last arranged, which calls `changed` after each choice.
 */
export function columnLayout(id, changed) {
  const key = `ptwop-columns ${id}`, list = h("ul", {class: "columns"});
  let choice = stored(key), fixed = [], movable = [];
  const isShown = (column) => choice.get(column.id) ?? !column.optional;
  const ordered = () => {
    const ranks = new Map([...choice.keys()].map((one, i) => [one, i]));
    return [...movable].sort((a, b) => (ranks.get(a.id) ?? ranks.size) - (ranks.get(b.id) ?? ranks.size));
  };
  const choose = (next) => {
    store(key, choice = next);
    changed();
  };
  /** `edit` changes a list of [id, shown]. Columns that this page lacks keep their settings. */
  const change = (edit) => () => {
    const pairs = ordered().map((column) => [column.id, isShown(column)]), listed = new Map(pairs);
    edit(pairs);
    choose(new Map([...pairs, ...[...choice].filter(([one]) => !listed.has(one))]));
  };
  const item = (column, i, all) => {
    const indexIn = (pairs) => pairs.findIndex(([one]) => one === column.id);
    const move = (direction, step) => h("button", {
      class: "plain", "data-key": `${direction} ${column.id}`, "aria-label": `Move ${column.title} ${direction}`,
      "aria-disabled": !all[i + step] && "true", onclick: change((pairs) => {
        const at = indexIn(pairs);
        if (at >= 0 && pairs[at + step]) [pairs[at], pairs[at + step]] = [pairs[at + step], pairs[at]];
      }),
    }, icon(direction));
    const shown = isShown(column), isLast = shown && !fixed.length && all.filter(isShown).length === 1;
    // The key includes `shown`, because `update` cannot reset a box that the user has clicked.
    return h("li", {class: "row", "data-key": `column ${shown} ${column.id}`},
      checkbox(h("bdi", {}, column.title), h("input", {
        type: "checkbox", checked: shown, disabled: isLast, "data-key": `show ${column.id}`,
        onchange: change((pairs) => pairs.splice(indexIn(pairs), 1, [column.id, !shown])),
      })), move("up", -1), move("down", 1));
  };
  const draw = () => update(list, ordered().map(item));
  return {
    arrange(columns) {
      [fixed, movable] = [true, false].map((is) => columns.filter((column) => !!column.fixed === is));
      if (list.isConnected) draw();
      const shown = [...fixed, ...ordered().filter(isShown)];
      return shown.length ? shown : columns;
    },
    button: h("button", {onclick: () => {
      draw();
      dialog("Columns", h("div", {class: "flow"}, list,
        h("div", {class: "row"}, h("button", {onclick: () => choose(new Map())}, "Reset"))));
    }}, icon("columns"), "Columns"),
  };
}
