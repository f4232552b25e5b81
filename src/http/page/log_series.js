// Reads the points of a log's plot.
import {run, selected, statement} from "./channel_source.js";
import {fromWallClock} from "./log_time.js";

/** Resolves to the first and the last time in `view`, which are null if it has no entry with a time. */
async function extent(channel, view, signal) {
  if (view.timeField !== undefined) {
    const {args, rows, time} = selected(channel, view);
    return (await run({sql: `SELECT min(time), max(time) FROM (SELECT ${time.ms()} AS time FROM ${rows})`, args},
      signal)).rows[0];
  }
  // A log is ordered by the time of writing, so this needs no scan.
  return Promise.all([false, true].map(async (descending) => {
    const {sql, args} = statement(channel, () => "t.time_ms", {...view, filter: undefined, sort: "time", descending});
    return (await run({sql: `${sql} LIMIT 1`, args}, signal)).rows[0]?.[0] ?? null;
  }));
}

/**
 * Divides the time range of a log's `view` into `buckets`. Resolves to {series, untimed}. `series` lists
 * [time, minimum, mean, maximum, count] for the buckets in which the selected entries have finite numbers
 * in the column `id`. `untimed` counts the numbers whose entries have no time in `view.timeField`.
 */
export async function readSeries(channel, view, id, buckets, signal) {
  const [first, last] = (await extent(channel, view, signal)).map(Number);
  const {args, bind, rows, column, time} = selected(channel, view);
  const sql = `SELECT local, avg(time), min(n), avg(n), max(n), count(*)
    FROM (SELECT ${time.ms()} AS time, ${time.isLocal()} AS local, ${column(id)} AS n FROM ${rows})
    WHERE typeof(n) IN ('integer', 'real')
    GROUP BY (time - ${bind(first)}) / ${bind(Math.max(1, Math.ceil((last - first + 1) / buckets)))}, local`;
  const groups = (await run({sql, args}, signal)).rows;
  return {
    series: groups.filter(([, at]) => at !== null)
      .map(([local, at, ...rest]) => [local ? fromWallClock(Number(at)) : at, ...rest].map(Number))
      .filter((point) => point.every(Number.isFinite)).sort((a, b) => a[0] - b[0]),
    untimed: groups.reduce((sum, group) => sum + (group[1] === null ? group.at(-1) : 0), 0),
  };
}
