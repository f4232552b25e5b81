// An application that keeps keys in PtwopDB or in OrbitDB, and times the same loops on either.
// orbit.py sends one command per line, as [name, ...arguments], and reads one result per line.
import {createHash} from "node:crypto";
import {createInterface} from "node:readline";
import {setTimeout as sleep} from "node:timers/promises";

const VALUE_BYTES = 200;
const keyOf = (number) => `key-${String(number).padStart(8, "0")}`;
const valueOf = (number) =>
  createHash("shake128", {outputLength: VALUE_BYTES * 3 / 4}).update(keyOf(number)).digest("base64");
// Seconds on the monotonic clock, which all processes share.
const now = () => Number(process.hrtime.bigint()) / 1e9;

// Has put(key, value), get(key), close(), and changed(), which resolves at the next change.
let store;
let orbitdb, arrival;

async function startOrbitDb(folder) {
  const {createLibp2p} = await import("libp2p");
  const libp2p = await createLibp2p({
    addresses: {listen: ["/ip4/127.0.0.1/tcp/0"]},
    transports: [(await import("@libp2p/tcp")).tcp()],
    connectionEncrypters: [(await import("@chainsafe/libp2p-noise")).noise()],
    streamMuxers: [(await import("@chainsafe/libp2p-yamux")).yamux()],
    services: {
      identify: (await import("@libp2p/identify")).identify(),
      pubsub: (await import("@libp2p/gossipsub")).gossipsub({allowPublishToZeroTopicPeers: true}),
    },
  });
  // Helia's default libp2p, routers and block brokers reach the internet, so all three are replaced.
  const ipfs = await (await import("helia")).createHelia({
    libp2p,
    routers: [],
    // By default each request waits for 10 ms, and a first sync sends its requests one after the other.
    blockBrokers: [(await import("@helia/block-brokers")).bitswap({sendWantlistDebounce: 0})],
    blockstore: new (await import("blockstore-level")).LevelBlockstore(`${folder}/blocks`),
    datastore: new (await import("datastore-level")).LevelDatastore(`${folder}/data`),
  });
  orbitdb = await (await import("@orbitdb/core")).createOrbitDB({ipfs, directory: `${folder}/orbitdb`});
}

async function openOrbitDb(nameOrAddress) {
  const {KeyValueIndexed} = await import("@orbitdb/core");
  const db = await orbitdb.open(nameOrAddress, {Database: KeyValueIndexed()});
  store = {
    put: db.put,
    get: db.get,
    changed: () => new Promise((resolve) => db.events.once("update", resolve)),
    close: () => orbitdb.stop().then(() => orbitdb.ipfs.stop()),
  };
  return db.address;
}

function check(number, value) {
  if (value !== valueOf(number)) throw new Error(`${keyOf(number)} has the wrong value: ${value}`);
}

const commands = {
  async connect(client, socket) {
    const db = new (await import(client)).Client(socket);
    const changes = db.changes("bench", {since: (await db.channel.clock("bench")).at})[Symbol.asyncIterator]();
    store = {
      put: (key, value) => db.kv.put("bench", key, value),
      get: async (key) => (await db.kv.get("bench", key)).value,
      changed: () => changes.next(),
      close: () => db.close(),
    };
  },

  // Returns the arguments for `join`.
  async create(folder) {
    await startOrbitDb(folder);
    return [String(orbitdb.ipfs.libp2p.getMultiaddrs()[0]), await openOrbitDb("bench")];
  },

  // Returns the seconds from opening the database until it is indexed. OrbitDB indexes the oldest entry last.
  async join(folder, peer, address) {
    await startOrbitDb(folder);
    await orbitdb.ipfs.libp2p.dial((await import("@multiformats/multiaddr")).multiaddr(peer));
    const started = now();
    await openOrbitDb(address);
    while (await store.get(keyOf(0)) === undefined) await sleep(10);
    return now() - started;
  },

  // Writes one key after the other. Returns the times of the start and the end.
  async put(first, count) {
    const entries = Array.from({length: count}, (_, i) => [keyOf(first + i), valueOf(first + i)]);
    const started = now();
    for (const [key, value] of entries) await store.put(key, value);
    return [started, now()];
  },

  // Reads one key after the other, and checks the values. Returns the seconds that the reads took.
  async get(numbers) {
    const keys = numbers.map(keyOf), values = [];
    const started = now();
    for (const key of keys) values.push(await store.get(key));
    const seconds = now() - started;
    numbers.forEach((number, i) => check(number, values[i]));
    return seconds;
  },

  // Starts to wait for a key. `arrived` returns the time at which it had been read.
  expect(number) {
    arrival = store.changed().then(async () => {
      const value = await store.get(keyOf(number)), at = now();
      check(number, value);
      return at;
    });
  },
  arrived: () => arrival,
  close: () => store.close(),
};

for await (const line of createInterface({input: process.stdin})) {
  const [command, ...parameters] = JSON.parse(line);
  console.log(JSON.stringify(await commands[command](...parameters) ?? null));
}
process.exit();
