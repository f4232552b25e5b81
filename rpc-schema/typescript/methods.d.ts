// Made by rpc-schema/clients.py from the schemas.
import type { Value } from "./index.js";

export interface ChannelChangesResult {
  changes: Array<Change>;
  at: string;
  more: boolean;
  anew: boolean;
}

export interface Change {
  partition?: string;
  table?: string;
  key?: any;
  id?: string;
  value?: Value;
  deleted?: boolean;
  writer?: string;
  time_ms?: number;
}

export interface ChannelClockResult {
  at: Array<string>;
}

export interface ChannelOpened {
  name: string;
  address: string;
  type: string | null;
}

export interface ChannelExportResult {
  lists: number;
  nodes: number;
  bytes: number;
}

export interface ChannelGrantResult {
  at: string;
}

export interface ChannelImportResult {
  name: string;
  address: string;
  type: string | null;
  nodes: number;
  taken: number;
  here: number;
  refused: number;
  cut_off: number;
  waiting: number;
}

export interface ChannelInfoResult {
  name: string;
  address: string;
  type: string | null;
  nodes: number;
  readable: boolean;
  writable: boolean;
  lists: Array<ListInfo>;
  peers: Array<Peer>;
  epoch: number;
  missing: number;
  only_here: number;
  listening: boolean;
  root: string | null;
  revoked?: boolean;
  ticket_expires_ms?: number;
  space: ChannelInfoResultSpace;
  history_ms?: number;
  keep_ms?: number;
  older?: Array<string>;
  not_for_older?: boolean;
  damaged?: string;
  outdated?: boolean;
}

export interface ListInfo {
  list: string;
  writer: string;
  count: number;
  head: string;
  control?: boolean;
  cut?: string;
  root?: string;
}

export interface Peer {
  id: string;
  last_seen_ms: number;
  clock_lead_ms: number;
  lane: string;
}

export interface ChannelInfoResultSpace {
  state: number;
  nodes: number;
  kubo: number;
  stays?: Array<ChannelInfoResultSpaceStays>;
}

export interface ChannelInfoResultSpaceStays {
  list: string;
  writer: string;
  bytes: number;
  why: string;
}

export interface ChannelInviteResult {
  ticket: string;
  id: string;
  at: string;
}

export interface ChannelLeaveResult {
  left: boolean;
  only_here: number;
}

export interface ChannelListResult {
  channels: Array<ChannelSummary>;
}

export interface ChannelSummary {
  name: string;
  address: string;
  type: string | null;
  nodes: number;
  readable: boolean;
  writable: boolean;
}

export interface ChannelMembersResult {
  members: Array<Member>;
  history?: Array<ChannelMembersResultHistory>;
  invitations?: Array<ChannelMembersResultInvitations>;
}

export interface Member {
  id: string;
  role: string;
  since_ms: number;
}

export interface ChannelMembersResultHistory {
  time_ms: number;
  by: string;
  id: string;
  role: string | null;
}

export interface ChannelMembersResultInvitations {
  id: string;
  by: string;
  role: string;
  expires_ms: number;
  once: boolean;
}

export interface ChannelRekeyResult {
  at: string;
}

export interface ChannelRevertResult {
  changed: number;
  at?: string;
  places?: Array<Reverted>;
}

export interface Reverted {
  key?: string;
  id?: string;
  now?: Value;
  then?: Value;
}

export interface ChannelRevokeResult {
  at: string;
}

export interface ChannelSetResult {
  at: string;
  older?: Array<string>;
  unheard?: Array<string>;
}

export interface ChannelSettleResult {
  at: string;
  from: number;
  upto: number;
}

export interface ChannelVerifyResult {
  ok: boolean;
  lists: number;
  nodes: number;
  bytes: number;
  found: number;
  kubo: ChannelVerifyResultKubo;
  repaired: null | ChannelVerifyResultRepaired1;
  by_list: Array<ChannelVerifyResultByList>;
  problems: Array<ChannelVerifyResultProblems>;
  lacking: Array<string>;
}

export interface ChannelVerifyResultKubo {
  state: string;
  checked: number;
  missing: number;
  spoiled: number;
  pinned: boolean | null;
  waiting: number;
}

export interface ChannelVerifyResultRepaired1 {
  nodes: number;
  lists: number;
}

export interface ChannelVerifyResultByList {
  list: string;
  writer: string;
  control: boolean;
  nodes: number;
  bytes: number;
  problems: number;
}

export interface ChannelVerifyResultProblems {
  kind: string;
  list: string | null;
  number: number;
  count: number;
  why: string;
}

export interface ChannelWaitResult {
  reached: boolean;
}

export interface CountAddResult {
  value?: number;
  at: string;
}

export interface CountGetResult {
  value: number;
  saturated?: boolean;
}

export interface CountListResult {
  entries: Array<CountEntry>;
  next: string | null;
}

export interface CountEntry {
  key: string;
  value: number;
}

export interface DocOp {
  put: DocOpPut;
}

export interface DocOpPut {
  id: string;
  value: { [name: string]: Value };
  ttl_ms?: number | null;
  if_version?: number | null;
}

export interface DocOp1 {
  patch: DocOp1Patch;
}

export interface DocOp1Patch {
  id: string;
  patch: { [name: string]: Value };
  if_version?: number | null;
}

export interface DocOp2 {
  del: DocOp2Del;
}

export interface DocOp2Del {
  id: string;
  if_version?: number | null;
}

export interface DocBatchResult {
  at: string;
}

export interface DocDelResult {
  at: string;
}

export interface DocEntry {
  id: string;
  value: Value;
  writer: string;
  time_ms: number;
  version: number;
  expires_ms?: number;
}

export interface DocHistoryResult {
  entries: Array<DocChange>;
  next: string | null;
}

export interface DocChange {
  put?: { [name: string]: Value };
  patch?: { [name: string]: Value };
  deleted?: boolean;
  writer: string;
  time_ms: number;
}

export interface DocIndexResult {
  paths: Array<string>;
}

export interface DocListResult {
  entries: Array<DocEntry>;
  next: string | null;
}

export interface DocPatchResult {
  at: string;
}

export interface DocPutResult {
  at: string;
}

export interface IdentityExportResult {
  id: string;
}

export interface IdentityImportResult {
  id: string;
  stopping: boolean;
  passphrase: boolean;
}

export interface IdentityRotateResult {
  id: string;
  stopping: boolean;
}

export interface IdentityShowResult {
  id: string;
}

export interface KvOp {
  put: KvOpPut;
}

export interface KvOpPut {
  key: string;
  value: Value;
  ttl_ms?: number | null;
  if_version?: number | null;
}

export interface KvOp1 {
  del: KvOp1Del;
}

export interface KvOp1Del {
  key: string;
  if_version?: number | null;
}

export interface KvBatchResult {
  at: string;
}

export interface KvDelResult {
  at: string;
}

export interface KvGetResult {
  value: Value;
  writer: string;
  time_ms: number;
  version: number;
  expires_ms?: number;
  siblings?: Array<KvSibling | KvSibling1>;
}

export interface KvSibling {
  value: Value;
  writer: string;
  time_ms: number;
}

export interface KvSibling1 {
  deleted: boolean;
  writer: string;
  time_ms: number;
}

export interface KvHistoryResult {
  entries: Array<KvChange>;
  next: string | null;
}

export interface KvChange {
  put?: Value;
  deleted?: boolean;
  writer: string;
  time_ms: number;
}

export interface KvListResult {
  entries: Array<KvEntry>;
  next: string | null;
}

export interface KvEntry {
  key: string;
  value: Value;
  writer?: string;
  time_ms?: number;
  version?: number;
  conflict?: boolean;
}

export interface KvPutResult {
  at: string;
}

export interface LogAddResult {
  id: string;
  at: string;
}

export interface LogDelResult {
  at: string;
}

export interface LogEntry {
  id: string;
  value: Value;
  writer: string;
  time_ms: number;
}

export interface LogListResult {
  entries: Array<LogEntry>;
  next: string | null;
}

export interface QueryCloseResult {
  closed: boolean;
}

export interface QueryNextResult {
  columns: Array<string>;
  rows: Array<Array<Value>>;
  more: boolean;
  cursor?: string;
}

export interface QueryRunResult {
  columns: Array<string>;
  rows: Array<Array<Value>>;
  more: boolean;
  cursor?: string;
}

export interface RaftAddResult {
  at: string;
}

export interface RaftAsideResult {
  entries: Array<RaftAsideResultEntries>;
  next: string | null;
}

export interface RaftAsideResultEntries {
  key: string;
  value?: Value;
}

export interface RaftDelResult {
  at: string;
}

export interface RaftGetResult {
  value: Value;
  version: number;
  time_ms: number;
}

export interface RaftListResult {
  entries: Array<RaftEntry>;
  next: string | null;
}

export interface RaftEntry {
  key: string;
  value: Value;
  version: number;
}

export interface RaftLockResult {
  token: number;
  left_ms: number;
}

export interface RaftPutResult {
  version: number;
  at: string;
}

export interface RaftRemoveResult {
  at: string;
}

export interface RaftRenewResult {
  left_ms: number;
}

export interface RaftRestoreResult {
  at: string;
}

export interface RaftStatusResult {
  leader: string | null;
  term: number;
  committed: number;
  applied: number;
  voters: Array<RaftStatusResultVoters>;
  can_write: boolean;
  why: string | null;
  by: Value;
  aside: boolean;
}

export interface RaftStatusResultVoters {
  id: string;
  state: Value;
  last_seen_ms: number | null;
}

export interface RaftTxnIf {
  key: string;
  version: number;
}

export interface RaftStep {
  put: RaftStepPut;
}

export interface RaftStepPut {
  key: string;
  value: Value;
  ttl_ms?: number | null;
}

export interface RaftStep1 {
  del: RaftStep1Del;
}

export interface RaftStep1Del {
  key: string;
}

export interface RaftStep2 {
  get: RaftStep2Get;
}

export interface RaftStep2Get {
  key: string;
}

export interface RaftTxnResult {
  held: boolean;
  results: Array<RaftResult | RaftResult1 | RaftResult2 | null>;
  at: string;
}

export interface RaftResult {
  version: number;
}

export interface RaftResult1 {
  deleted: boolean;
}

export interface RaftResult2 {
  value: Value;
  version: number;
  time_ms: number;
  left_ms?: number;
}

export interface RaftUnlockResult {
  at: string;
}

export interface RpcDiscoverResult {
  openrpc: string;
  info: { [name: string]: Value };
  methods: Array<{ [name: string]: Value }>;
  components: { [name: string]: Value };
}

export interface SqlBeginResult {
  tx: string;
}

export interface SqlCommitResult {
  at: string;
}

export interface SqlExecStatements {
  sql: string;
  args?: Array<Value> | { [name: string]: Value } | null;
}

export interface Session {
  foreign_keys?: boolean;
  last_insert_rowid?: number;
  changes?: number;
  total_changes?: number;
}

export interface SqlExecResult {
  results: Array<SqlExecResultResults>;
  session?: Session;
  at?: string;
}

export interface SqlExecResultResults {
  changed: number;
  last_id: number | null;
  columns?: Array<string>;
  rows?: Array<Array<Value>>;
  more?: boolean;
}

export interface SqlExportResult {
  bytes: number;
  schema: number;
  at: string;
}

export interface SqlImportResult {
  bytes: number;
  at: string;
}

export interface SqlMigrateStatements {
  sql: string;
  args?: Array<Value> | { [name: string]: Value } | null;
}

export interface SqlMigrateResult {
  at: string;
  failed?: Array<SqlMigrateResultFailed>;
}

export interface SqlMigrateResultFailed {
  partition: string;
  reason: string;
}

export interface SqlPartitionsResult {
  entries: Array<SqlPartitionsResultEntries>;
  next: string | null;
}

export interface SqlPartitionsResultEntries {
  partition: string;
  here: boolean;
  bytes: number | null;
  leader: string | null;
  voters: Array<string>;
  schema: number | null;
  behind: string | null;
  can_write: boolean | null;
}

export interface SqlPlaceResult {
  at: string;
}

export interface SqlQueryResult {
  columns: Array<string>;
  rows: Array<Array<Value>>;
  more: boolean;
  at: string;
  differs?: Array<SqlQueryResultDiffers>;
}

export interface SqlQueryResultDiffers {
  table: string;
  columns: Array<string> | null;
  partitions: Array<string>;
  count: number;
}

export interface SqlRollbackResult {
  ended: boolean;
}

export interface SystemBackupResult {
  files: number;
  bytes: number;
  copied_files: number;
  copied_bytes: number;
  private_key: boolean;
}

export interface SystemInfoResult {
  version: string;
  identity: string | null;
  uptime_s: number;
  role: string;
  kubo: SystemInfoResultKubo;
  work: null | SystemInfoResultWork1;
  channels: number;
  outbox: number;
  data: string;
}

export interface SystemInfoResultKubo {
  state: string;
  version: string | null;
  peer_id: string | null;
  pubsub: boolean | null;
  streams: boolean | null;
  refuses_messages: boolean;
  trouble: string | null;
}

export interface SystemInfoResultWork1 {
  method: string;
  done_bytes: number;
  bytes: number;
}

export interface SystemReadyResult {
  ready: boolean;
  reason: string;
}

export interface SystemStatsResult {
  requests: { [name: string]: Value };
  writes: { [name: string]: Value };
  refused: { [name: string]: Value };
  messages: { [name: string]: Value };
  blocks: { [name: string]: Value };
  bytes: { [name: string]: Value };
  streams: { [name: string]: Value };
  compaction: { [name: string]: Value };
  queues: { [name: string]: Value };
}

export interface SystemStopResult {
  stopping: boolean;
}

export interface TokenAddResult {
  token: string;
}

export interface TokenLinkResult {
  url: string;
}

export interface TokenListResult {
  tokens: Array<TokenListResultTokens>;
}

export interface TokenListResultTokens {
  name: string;
  role: string;
  channels: Array<string> | null;
  expires_ms: number | null;
}

export interface TokenRemoveResult {
  removed: boolean;
}

export interface Methods {
  channel: {
    /** Read a channel's change feed. */
    changes(channel: string, more?: { since?: string | Array<string>; prefix?: string; limit?: number; wait_ms?: number }): Promise<ChannelChangesResult>;
    /** Get this replica's version vector as position tokens. */
    clock(channel: string): Promise<ChannelClockResult>;
    /** Create a channel. */
    create(name: string, type: string, more?: { public?: boolean; history_ms?: number; keep_ms?: number }): Promise<ChannelOpened>;
    /** Export a channel to a CAR file. */
    export(channel: string, to: string, more?: { list?: string; since?: string | Array<string> }): Promise<ChannelExportResult>;
    /** Grant a role in a channel. */
    grant(channel: string, id: string, role: string, more?: { adopt?: boolean }): Promise<ChannelGrantResult>;
    /** Import a channel from a CAR file. */
    import(from_: string, more?: { name?: string }): Promise<ChannelImportResult>;
    /** Show a channel's details, lists and peers. */
    info(channel: string): Promise<ChannelInfoResult>;
    /** Create an invitation ticket for a channel. */
    invite(channel: string, role: string, more?: { ttl_ms?: number; once?: boolean }): Promise<ChannelInviteResult>;
    /** Join a channel by address or ticket. */
    join(address: string, more?: { name?: string }): Promise<ChannelOpened>;
    /** Leave a channel and remove its local data. */
    leave(channel: string): Promise<ChannelLeaveResult>;
    /** List the channels on this replica. */
    list(): Promise<ChannelListResult>;
    /** List a channel's members and their roles. */
    members(channel: string, more?: { history?: boolean }): Promise<ChannelMembersResult>;
    /** Rotate a channel's encryption key. */
    rekey(channel: string): Promise<ChannelRekeyResult>;
    /** Revert a channel to an earlier point in time. */
    revert(channel: string, to: number, more?: { prefix?: string; dry_run?: boolean; request?: string }): Promise<ChannelRevertResult>;
    /** Revoke a member's roles, or a ticket. */
    revoke(channel: string, id: string): Promise<ChannelRevokeResult>;
    /** Set a channel's history retention. */
    set(channel: string, more?: { history_ms?: number; keep_ms?: number }): Promise<ChannelSetResult>;
    /** Resolve a forked list by accepting one branch. */
    settle(channel: string, list: string, more?: { upto?: number }): Promise<ChannelSettleResult>;
    /** Verify a channel's integrity, locally and in Kubo. */
    verify(channel: string, more?: { repair?: boolean }): Promise<ChannelVerifyResult>;
    /** Wait until writes have been replicated. */
    wait(channel: string, at: string | Array<string>, more?: { timeout_ms?: number; peer?: string }): Promise<ChannelWaitResult>;
  };
  count: {
    /** Add to a counter. */
    add(channel: string, more?: { key?: string; by?: number | bigint; request?: string }): Promise<CountAddResult>;
    /** Read a counter. */
    get(channel: string, more?: { key?: string }): Promise<CountGetResult>;
    /** List counters. */
    list(channel: string, more?: { prefix?: string; after?: string; limit?: number }): Promise<CountListResult>;
  };
  doc: {
    /** Put, patch and delete several documents atomically. */
    batch(channel: string, ops: Array<DocOp | DocOp1 | DocOp2>, more?: { request?: string }): Promise<DocBatchResult>;
    /** Delete a document. */
    del(channel: string, id: string, more?: { if_version?: number }): Promise<DocDelResult>;
    /** Read a document or one of its fields. */
    get(channel: string, id: string, more?: { path?: string; as_of?: number }): Promise<DocEntry>;
    /** List the changes to a document. */
    history(channel: string, id: string, more?: { after?: string; limit?: number }): Promise<DocHistoryResult>;
    /** Create or drop a secondary index on a document field. */
    index(channel: string, more?: { path?: string; drop?: boolean }): Promise<DocIndexResult>;
    /** List documents. */
    list(channel: string, more?: { prefix?: string; after?: string; limit?: number; reverse?: boolean; as_of?: number }): Promise<DocListResult>;
    /** Change fields of a document. */
    patch(channel: string, id: string, patch: { [name: string]: Value }, more?: { request?: string; if_version?: number }): Promise<DocPatchResult>;
    /** Create or replace a document. */
    put(channel: string, id: string, value: { [name: string]: Value }, more?: { ttl_ms?: number; request?: string; if_version?: number; held?: boolean }): Promise<DocPutResult>;
  };
  identity: {
    /** Export the private key to a file. */
    export(to: string, more?: { clear?: boolean }): Promise<IdentityExportResult>;
    /** Replace this daemon's identity with a key from a file. */
    import(from_: string): Promise<IdentityImportResult>;
    /** Rotate the private key, keeping all channel roles. */
    rotate(): Promise<IdentityRotateResult>;
    /** Show this daemon's identity. */
    show(): Promise<IdentityShowResult>;
  };
  kv: {
    /** Put and delete several keys atomically. */
    batch(channel: string, ops: Array<KvOp | KvOp1>, more?: { request?: string }): Promise<KvBatchResult>;
    /** Delete a key. */
    del(channel: string, key: string, more?: { if_version?: number }): Promise<KvDelResult>;
    /** Read a key. */
    get(channel: string, key: string, more?: { siblings?: boolean; as_of?: number }): Promise<KvGetResult>;
    /** List the writes to a key. */
    history(channel: string, key: string, more?: { after?: string; limit?: number }): Promise<KvHistoryResult>;
    /** List keys and values. */
    list(channel: string, more?: { prefix?: string; after?: string; limit?: number; reverse?: boolean; details?: boolean; as_of?: number }): Promise<KvListResult>;
    /** Set a key. */
    put(channel: string, key: string, value: Value, more?: { ttl_ms?: number; request?: string; if_version?: number; keep_ttl?: boolean }): Promise<KvPutResult>;
  };
  log: {
    /** Append an entry. */
    add(channel: string, value: Value, more?: { request?: string }): Promise<LogAddResult>;
    /** Delete a log entry. */
    del(channel: string, id: string): Promise<LogDelResult>;
    /** Read an entry. */
    get(channel: string, id: string): Promise<LogEntry>;
    /** List log entries in order. */
    list(channel: string, more?: { after?: string; limit?: number; reverse?: boolean }): Promise<LogListResult>;
  };
  query: {
    /** Close a cursor before its last row. */
    close(cursor: string): Promise<QueryCloseResult>;
    /** Read the next rows of a query. */
    next(cursor: string, more?: { limit?: number; timeout_ms?: number }): Promise<QueryNextResult>;
    /** Run a SQL query across the channels on this replica. */
    run(sql: string, more?: { args?: Value; limit?: number; timeout_ms?: number; cursor?: boolean }): Promise<QueryRunResult>;
  };
  raft: {
    /** Add a voter to a channel's Raft group. */
    add(channel: string, id: string, more?: { timeout_ms?: number }): Promise<RaftAddResult>;
    /** List the writes discarded by `raft.restore`. */
    aside(channel: string, more?: { after?: string; limit?: number }): Promise<RaftAsideResult>;
    /** Delete a key. */
    del(channel: string, key: string, more?: { if_version?: number; request?: string; timeout_ms?: number }): Promise<RaftDelResult>;
    /** Read a key. */
    get(channel: string, key: string, more?: { stale?: boolean; timeout_ms?: number }): Promise<RaftGetResult>;
    /** List keys and values. */
    list(channel: string, more?: { prefix?: string; after?: string; limit?: number; reverse?: boolean; stale?: boolean; timeout_ms?: number }): Promise<RaftListResult>;
    /** Acquire a distributed lock. */
    lock(channel: string, name: string, ttl_ms: number, more?: { wait_ms?: number; request?: string; timeout_ms?: number }): Promise<RaftLockResult>;
    /** Set a key. */
    put(channel: string, key: string, value: Value, more?: { if_version?: number; ttl_ms?: number; request?: string; timeout_ms?: number }): Promise<RaftPutResult>;
    /** Remove a voter from a channel's Raft group. */
    remove(channel: string, id: string, more?: { timeout_ms?: number }): Promise<RaftRemoveResult>;
    /** Extend a lock's lease. */
    renew(channel: string, name: string, token: number, more?: { ttl_ms?: number; timeout_ms?: number }): Promise<RaftRenewResult>;
    /** Force a new Raft group after a permanent loss of quorum. */
    restore(channel: string, more?: { timeout_ms?: number; partition?: string }): Promise<RaftRestoreResult>;
    /** Show the Raft leader, voters and quorum status. */
    status(channel: string): Promise<RaftStatusResult>;
    /** Run a conditional transaction (compare-and-swap). */
    txn(channel: string, if_: Array<RaftTxnIf>, then: Array<RaftStep | RaftStep1 | RaftStep2>, more?: { else?: Array<RaftStep | RaftStep1 | RaftStep2>; request?: string; timeout_ms?: number }): Promise<RaftTxnResult>;
    /** Release a lock. */
    unlock(channel: string, name: string, token: number, more?: { timeout_ms?: number }): Promise<RaftUnlockResult>;
  };
  rpc: {
    /** Get the OpenRPC document for this API. */
    discover(): Promise<RpcDiscoverResult>;
  };
  sql: {
    /** Begin an interactive transaction. */
    begin(channel: string, more?: { partition?: string; wait_ms?: number }): Promise<SqlBeginResult>;
    /** Commit a transaction. */
    commit(tx: string, more?: { timeout_ms?: number }): Promise<SqlCommitResult>;
    /** Run SQL statements in one atomic transaction. */
    exec(channel: string, statements: Array<SqlExecStatements>, more?: { partition?: string; request?: string; tx?: string; timeout_ms?: number; session?: Session }): Promise<SqlExecResult>;
    /** Export a database to a plain SQLite file. */
    export(channel: string, file: string, more?: { partition?: string }): Promise<SqlExportResult>;
    /** Import a plain SQLite file into a channel. */
    import(channel: string, file: string, more?: { partition?: string; schema?: number }): Promise<SqlImportResult>;
    /** Apply a schema migration to all databases of a channel. */
    migrate(channel: string, version: number, statements: Array<SqlMigrateStatements>, more?: { timeout_ms?: number }): Promise<SqlMigrateResult>;
    /** List the databases (partitions) of a channel. */
    partitions(channel: string, more?: { after?: string; limit?: number }): Promise<SqlPartitionsResult>;
    /** Choose the voters that store a partition. */
    place(channel: string, partition: string, more?: { voters?: Array<string>; drop?: boolean; timeout_ms?: number }): Promise<SqlPlaceResult>;
    /** Run a SELECT on a sql channel. */
    query(channel: string, sql: string, more?: { args?: Value; partition?: string; stale?: boolean; limit?: number; timeout_ms?: number; session?: Session }): Promise<SqlQueryResult>;
    /** Roll back a transaction. */
    rollback(tx: string): Promise<SqlRollbackResult>;
  };
  system: {
    /** Back up the data folder while the daemon runs. */
    backup(to: string): Promise<SystemBackupResult>;
    /** Show the version, identity, Kubo status and pending work. */
    info(): Promise<SystemInfoResult>;
    /** Check whether the daemon is ready. */
    ready(): Promise<SystemReadyResult>;
    /** Show statistics since the daemon started. */
    stats(): Promise<SystemStatsResult>;
    /** Stop the daemon. */
    stop(): Promise<SystemStopResult>;
  };
  token: {
    /** Create an access token for the HTTP API. */
    add(name: string, role: string, more?: { channels?: Array<string>; ttl_ms?: number }): Promise<TokenAddResult>;
    /** Create a sign-in link for the web page. */
    link(more?: { role?: string }): Promise<TokenLinkResult>;
    /** List the HTTP access tokens. */
    list(): Promise<TokenListResult>;
    /** Revoke an HTTP access token. */
    remove(name: string): Promise<TokenRemoveResult>;
  };
}
