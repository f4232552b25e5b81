// The activity plots, the plot of a log, and the bar chart of a query.
import {plainText} from "./cells.js";
import {h, svg} from "./dom.js";
import {batches, number, plural, size, when} from "./format.js";

const WINDOW_MS = 120_000;

const count = (value) => number(value < 10 ? value.toFixed(1) : Math.round(value));
const traffic = (value) => `${size(value)}/s`;
/** Each line is a function of a system.stats result. A `gauge` is not made a rate. */
const PLOTS = [
  {title: "Writes here", format: (value) => `${count(value)}/s`,
    lines: [(stats) => stats.writes.operations]},
  {title: "Traffic in and out", format: traffic,
    lines: [(stats) => stats.bytes.received, (stats) => stats.bytes.sent]},
  {title: "Requests", format: (value) => `${count(value)}/s`,
    lines: [(stats) => stats.requests.total]},
  {title: "Waiting for Kubo", format: batches, gauge: true,
    lines: [(stats) => stats.queues.outbox]},
];

function plot({title, format, gauge, lines}, samples) {
  const end = samples.at(-1).at, span = end - samples[0].at;
  const series = lines.map((read) => samples.slice(1).map((sample, i) => (gauge ? read(sample)
    : Math.max(0, read(sample) - read(samples[i])) * 1000 / Math.max(1, sample.at - samples[i].at))));
  const peak = Math.max(0, ...series.flat());
  const x = (i) => (100 - (end - samples[i].at) * 100 / (span || 1)).toFixed(2);
  const y = (value) => (39 - value * 36 / (peak || 1)).toFixed(2);
  const shapes = series.filter((values) => values.length).map((values, n) => {
    const path = `M${x(0)} ${y(values[0])}${values.map((one, i) => `L${x(i + 1)} ${y(one)}`).join("")}`;
    return svg("g", {class: `line-${n}`},
      svg("path", {class: "area", d: `${path}V40H${x(0)}z`}), svg("path", {d: path}));
  });
  return h("figure", {class: "card"},
    h("figcaption", {}, h("span", {class: "hint"}, title),
      h("span", {class: "reading"}, series.map((values, n) =>
        h("span", {class: lines.length > 1 && `line-${n}`}, values.length ? format(values.at(-1)) : "–")))),
    svg("svg", {class: "plot", viewBox: "0 0 100 40", preserveAspectRatio: "none", "aria-hidden": "true"},
      shapes),
    h("p", {class: "hint"}, h("span", {}, span ? `last ${Math.round(span / 1000)} s` : "measuring…"),
      h("span", {}, `peak ${format(peak)}`)));
}

/** Plots the recent `samples`: results of system.stats, each with its time `at`. */
export function activity(samples) {
  const recent = samples.filter((sample) => sample.at >= samples.at(-1).at - WINDOW_MS);
  return recent.length > 0 && PLOTS.map((one) => plot(one, recent));
}

/** Plots `series` (see `readSeries`): a line through the means, and a band from minimum to maximum. */
export function timePlot(title, series) {
  const [start, end] = [series[0][0], series.at(-1)[0]];
  const low = Math.min(...series.map((point) => point[1])), high = Math.max(...series.map((point) => point[3]));
  // Halving keeps the difference of two huge numbers finite.
  const share = (value, min, max) => (min < max ? (value / 2 - min / 2) / (max / 2 - min / 2) : 0.5);
  const line = (column) => series.map((point) =>
    `${(share(point[0], start, end) * 100).toFixed(2)} ${(39 - share(point[column], low, high) * 38).toFixed(2)}`);
  const label = (value) => h("span", {}, String(Number(value.toPrecision(6))));
  const values = plural(series.reduce((sum, point) => sum + point[4], 0), "value");
  return h("figure", {class: "time-plot line-0"},
    h("div", {class: "axis"}, label(high), label(low)),
    svg("svg", {class: "plot", viewBox: "0 0 100 40", preserveAspectRatio: "none", role: "img",
      "aria-label": `${title} over time, between ${low} and ${high}`},
    svg("path", {class: "area", d: `M${[...line(3), ...line(1).reverse()].join("L")}z`}),
    svg("path", {d: `M${line(2).join("L")}h0`})),
    h("figcaption", {}, h("span", {}, when(start)), h("span", {}, `${title}, ${values}`), h("span", {}, when(end))));
}

/** A bar chart of `rows`. The first column is the label and the last is the number. */
export function bars(rows) {
  const most = Math.max(...rows.map((row) => Math.abs(row.at(-1)))) || 1;
  return h("div", {class: "bars", role: "img", "aria-label": "Bar chart of the last column"},
    rows.map((row) => [h("span", {}, plainText(row[0])),
      svg("svg", {}, svg("rect", {width: `${Math.abs(row.at(-1)) * 100 / most}%`, height: "100%", rx: 3})),
      h("span", {}, plainText(row.at(-1)))]));
}
