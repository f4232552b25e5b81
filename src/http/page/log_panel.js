// The panel above a log's table: a time range, and a plot of one numeric field.
import {readSeries} from "./channel_source.js";
import {timePlot} from "./charts.js";
import {h, update} from "./dom.js";
import {empty, failure, field, input, select} from "./widgets.js";

const BUCKETS = 200;

/** Returns a `panel` (grid.js) for `channel`. `change` applies a change to the table's view. */
export function logPanel(channel, change) {
  const [from, to] = ["from", "to"].map((id) => input({id, type: "datetime-local", step: "1"}));
  const plotted = select([], {id: "plotted"}), plot = h("div", {id: "plot"});
  const titles = new Map([["", "Nothing"]]);  // Fields stay on offer when the page no longer has them.
  const time = (control, extraMs) => (control.value ? new Date(control.value).getTime() + extraMs : undefined);
  // The fields have whole seconds. Entries within the last one are included.
  const apply = () => change({from: time(from, 0), until: time(to, 1000)});
  return {
    element: h("div", {class: "panel"}, h("div", {class: "row", onchange: apply},
      field("From", from), field("To", to), field("Plot", plotted)), plot),
    async load(view, columns, signal) {
      for (const {id, title, hasNumbers} of columns) if (hasNumbers) titles.set(id, title);
      update(plotted, [...titles].map(([value, title]) => h("option", {value}, title)));
      const id = plotted.value;
      if (!id) return update(plot);
      const series = await readSeries(channel, view, id, BUCKETS, signal).catch((error) => error);
      if (signal.aborted) return;
      update(plot, series instanceof Error ? failure(series)
        : series.length ? timePlot(titles.get(id), series) : empty("No entry here has a number in this field."));
    },
  };
}
