// What the scripts of node_adapters_test.py share: two daemons without a network, whose writes are certain to be concurrent.
import { randomUUID } from "node:crypto";
import process from "node:process";

import { Client } from "ptwop";

export const { sockets, folder, url, token } = JSON.parse(process.env.PTWOP_TEST);
export const [a, b] = sockets.map((path) => new Client(path));

/** Returns the name of a new channel of `a`. */
export async function create(type, options) {
  const name = randomUUID();
  await a.channel.create(name, type, options);
  return name;
}

export async function carry(source, target, channel) {
  const file = `${folder}/${randomUUID()}.car`;
  await source.call("channel.export", { channel, to: file });
  await target.call("channel.import", { from: file, name: channel });
  await target.call("channel.wait", { channel, at: (await source.channel.clock(channel)).at, timeout_ms: 60_000 });
}

/** Like `create`, with `b` as a member. */
export async function share(type, options, role = "write") {
  const channel = await create(type, options);
  await a.call("channel.grant", { channel, id: (await b.identity.show()).id, role });
  await carry(a, b, channel);
  return channel;
}

export async function sync(channel) {
  await carry(a, b, channel);
  await carry(b, a, channel);
}

export const rowsOf = async (client, channel, sql) => (await client.sql.query(channel, sql)).rows;

export const KINDS = { "sql": ["sql"], "tables": ["tables"], "own schema": ["tables", { schema: "own" }] };
/** More rows than a response holds. */
export const MANY = 100_501;
export const numbers = (count) => `with recursive n(i) as (select 1 union all select i + 1 from n where i < ${count}) select i from n`;

/**
 * Leaves `b` behind, with an orphan in `child`. The tables are `item(id, name, …)` and `child(id, item)`.
 * `convert` runs a migration on `a` that changes the values of both.
 */
export async function fallBehind(channel, child, convert) {
  const statements = [{ sql: "insert into item(id, name) values (1, 'tea')" }, { sql: `insert into ${child} values (1, 1), (2, 9)` }];
  await a.call("sql.exec", { channel, statements, session: { foreign_keys: false } });
  await sync(channel);
  await convert();
  await sync(channel);
}
