// A table with a filter, sorting, a count, pages and export. The daemon does all of these, so they
// cover the whole table and not only the page that is shown.
import {columnLayout} from "./columns.js";
import {h, update} from "./dom.js";
import {exportButton} from "./export.js";
import {doubts, parseFilter} from "./filter_syntax.js";
import {number, plural} from "./format.js";
import {poll} from "./poll.js";
import {empty, failure, input, table} from "./widgets.js";

const PAGE_ROWS = 50, TYPING_MS = 200, REFRESH_MS = 5000;
const FILTER_HELP = "Enter text to find, or conditions such as status = open and (score > 50 or owner ~ ada). "
  + "The operators are = != < <= > >= and ~ (contains). Put text in quotes to use it as it is.";

function heading({title, sort, number: isNumber}, view, change) {
  if (sort === undefined) return {title, number: isNumber};
  return {
    title, number: isNumber, order: view.sort === sort && (view.descending ? "descending" : "ascending"),
    heading: h("button", {class: "sort", "data-key": `sort ${sort}`, onclick: () => change(sort)}, title),
  };
}

/** Identifies the rows that `view` selects. It is empty if it selects all. */
const selection = ({filter, from, until, timeField}) =>
  (filter || (from ?? until) !== undefined ? JSON.stringify([filter, from, until, timeField]) : "");

class UnclearFilter extends Error {}

/** Rejects if a part of the view's filter may be a mistake, and no row of `source` has it literally. */
async function checkFilter(source, {filter}, signal) {
  for (const {part, probe} of filter ? doubts(filter) : []) {
    const {rows} = await source.page({...source.order, filter: probe}, 0, 1, signal);
    if (!rows.length) throw new UnclearFilter(`The filter is not understood at “${part}”.`);
  }
}

/**
 * Builds the table for `source`, and keeps it current until `signal` aborts. A view is {filter, from,
 * until, timeField, sort, descending}, whose `filter` is from `parseFilter` or undefined. A source has:
 *   id, name, noun  A unique ID for the table, its name, and its word for one row and for many.
 *   order           The initial {sort, descending}.
 *   page(view, offset, limit, signal)  Resolves to {columns, rows, more, notes}. A column is {id, title,
 *                   sort, number, show(row)}; see also `columnLayout`.
 *   count(view, signal)                Resolves to the number of rows that the view selects.
 *   all(view, signal), shape           See `exportButton`.
 *   exportOrder(view)                  Optional. Words for the order of `all`, if it is not the view's.
 *   opener(row), open(row)             A button of class "open" for the row, and what a click does.
 *   panel(change)   Optional. Returns {element, load(view, columns, signal), clear()} to show above the table.
 * Returns {element, refresh}.
 */
export function grid(source, signal, tools) {
  const body = h("div", {class: "grid"}, empty("Loading…"));
  const summary = h("p", {class: "count", role: "status"});
  const panel = source.panel?.((change) => show({...view, ...change}));
  let view = source.order, offsets = [0], page, next, total, typing;
  let loading = new AbortController();
  signal.addEventListener("abort", () => loading.abort());

  const draw = () => {
    const columns = layout.arrange(page.columns), hidden = page.columns.length - columns.length;
    update(body, page.notes, page.rows.length
      ? table(source.name, columns.map((one) => heading(one, view, sortBy)), page.rows.map((row) =>
        columns.map((one, i) => [i === 0 && source.opener(row), one.show(row)])), {stack: true})
      : empty(`No ${source.noun[1]} ${selection(view) ? "match this filter" : "yet"}.`,
        view.filter && h("p", {class: "hint"}, FILTER_HELP)));
    update(hiddenColumns, hidden > 0 && plural(hidden, "hidden column"));
  };
  const layout = columnLayout(source.id, () => page && draw()), hiddenColumns = h("p", {class: "hidden-columns"});
  const describe = (shown) => {
    const first = offsets.at(-1), matching = selection(view) ? " matching" : "";
    const [one, many] = source.noun.map((noun) => `${matching} ${noun}`.trim());
    const range = `${number(first + 1)}–${number(first + shown)}`;
    update(summary, total === undefined ? `${range}, counting…`
      : total instanceof Error ? `${range}. The count failed: ${total.message}`
        : `${shown < total ? `${range} of ` : ""}${plural(total, one, many)}`);
  };
  const load = async () => {
    loading.abort();
    loading = new AbortController();
    const {signal: mine} = loading, offset = offsets.at(-1);
    try {
      await checkFilter(source, view, mine);
      const loaded = await source.page(view, offset, PAGE_ROWS, mine), {rows, more} = loaded;
      if (mine.aborted) return;
      if (!rows.length && !more && offset) return await show(view, offsets.slice(0, -1));
      [page, next] = [loaded, offset + (rows.length || PAGE_ROWS)];
      [back.disabled, forward.disabled, pager.hidden] = [!offset, !more, !offset && !more];
      draw();
      [body.ariaBusy, exporter.disabled] = ["false", false];
      if (!more) total = offset + rows.length;
      describe(rows.length);
      const counted = more ? await source.count(view, mine).catch((error) => error) : total;
      if (mine.aborted) return;
      total = counted;
      describe(rows.length);
      await panel?.load(view, page.columns, mine);
    } catch (error) {
      if (mine.aborted) return;
      [page, body.ariaBusy, exporter.disabled, pager.hidden] = [undefined, "false", true, true];
      update(body, failure(error), error instanceof UnclearFilter && h("p", {class: "hint"}, FILTER_HELP));
      update(summary);
      update(hiddenColumns);
      panel?.clear();
    }
  };
  // A refresh must not interrupt what the user asked for, which may take longer than its interval.
  let requested = Promise.resolve();
  const show = (newView, newOffsets = [0]) => {
    if (selection(newView) !== selection(view)) total = undefined;
    [view, offsets, body.ariaBusy] = [newView, newOffsets, "true"];
    return (requested = load());
  };
  const sortBy = (sort) => show({...view, sort, descending: view.sort === sort && !view.descending});
  const turn = (newOffsets) => async () => {
    if (body.ariaBusy === "true") return;
    await show(view, newOffsets());
    body.querySelector(".scroll")?.scrollTo({top: 0});
    if (body.getBoundingClientRect().top < 0) body.scrollIntoView();
    if (document.activeElement.disabled || document.activeElement === document.body)
      pager.querySelector(":enabled")?.focus({preventScroll: true});
  };

  const back = h("button", {onclick: turn(() => offsets.slice(0, -1))}, "Previous");
  const forward = h("button", {onclick: turn(() => [...offsets, next])}, "Next");
  const pager = h("div", {class: "row", hidden: true}, back, forward);
  const search = input({id: "search", type: "search", placeholder: "Text, or status = open",
    title: FILTER_HELP, "aria-label": `Filter ${source.noun[1]}`, oninput: () => {
      clearTimeout(typing);
      typing = setTimeout(() => signal.aborted
        || show({...view, filter: search.value.trim() ? parseFilter(search.value) : undefined}), TYPING_MS);
    }});
  const exporter = exportButton(() => ({
    name: source.name, shape: source.shape, start: (closed) => source.all(view, closed),
    scope: `Saves all ${source.noun[1]}${selection(view) ? " that match the filter" : ""}, `
      + `${source.exportOrder?.(view) ?? "in the order shown"} and with all columns.`,
  }));
  body.addEventListener("click", ({target}) => {
    const row = target.closest("tbody tr");
    if (!row || target.closest("a") || (String(getSelection()) && !target.closest(".open"))) return;
    row.querySelector(".open").focus();
    source.open(page.rows[row.sectionRowIndex]);
  });
  const refresh = poll(signal, REFRESH_MS, () => requested.then(() => signal.aborted || load()));
  return {refresh, element: h("section", {class: "card"},
    h("div", {class: "toolbar"}, search, layout.button, exporter, tools), panel?.element, body,
    h("div", {class: "card-foot"}, summary, hiddenColumns, pager))};
}
