// What can happen in a step. Each action returns a note for the trace.
import { ADDRESS, decode, selects, TOO_LARGE } from "./gateway.mjs";

const HOUR_MS = 3_600_000;
const NAMES = ["a/1", "a/2", "a/3", "b/1"];

const anyKey = ({ time, mine }, tab) => time.pick(NAMES.map((name) => mine + name).filter((key) => selects(tab.options, key)));

function track(world, tab, write, promise) {
  const { time, rules, browser } = world;
  rules.writes.push(Object.assign(write, { tab, made_ms: time.now }));
  promise.then((done) => Object.assign(write, done === false ? { refused: true } : { stored_ms: time.now }), (error) => {
    write.refused = true;
    if (!error.kind?.startsWith("storage")) browser.uncaught.push(error);
  });
  return `tab ${tab.name} ${write.key.slice(-3)}=${write.value}`;
}

export const USE = {
  write(world, tab, key = anyKey(world, tab)) {
    const { time, rules, gateways } = world;
    const value = time.chance(0.15) ? undefined : `${time.chance(0.1) ? TOO_LARGE : "v"}${rules.writes.length}`;
    if (world.type === "kv") {  // A conflict is right if the tab shows an outdated value.
      const before = rules.writes.findLast((write) => write.key === key && !write.refused);
      const recent = before && before.tab !== tab && !(before.stored_ms < time.now - 50), queued = tab.mirror.writes().some((one) => one.key === key && one.state === "queued");
      if (recent || time.now - world.last.silence < 1100 || (!queued && tab.mirror.get(key)?.value !== gateways[0].live(key)?.value)) rules.contested.add(key);
    }
    const options = world.type === "owned" ? time.pick([{}, {}, {}, { private: true }, { private: false }]) : {};
    const write = { key, value, private: options.private, overPrivate: tab.mirror.get(key)?.private, shown: tab.mirror.get(key)?.value };
    return track(world, tab, write, value ? tab.mirror.put(key, value, options) : tab.mirror.delete(key));
  },

  /** Writes one key while its earlier writes are on their way. */
  async autosave(world, tab) {
    const key = anyKey(world, tab), notes = [];
    while (notes.push(USE.write(world, tab, key)) < 4) await world.time.advance(world.time.pick([2, 15, 40, 160]));
    return notes.join();
  },

  /** Retries or discards a write. */
  resolve(world, tab) {
    const { time, rules } = world, { id, key, value, state } = time.pick(tab.mirror.writes()) ?? {};
    if (!id) return "nothing";
    const same = rules.writes.filter((write) => write.key === key && write.value === value), retried = state !== "queued" && time.chance(0.6);
    for (const write of same) write[retried ? "retried" : "released"] = true;
    if (world.type === "kv") rules.contested.add(key);
    if (retried) return track(world, tab, { key, value }, tab.mirror.retry(id));
    tab.mirror.discard(id).catch(() => {});
    return `discard ${key.slice(-3)}=${value}`;
  },

  flush(world, tab) {
    const before = tab.mirror.writes().filter(({ key }) => selects(tab.options, key)).map(({ id }) => id);
    tab.waiting++;
    tab.mirror.flush().then(() => {
      tab.waiting--;
      if (tab.mirror.writes().some(({ id, state }) => state === "queued" && before.includes(id))) world.browser.uncaught.push(new Error("early flush"));
    });
    return tab.name;
  },

  more(_world, tab) {
    if (!tab.size) return "nothing";
    tab.size += tab.options.limit;
    tab.waiting++;
    tab.mirror.more().then(() => tab.waiting--);
    return tab.name;
  },

  /** A stranger writes, or the author's other device. */
  async other(world) {
    const { time } = world, rival = time.chance(0.2), author = world.authors[rival ? 0 : 1], time_ms = world.nextTime();
    const key = author.prefix + time.pick(NAMES), gateway = time.pick(world.gateways);
    const value = !rival && time.chance(0.25) ? undefined : `${rival ? "rival" : "other"}${time_ms % 1e6}`;
    const stored = rival && time.chance(0.5) ? await author.encrypt(ADDRESS, key, value) : value;
    const record = await (value ? author.sign(ADDRESS, key, stored, { time_ms }) : author.signDeletion(ADDRESS, key, { time_ms }));
    world.rules.contested.add(key);
    gateway.add({ ...decode(record), rival });
    return `${gateway.url} ${key.slice(-8)}=${value}`;
  },
};

export const FAULTS = {
  tabs(world) {
    const { time, browser: { tabs } } = world, closed = tabs.length > 2 || time.chance(0.5) ? time.pick(tabs) : undefined;
    closed?.kill();
    return `closed ${closed?.name}, opened ${world.open().name}`;
  },

  suspend({ time, browser }) {
    const tab = browser.tabs.find(({ suspended }) => suspended) ?? time.pick(browser.tabs);
    if (tab.suspended) tab.resume();
    else tab.suspended = true;
    return `tab ${tab.name} ${tab.suspended}`;
  },

  outage: (world) => world.setMode(["down", "down", "silent", "lossy"]),
  refusal: (world) => world.setMode(["read-only", "busy", "exhausted"]),
  partition: (world) => world.partitioned = !world.partitioned,
  clock: ({ time, browser }) => browser.skew_ms = time.pick([0, 0, 5, -5, -1, 9000]) * HOUR_MS,
  quota: ({ time, browser }) => browser.full = !browser.full && time.chance(0.5),

  image({ time, gateways, last }) {
    const gateway = time.pick(gateways);
    last.image = time.now;
    gateway.goBack(time.pick([1, 2, 5]));
    return gateway.url;
  },

  /** Writes survive only in the memory of a running tab, which needs a moment to store them again. */
  async clear(world) {
    const { time, browser, rules, last } = world, survives = !browser.full && world.running().length > 0 && time.chance(0.7);
    if (survives) await time.advance(2500);
    else for (const write of rules.writes) write.released = true;
    last.clear = time.now;
    browser.clearStorage();
    if (survives) await time.advance(200);
    return survives;
  },
};
