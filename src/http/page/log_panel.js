// The panel above a log's table: a time range, and a plot of one numeric field.
import {timePlot} from "./charts.js";
import {h, update} from "./dom.js";
import {plural} from "./format.js";
import {readSeries} from "./log_series.js";
import {empty, failure, field, input, select} from "./widgets.js";

const BUCKETS = 200;
const TIME_NAME = /^field:(time|time_ms|timestamp|ts|tst|at|date|datetime)$/i;

/** Returns a `panel` (grid.js) for `channel`. `change` applies a change to the table's view. */
export function logPanel(channel, change) {
  const [from, to] = ["from", "to"].map((id) => input({id, type: "datetime-local", step: "1"}));
  const [plotted, timed] = ["plotted", "timed"].map((id) => select([], {id})), plot = h("div", {id: "plot"});
  const timedField = field("Time", timed);
  // Fields stay on offer when the page no longer has them.
  const titles = new Map([["", "Nothing"]]), times = new Map([["", "When written"]]);
  const options = (all) => [...all].map(([value, title]) => h("option", {value}, title));
  const time = (control, extraMs) => (control.value ? new Date(control.value).getTime() + extraMs : undefined);
  let isFirstChange = true;
  const apply = ({target}) => {
    // Loaded entries were all written at once, so a plot starts with their own time if they have one.
    if (isFirstChange && target === plotted) timed.value = [...times.keys()].find((id) => TIME_NAME.test(id)) ?? "";
    isFirstChange = false;
    // The fields have whole seconds. Entries within the last one are included.
    change({from: time(from, 0), until: time(to, 1000), timeField: timed.value ? times.get(timed.value) : undefined});
  };
  const drawn = (title, {series, untimed}) => [
    series.length ? timePlot(title, series) : !untimed && empty("No entry here has a number in this field."),
    untimed > 0 && h("p", {class: "hint"},
      `Not plotted: ${plural(untimed, "entry", "entries")} whose field “${times.get(timed.value)}” is not a time.`)];
  timedField.hidden = true;
  return {
    element: h("div", {class: "panel"}, h("div", {class: "row", onchange: apply},
      h("div", {class: "row"}, field("Plot", plotted), timedField),
      h("div", {class: "row"}, field("From", from), field("To", to))), plot),
    clear: () => update(plot),
    async load(view, columns, signal) {
      for (const {id, title, hasNumbers, hasTimes} of columns) {
        if (hasNumbers) titles.set(id, title);
        if (hasTimes && id !== "value") times.set(id, title);
      }
      update(plotted, options(titles));
      update(timed, options(times));
      timedField.hidden = times.size === 1;
      const id = plotted.value;
      if (!id) return update(plot);
      const result = await readSeries(channel, view, id, BUCKETS, signal).catch((error) => error);
      if (!signal.aborted) update(plot, result instanceof Error ? failure(result) : drawn(titles.get(id), result));
    },
  };
}
