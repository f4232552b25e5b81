"""Made by rpc-schema/clients.py from the schemas."""
from __future__ import annotations

from collections.abc import Awaitable, Callable
from typing import Any, List, NotRequired, TypedDict, cast

from ptwop.values import Value

Call = Callable[[str, dict[str, Any]], Any]
AsyncCall = Callable[[str, dict[str, Any]], Awaitable[Any]]

READS = frozenset(["channel.changes", "channel.clock", "channel.info", "channel.list", "channel.members", "channel.wait", "count.get", "count.list", "doc.get", "doc.history", "doc.list", "identity.show", "kv.get", "kv.history", "kv.list", "log.get", "log.list", "query.close", "query.next", "query.run", "raft.aside", "raft.get", "raft.list", "raft.status", "rpc.discover", "sql.partitions", "sql.query", "system.info", "system.ready", "system.stats"])
ONCE = frozenset(["channel.revert", "count.add", "doc.batch", "doc.patch", "doc.put", "kv.batch", "kv.put", "log.add", "raft.del", "raft.lock", "raft.put", "raft.txn", "sql.exec"])  # a `request` makes them happen once


class ChannelChangesResult(TypedDict):
    changes: List[Change]
    at: str
    more: bool
    anew: bool


class Change(TypedDict):
    partition: NotRequired[str]
    table: NotRequired[str]
    key: NotRequired[Any]
    id: NotRequired[str]
    value: NotRequired[Value]
    deleted: NotRequired[bool]
    writer: NotRequired[str]
    time_ms: NotRequired[int]


class ChannelClockResult(TypedDict):
    at: List[str]


class ChannelOpened(TypedDict):
    name: str
    address: str
    type: str | None


class ChannelExportResult(TypedDict):
    lists: int
    nodes: int
    bytes: int


class ChannelGrantResult(TypedDict):
    at: str


class ChannelImportResult(TypedDict):
    name: str
    address: str
    type: str | None
    nodes: int
    taken: int
    here: int
    refused: int
    cut_off: int
    waiting: int


class ChannelInfoResult(TypedDict):
    name: str
    address: str
    type: str | None
    nodes: int
    readable: bool
    writable: bool
    lists: List[ListInfo]
    peers: List[Peer]
    epoch: int
    missing: int
    only_here: int
    listening: bool
    root: str | None
    revoked: NotRequired[bool]
    ticket_expires_ms: NotRequired[int]
    space: ChannelInfoResultSpace
    history_ms: NotRequired[int]
    keep_ms: NotRequired[int]
    older: NotRequired[List[str]]
    not_for_older: NotRequired[bool]
    damaged: NotRequired[str]
    outdated: NotRequired[bool]


class ListInfo(TypedDict):
    list: str
    writer: str
    count: int
    head: str
    control: NotRequired[bool]
    cut: NotRequired[str]
    root: NotRequired[str]


class Peer(TypedDict):
    id: str
    last_seen_ms: int
    clock_lead_ms: int
    lane: str


class ChannelInfoResultSpace(TypedDict):
    state: int
    nodes: int
    kubo: int
    stays: NotRequired[List[ChannelInfoResultSpaceStays]]


class ChannelInfoResultSpaceStays(TypedDict):
    list: str
    writer: str
    bytes: int
    why: str


class ChannelInviteResult(TypedDict):
    ticket: str
    id: str
    at: str


class ChannelLeaveResult(TypedDict):
    left: bool
    only_here: int


class ChannelListResult(TypedDict):
    channels: List[ChannelSummary]


class ChannelSummary(TypedDict):
    name: str
    address: str
    type: str | None
    nodes: int
    readable: bool
    writable: bool


class ChannelMembersResult(TypedDict):
    members: List[Member]
    history: NotRequired[List[ChannelMembersResultHistory]]
    invitations: NotRequired[List[ChannelMembersResultInvitations]]


class Member(TypedDict):
    id: str
    role: str
    since_ms: int


class ChannelMembersResultHistory(TypedDict):
    time_ms: int
    by: str
    id: str
    role: str | None


class ChannelMembersResultInvitations(TypedDict):
    id: str
    by: str
    role: str
    expires_ms: int
    once: bool


class ChannelRekeyResult(TypedDict):
    at: str


class ChannelRevertResult(TypedDict):
    changed: int
    at: NotRequired[str]
    places: NotRequired[List[Reverted]]


class Reverted(TypedDict):
    key: NotRequired[str]
    id: NotRequired[str]
    now: NotRequired[Value]
    then: NotRequired[Value]


class ChannelRevokeResult(TypedDict):
    at: str


class ChannelSetResult(TypedDict):
    at: str
    older: NotRequired[List[str]]
    unheard: NotRequired[List[str]]


ChannelSettleResult = TypedDict("ChannelSettleResult", {"at": "str", "from": "int", "upto": "int"})


class ChannelVerifyResult(TypedDict):
    ok: bool
    lists: int
    nodes: int
    bytes: int
    found: int
    kubo: ChannelVerifyResultKubo
    repaired: None | ChannelVerifyResultRepaired1
    by_list: List[ChannelVerifyResultByList]
    problems: List[ChannelVerifyResultProblems]
    lacking: List[str]


class ChannelVerifyResultKubo(TypedDict):
    state: str
    checked: int
    missing: int
    spoiled: int
    pinned: bool | None
    waiting: int


class ChannelVerifyResultRepaired1(TypedDict):
    nodes: int
    lists: int


class ChannelVerifyResultByList(TypedDict):
    list: str
    writer: str
    control: bool
    nodes: int
    bytes: int
    problems: int


class ChannelVerifyResultProblems(TypedDict):
    kind: str
    list: str | None
    number: int
    count: int
    why: str


class ChannelWaitResult(TypedDict):
    reached: bool


class CountAddResult(TypedDict):
    value: NotRequired[int]
    at: str


class CountGetResult(TypedDict):
    value: int
    saturated: NotRequired[bool]


class CountListResult(TypedDict):
    entries: List[CountEntry]
    next: str | None


class CountEntry(TypedDict):
    key: str
    value: int


class DocOp(TypedDict):
    put: DocOpPut


class DocOpPut(TypedDict):
    id: str
    value: dict[str, Value]
    ttl_ms: NotRequired[int | None]
    if_version: NotRequired[int | None]


class DocOp1(TypedDict):
    patch: DocOp1Patch


class DocOp1Patch(TypedDict):
    id: str
    patch: dict[str, Value]
    if_version: NotRequired[int | None]


DocOp2 = TypedDict("DocOp2", {"del": "DocOp2Del"})


class DocOp2Del(TypedDict):
    id: str
    if_version: NotRequired[int | None]


class DocBatchResult(TypedDict):
    at: str


class DocDelResult(TypedDict):
    at: str


class DocEntry(TypedDict):
    id: str
    value: Value
    writer: str
    time_ms: int
    version: int
    expires_ms: NotRequired[int]


class DocHistoryResult(TypedDict):
    entries: List[DocChange]
    next: str | None


class DocChange(TypedDict):
    put: NotRequired[dict[str, Value]]
    patch: NotRequired[dict[str, Value]]
    deleted: NotRequired[bool]
    writer: str
    time_ms: int


class DocIndexResult(TypedDict):
    paths: List[str]


class DocListResult(TypedDict):
    entries: List[DocEntry]
    next: str | None


class DocPatchResult(TypedDict):
    at: str


class DocPutResult(TypedDict):
    at: str


class IdentityExportResult(TypedDict):
    id: str


class IdentityImportResult(TypedDict):
    id: str
    stopping: bool
    passphrase: bool


class IdentityRotateResult(TypedDict):
    id: str
    stopping: bool


class IdentityShowResult(TypedDict):
    id: str


class KvOp(TypedDict):
    put: KvOpPut


class KvOpPut(TypedDict):
    key: str
    value: Value
    ttl_ms: NotRequired[int | None]
    if_version: NotRequired[int | None]


KvOp1 = TypedDict("KvOp1", {"del": "KvOp1Del"})


class KvOp1Del(TypedDict):
    key: str
    if_version: NotRequired[int | None]


class KvBatchResult(TypedDict):
    at: str


class KvDelResult(TypedDict):
    at: str


class KvGetResult(TypedDict):
    value: Value
    writer: str
    time_ms: int
    version: int
    expires_ms: NotRequired[int]
    siblings: NotRequired[List[KvSibling | KvSibling1]]


class KvSibling(TypedDict):
    value: Value
    writer: str
    time_ms: int


class KvSibling1(TypedDict):
    deleted: bool
    writer: str
    time_ms: int


class KvHistoryResult(TypedDict):
    entries: List[KvChange]
    next: str | None


class KvChange(TypedDict):
    put: NotRequired[Value]
    deleted: NotRequired[bool]
    writer: str
    time_ms: int


class KvListResult(TypedDict):
    entries: List[KvEntry]
    next: str | None


class KvEntry(TypedDict):
    key: str
    value: Value
    writer: NotRequired[str]
    time_ms: NotRequired[int]
    version: NotRequired[int]
    conflict: NotRequired[bool]


class KvPutResult(TypedDict):
    at: str


class LogAddResult(TypedDict):
    id: str
    at: str


class LogDelResult(TypedDict):
    at: str


class LogEntry(TypedDict):
    id: str
    value: Value
    writer: str
    time_ms: int


class LogListResult(TypedDict):
    entries: List[LogEntry]
    next: str | None


class QueryCloseResult(TypedDict):
    closed: bool


class QueryNextResult(TypedDict):
    columns: List[str]
    rows: List[List[Value]]
    more: bool
    cursor: NotRequired[str]


class QueryRunResult(TypedDict):
    columns: List[str]
    rows: List[List[Value]]
    more: bool
    cursor: NotRequired[str]


class RaftAddResult(TypedDict):
    at: str


class RaftAsideResult(TypedDict):
    entries: List[RaftAsideResultEntries]
    next: str | None


class RaftAsideResultEntries(TypedDict):
    key: str
    value: NotRequired[Value]


class RaftDelResult(TypedDict):
    at: str


class RaftGetResult(TypedDict):
    value: Value
    version: int
    time_ms: int


class RaftListResult(TypedDict):
    entries: List[RaftEntry]
    next: str | None


class RaftEntry(TypedDict):
    key: str
    value: Value
    version: int


class RaftLockResult(TypedDict):
    token: int
    left_ms: int


class RaftPutResult(TypedDict):
    version: int
    at: str


class RaftRemoveResult(TypedDict):
    at: str


class RaftRenewResult(TypedDict):
    left_ms: int


class RaftRestoreResult(TypedDict):
    at: str


class RaftStatusResult(TypedDict):
    leader: str | None
    term: int
    committed: int
    applied: int
    voters: List[RaftStatusResultVoters]
    can_write: bool
    why: str | None
    by: Value
    aside: bool


class RaftStatusResultVoters(TypedDict):
    id: str
    state: Value
    last_seen_ms: int | None


class RaftTxnIf(TypedDict):
    key: str
    version: int


class RaftStep(TypedDict):
    put: RaftStepPut


class RaftStepPut(TypedDict):
    key: str
    value: Value
    ttl_ms: NotRequired[int | None]


RaftStep1 = TypedDict("RaftStep1", {"del": "RaftStep1Del"})


class RaftStep1Del(TypedDict):
    key: str


class RaftStep2(TypedDict):
    get: RaftStep2Get


class RaftStep2Get(TypedDict):
    key: str


class RaftTxnResult(TypedDict):
    held: bool
    results: List[RaftResult | RaftResult1 | RaftResult2 | None]
    at: str


class RaftResult(TypedDict):
    version: int


class RaftResult1(TypedDict):
    deleted: bool


class RaftResult2(TypedDict):
    value: Value
    version: int
    time_ms: int
    left_ms: NotRequired[int]


class RaftUnlockResult(TypedDict):
    at: str


class RpcDiscoverResult(TypedDict):
    openrpc: str
    info: dict[str, Value]
    methods: List[dict[str, Value]]
    components: dict[str, Value]


class SqlBeginResult(TypedDict):
    tx: str


class SqlCommitResult(TypedDict):
    at: str


class SqlExecStatements(TypedDict):
    sql: str
    args: NotRequired[List[Value] | dict[str, Value] | None]


class Session(TypedDict):
    foreign_keys: NotRequired[bool]
    last_insert_rowid: NotRequired[int]
    changes: NotRequired[int]
    total_changes: NotRequired[int]


class SqlExecResult(TypedDict):
    results: List[SqlExecResultResults]
    session: NotRequired[Session]
    at: NotRequired[str]


class SqlExecResultResults(TypedDict):
    changed: int
    last_id: int | None
    columns: NotRequired[List[str]]
    rows: NotRequired[List[List[Value]]]
    more: NotRequired[bool]


class SqlExportResult(TypedDict):
    bytes: int
    schema: int
    at: str


class SqlImportResult(TypedDict):
    bytes: int
    at: str


class SqlMigrateStatements(TypedDict):
    sql: str
    args: NotRequired[List[Value] | dict[str, Value] | None]


class SqlMigrateResult(TypedDict):
    at: str
    failed: NotRequired[List[SqlMigrateResultFailed]]


class SqlMigrateResultFailed(TypedDict):
    partition: str
    reason: str


class SqlPartitionsResult(TypedDict):
    entries: List[SqlPartitionsResultEntries]
    next: str | None


class SqlPartitionsResultEntries(TypedDict):
    partition: str
    here: bool
    bytes: int | None
    leader: str | None
    voters: List[str]
    schema: int | None
    behind: str | None
    can_write: bool | None


class SqlPlaceResult(TypedDict):
    at: str


class SqlQueryResult(TypedDict):
    columns: List[str]
    rows: List[List[Value]]
    more: bool
    at: str
    differs: NotRequired[List[SqlQueryResultDiffers]]


class SqlQueryResultDiffers(TypedDict):
    table: str
    columns: List[str] | None
    partitions: List[str]
    count: int


class SqlRollbackResult(TypedDict):
    ended: bool


class SystemBackupResult(TypedDict):
    files: int
    bytes: int
    copied_files: int
    copied_bytes: int
    private_key: bool


class SystemInfoResult(TypedDict):
    version: str
    identity: str | None
    uptime_s: int
    role: str
    kubo: SystemInfoResultKubo
    work: None | SystemInfoResultWork1
    channels: int
    outbox: int
    data: str


class SystemInfoResultKubo(TypedDict):
    state: str
    version: str | None
    peer_id: str | None
    pubsub: bool | None
    streams: bool | None
    refuses_messages: bool
    trouble: str | None


class SystemInfoResultWork1(TypedDict):
    method: str
    done_bytes: int
    bytes: int


class SystemReadyResult(TypedDict):
    ready: bool
    reason: str


class SystemStatsResult(TypedDict):
    requests: dict[str, Value]
    writes: dict[str, Value]
    refused: dict[str, Value]
    messages: dict[str, Value]
    blocks: dict[str, Value]
    bytes: dict[str, Value]
    streams: dict[str, Value]
    compaction: dict[str, Value]
    queues: dict[str, Value]


class SystemStopResult(TypedDict):
    stopping: bool


class TokenAddResult(TypedDict):
    token: str


class TokenLinkResult(TypedDict):
    url: str


class TokenListResult(TypedDict):
    tokens: List[TokenListResultTokens]


class TokenListResultTokens(TypedDict):
    name: str
    role: str
    channels: List[str] | None
    expires_ms: int | None


class TokenRemoveResult(TypedDict):
    removed: bool


class Channel:
    def __init__(self, call: Call) -> None:
        self._call = call

    def changes(self, channel: str, *, since: str | List[str] | None = None, prefix: str | None = None, limit: int | None = None, wait_ms: int | None = None) -> ChannelChangesResult:
        """Read a channel's change feed."""
        return cast("ChannelChangesResult", self._call("channel.changes", {"channel": channel, "since": since, "prefix": prefix, "limit": limit, "wait_ms": wait_ms}))

    def clock(self, channel: str) -> ChannelClockResult:
        """Get this replica's version vector as position tokens."""
        return cast("ChannelClockResult", self._call("channel.clock", {"channel": channel}))

    def create(self, name: str, type: str, *, public: bool | None = None, history_ms: int | None = None, keep_ms: int | None = None) -> ChannelOpened:
        """Create a channel."""
        return cast("ChannelOpened", self._call("channel.create", {"name": name, "type": type, "public": public, "history_ms": history_ms, "keep_ms": keep_ms}))

    def export(self, channel: str, to: str, *, list: str | None = None, since: str | List[str] | None = None) -> ChannelExportResult:
        """Export a channel to a CAR file."""
        return cast("ChannelExportResult", self._call("channel.export", {"channel": channel, "to": to, "list": list, "since": since}))

    def grant(self, channel: str, id: str, role: str, *, adopt: bool | None = None) -> ChannelGrantResult:
        """Grant a role in a channel."""
        return cast("ChannelGrantResult", self._call("channel.grant", {"channel": channel, "id": id, "role": role, "adopt": adopt}))

    def import_(self, from_: str, *, name: str | None = None) -> ChannelImportResult:
        """Import a channel from a CAR file."""
        return cast("ChannelImportResult", self._call("channel.import", {"from": from_, "name": name}))

    def info(self, channel: str) -> ChannelInfoResult:
        """Show a channel's details, lists and peers."""
        return cast("ChannelInfoResult", self._call("channel.info", {"channel": channel}))

    def invite(self, channel: str, role: str, *, ttl_ms: int | None = None, once: bool | None = None) -> ChannelInviteResult:
        """Create an invitation ticket for a channel."""
        return cast("ChannelInviteResult", self._call("channel.invite", {"channel": channel, "role": role, "ttl_ms": ttl_ms, "once": once}))

    def join(self, address: str, *, name: str | None = None) -> ChannelOpened:
        """Join a channel by address or ticket."""
        return cast("ChannelOpened", self._call("channel.join", {"address": address, "name": name}))

    def leave(self, channel: str) -> ChannelLeaveResult:
        """Leave a channel and remove its local data."""
        return cast("ChannelLeaveResult", self._call("channel.leave", {"channel": channel}))

    def list(self) -> ChannelListResult:
        """List the channels on this replica."""
        return cast("ChannelListResult", self._call("channel.list", {}))

    def members(self, channel: str, *, history: bool | None = None) -> ChannelMembersResult:
        """List a channel's members and their roles."""
        return cast("ChannelMembersResult", self._call("channel.members", {"channel": channel, "history": history}))

    def rekey(self, channel: str) -> ChannelRekeyResult:
        """Rotate a channel's encryption key."""
        return cast("ChannelRekeyResult", self._call("channel.rekey", {"channel": channel}))

    def revert(self, channel: str, to: int, *, prefix: str | None = None, dry_run: bool | None = None, request: str | None = None) -> ChannelRevertResult:
        """Revert a channel to an earlier point in time."""
        return cast("ChannelRevertResult", self._call("channel.revert", {"channel": channel, "to": to, "prefix": prefix, "dry_run": dry_run, "request": request}))

    def revoke(self, channel: str, id: str) -> ChannelRevokeResult:
        """Revoke a member's roles, or a ticket."""
        return cast("ChannelRevokeResult", self._call("channel.revoke", {"channel": channel, "id": id}))

    def set(self, channel: str, *, history_ms: int | None = None, keep_ms: int | None = None) -> ChannelSetResult:
        """Set a channel's history retention."""
        return cast("ChannelSetResult", self._call("channel.set", {"channel": channel, "history_ms": history_ms, "keep_ms": keep_ms}))

    def settle(self, channel: str, list: str, *, upto: int | None = None) -> ChannelSettleResult:
        """Resolve a forked list by accepting one branch."""
        return cast("ChannelSettleResult", self._call("channel.settle", {"channel": channel, "list": list, "upto": upto}))

    def verify(self, channel: str, *, repair: bool | None = None) -> ChannelVerifyResult:
        """Verify a channel's integrity, locally and in Kubo."""
        return cast("ChannelVerifyResult", self._call("channel.verify", {"channel": channel, "repair": repair}))

    def wait(self, channel: str, at: str | List[str], *, timeout_ms: int | None = None, peer: str | None = None) -> ChannelWaitResult:
        """Wait until writes have been replicated."""
        return cast("ChannelWaitResult", self._call("channel.wait", {"channel": channel, "at": at, "timeout_ms": timeout_ms, "peer": peer}))


class Count:
    def __init__(self, call: Call) -> None:
        self._call = call

    def add(self, channel: str, *, key: str | None = None, by: int | None = None, request: str | None = None) -> CountAddResult:
        """Add to a counter."""
        return cast("CountAddResult", self._call("count.add", {"channel": channel, "key": key, "by": by, "request": request}))

    def get(self, channel: str, *, key: str | None = None) -> CountGetResult:
        """Read a counter."""
        return cast("CountGetResult", self._call("count.get", {"channel": channel, "key": key}))

    def list(self, channel: str, *, prefix: str | None = None, after: str | None = None, limit: int | None = None) -> CountListResult:
        """List counters."""
        return cast("CountListResult", self._call("count.list", {"channel": channel, "prefix": prefix, "after": after, "limit": limit}))


class Doc:
    def __init__(self, call: Call) -> None:
        self._call = call

    def batch(self, channel: str, ops: List[DocOp | DocOp1 | DocOp2], *, request: str | None = None) -> DocBatchResult:
        """Put, patch and delete several documents atomically."""
        return cast("DocBatchResult", self._call("doc.batch", {"channel": channel, "ops": ops, "request": request}))

    def del_(self, channel: str, id: str, *, if_version: int | None = None) -> DocDelResult:
        """Delete a document."""
        return cast("DocDelResult", self._call("doc.del", {"channel": channel, "id": id, "if_version": if_version}))

    def get(self, channel: str, id: str, *, path: str | None = None, as_of: int | None = None) -> DocEntry:
        """Read a document or one of its fields."""
        return cast("DocEntry", self._call("doc.get", {"channel": channel, "id": id, "path": path, "as_of": as_of}))

    def history(self, channel: str, id: str, *, after: str | None = None, limit: int | None = None) -> DocHistoryResult:
        """List the changes to a document."""
        return cast("DocHistoryResult", self._call("doc.history", {"channel": channel, "id": id, "after": after, "limit": limit}))

    def index(self, channel: str, *, path: str | None = None, drop: bool | None = None) -> DocIndexResult:
        """Create or drop a secondary index on a document field."""
        return cast("DocIndexResult", self._call("doc.index", {"channel": channel, "path": path, "drop": drop}))

    def list(self, channel: str, *, prefix: str | None = None, after: str | None = None, limit: int | None = None, reverse: bool | None = None, as_of: int | None = None) -> DocListResult:
        """List documents."""
        return cast("DocListResult", self._call("doc.list", {"channel": channel, "prefix": prefix, "after": after, "limit": limit, "reverse": reverse, "as_of": as_of}))

    def patch(self, channel: str, id: str, patch: dict[str, Value], *, request: str | None = None, if_version: int | None = None) -> DocPatchResult:
        """Change fields of a document."""
        return cast("DocPatchResult", self._call("doc.patch", {"channel": channel, "id": id, "patch": patch, "request": request, "if_version": if_version}))

    def put(self, channel: str, id: str, value: dict[str, Value], *, ttl_ms: int | None = None, request: str | None = None, if_version: int | None = None, held: bool | None = None) -> DocPutResult:
        """Create or replace a document."""
        return cast("DocPutResult", self._call("doc.put", {"channel": channel, "id": id, "value": value, "ttl_ms": ttl_ms, "request": request, "if_version": if_version, "held": held}))


class Identity:
    def __init__(self, call: Call) -> None:
        self._call = call

    def export(self, to: str, *, clear: bool | None = None) -> IdentityExportResult:
        """Export the private key to a file."""
        return cast("IdentityExportResult", self._call("identity.export", {"to": to, "clear": clear}))

    def import_(self, from_: str) -> IdentityImportResult:
        """Replace this daemon's identity with a key from a file."""
        return cast("IdentityImportResult", self._call("identity.import", {"from": from_}))

    def rotate(self) -> IdentityRotateResult:
        """Rotate the private key, keeping all channel roles."""
        return cast("IdentityRotateResult", self._call("identity.rotate", {}))

    def show(self) -> IdentityShowResult:
        """Show this daemon's identity."""
        return cast("IdentityShowResult", self._call("identity.show", {}))


class Kv:
    def __init__(self, call: Call) -> None:
        self._call = call

    def batch(self, channel: str, ops: List[KvOp | KvOp1], *, request: str | None = None) -> KvBatchResult:
        """Put and delete several keys atomically."""
        return cast("KvBatchResult", self._call("kv.batch", {"channel": channel, "ops": ops, "request": request}))

    def del_(self, channel: str, key: str, *, if_version: int | None = None) -> KvDelResult:
        """Delete a key."""
        return cast("KvDelResult", self._call("kv.del", {"channel": channel, "key": key, "if_version": if_version}))

    def get(self, channel: str, key: str, *, siblings: bool | None = None, as_of: int | None = None) -> KvGetResult:
        """Read a key."""
        return cast("KvGetResult", self._call("kv.get", {"channel": channel, "key": key, "siblings": siblings, "as_of": as_of}))

    def history(self, channel: str, key: str, *, after: str | None = None, limit: int | None = None) -> KvHistoryResult:
        """List the writes to a key."""
        return cast("KvHistoryResult", self._call("kv.history", {"channel": channel, "key": key, "after": after, "limit": limit}))

    def list(self, channel: str, *, prefix: str | None = None, after: str | None = None, limit: int | None = None, reverse: bool | None = None, details: bool | None = None, as_of: int | None = None) -> KvListResult:
        """List keys and values."""
        return cast("KvListResult", self._call("kv.list", {"channel": channel, "prefix": prefix, "after": after, "limit": limit, "reverse": reverse, "details": details, "as_of": as_of}))

    def put(self, channel: str, key: str, value: Value, *, ttl_ms: int | None = None, request: str | None = None, if_version: int | None = None, keep_ttl: bool | None = None) -> KvPutResult:
        """Set a key."""
        return cast("KvPutResult", self._call("kv.put", {"channel": channel, "key": key, "value": value, "ttl_ms": ttl_ms, "request": request, "if_version": if_version, "keep_ttl": keep_ttl}))


class Log:
    def __init__(self, call: Call) -> None:
        self._call = call

    def add(self, channel: str, value: Value, *, request: str | None = None) -> LogAddResult:
        """Append an entry."""
        return cast("LogAddResult", self._call("log.add", {"channel": channel, "value": value, "request": request}))

    def del_(self, channel: str, id: str) -> LogDelResult:
        """Delete a log entry."""
        return cast("LogDelResult", self._call("log.del", {"channel": channel, "id": id}))

    def get(self, channel: str, id: str) -> LogEntry:
        """Read an entry."""
        return cast("LogEntry", self._call("log.get", {"channel": channel, "id": id}))

    def list(self, channel: str, *, after: str | None = None, limit: int | None = None, reverse: bool | None = None) -> LogListResult:
        """List log entries in order."""
        return cast("LogListResult", self._call("log.list", {"channel": channel, "after": after, "limit": limit, "reverse": reverse}))


class Query:
    def __init__(self, call: Call) -> None:
        self._call = call

    def close(self, cursor: str) -> QueryCloseResult:
        """Close a cursor before its last row."""
        return cast("QueryCloseResult", self._call("query.close", {"cursor": cursor}))

    def next(self, cursor: str, *, limit: int | None = None, timeout_ms: int | None = None) -> QueryNextResult:
        """Read the next rows of a query."""
        return cast("QueryNextResult", self._call("query.next", {"cursor": cursor, "limit": limit, "timeout_ms": timeout_ms}))

    def run(self, sql: str, *, args: Value | None = None, limit: int | None = None, timeout_ms: int | None = None, cursor: bool | None = None) -> QueryRunResult:
        """Run a SQL query across the channels on this replica."""
        return cast("QueryRunResult", self._call("query.run", {"sql": sql, "args": args, "limit": limit, "timeout_ms": timeout_ms, "cursor": cursor}))


class Raft:
    def __init__(self, call: Call) -> None:
        self._call = call

    def add(self, channel: str, id: str, *, timeout_ms: int | None = None) -> RaftAddResult:
        """Add a voter to a channel's Raft group."""
        return cast("RaftAddResult", self._call("raft.add", {"channel": channel, "id": id, "timeout_ms": timeout_ms}))

    def aside(self, channel: str, *, after: str | None = None, limit: int | None = None) -> RaftAsideResult:
        """List the writes discarded by `raft.restore`."""
        return cast("RaftAsideResult", self._call("raft.aside", {"channel": channel, "after": after, "limit": limit}))

    def del_(self, channel: str, key: str, *, if_version: int | None = None, request: str | None = None, timeout_ms: int | None = None) -> RaftDelResult:
        """Delete a key."""
        return cast("RaftDelResult", self._call("raft.del", {"channel": channel, "key": key, "if_version": if_version, "request": request, "timeout_ms": timeout_ms}))

    def get(self, channel: str, key: str, *, stale: bool | None = None, timeout_ms: int | None = None) -> RaftGetResult:
        """Read a key."""
        return cast("RaftGetResult", self._call("raft.get", {"channel": channel, "key": key, "stale": stale, "timeout_ms": timeout_ms}))

    def list(self, channel: str, *, prefix: str | None = None, after: str | None = None, limit: int | None = None, reverse: bool | None = None, stale: bool | None = None, timeout_ms: int | None = None) -> RaftListResult:
        """List keys and values."""
        return cast("RaftListResult", self._call("raft.list", {"channel": channel, "prefix": prefix, "after": after, "limit": limit, "reverse": reverse, "stale": stale, "timeout_ms": timeout_ms}))

    def lock(self, channel: str, name: str, ttl_ms: int, *, wait_ms: int | None = None, request: str | None = None, timeout_ms: int | None = None) -> RaftLockResult:
        """Acquire a distributed lock."""
        return cast("RaftLockResult", self._call("raft.lock", {"channel": channel, "name": name, "ttl_ms": ttl_ms, "wait_ms": wait_ms, "request": request, "timeout_ms": timeout_ms}))

    def put(self, channel: str, key: str, value: Value, *, if_version: int | None = None, ttl_ms: int | None = None, request: str | None = None, timeout_ms: int | None = None) -> RaftPutResult:
        """Set a key."""
        return cast("RaftPutResult", self._call("raft.put", {"channel": channel, "key": key, "value": value, "if_version": if_version, "ttl_ms": ttl_ms, "request": request, "timeout_ms": timeout_ms}))

    def remove(self, channel: str, id: str, *, timeout_ms: int | None = None) -> RaftRemoveResult:
        """Remove a voter from a channel's Raft group."""
        return cast("RaftRemoveResult", self._call("raft.remove", {"channel": channel, "id": id, "timeout_ms": timeout_ms}))

    def renew(self, channel: str, name: str, token: int, *, ttl_ms: int | None = None, timeout_ms: int | None = None) -> RaftRenewResult:
        """Extend a lock's lease."""
        return cast("RaftRenewResult", self._call("raft.renew", {"channel": channel, "name": name, "token": token, "ttl_ms": ttl_ms, "timeout_ms": timeout_ms}))

    def restore(self, channel: str, *, timeout_ms: int | None = None, partition: str | None = None) -> RaftRestoreResult:
        """Force a new Raft group after a permanent loss of quorum."""
        return cast("RaftRestoreResult", self._call("raft.restore", {"channel": channel, "timeout_ms": timeout_ms, "partition": partition}))

    def status(self, channel: str) -> RaftStatusResult:
        """Show the Raft leader, voters and quorum status."""
        return cast("RaftStatusResult", self._call("raft.status", {"channel": channel}))

    def txn(self, channel: str, if_: List[RaftTxnIf], then: List[RaftStep | RaftStep1 | RaftStep2], *, else_: List[RaftStep | RaftStep1 | RaftStep2] | None = None, request: str | None = None, timeout_ms: int | None = None) -> RaftTxnResult:
        """Run a conditional transaction (compare-and-swap)."""
        return cast("RaftTxnResult", self._call("raft.txn", {"channel": channel, "if": if_, "then": then, "else": else_, "request": request, "timeout_ms": timeout_ms}))

    def unlock(self, channel: str, name: str, token: int, *, timeout_ms: int | None = None) -> RaftUnlockResult:
        """Release a lock."""
        return cast("RaftUnlockResult", self._call("raft.unlock", {"channel": channel, "name": name, "token": token, "timeout_ms": timeout_ms}))


class Rpc:
    def __init__(self, call: Call) -> None:
        self._call = call

    def discover(self) -> RpcDiscoverResult:
        """Get the OpenRPC document for this API."""
        return cast("RpcDiscoverResult", self._call("rpc.discover", {}))


class Sql:
    def __init__(self, call: Call) -> None:
        self._call = call

    def begin(self, channel: str, *, partition: str | None = None, wait_ms: int | None = None) -> SqlBeginResult:
        """Begin an interactive transaction."""
        return cast("SqlBeginResult", self._call("sql.begin", {"channel": channel, "partition": partition, "wait_ms": wait_ms}))

    def commit(self, tx: str, *, timeout_ms: int | None = None) -> SqlCommitResult:
        """Commit a transaction."""
        return cast("SqlCommitResult", self._call("sql.commit", {"tx": tx, "timeout_ms": timeout_ms}))

    def exec(self, channel: str, statements: List[SqlExecStatements], *, partition: str | None = None, request: str | None = None, tx: str | None = None, timeout_ms: int | None = None, session: Session | None = None) -> SqlExecResult:
        """Run SQL statements in one atomic transaction."""
        return cast("SqlExecResult", self._call("sql.exec", {"channel": channel, "statements": statements, "partition": partition, "request": request, "tx": tx, "timeout_ms": timeout_ms, "session": session}))

    def export(self, channel: str, file: str, *, partition: str | None = None) -> SqlExportResult:
        """Export a database to a plain SQLite file."""
        return cast("SqlExportResult", self._call("sql.export", {"channel": channel, "file": file, "partition": partition}))

    def import_(self, channel: str, file: str, *, partition: str | None = None, schema: int | None = None) -> SqlImportResult:
        """Import a plain SQLite file into a channel."""
        return cast("SqlImportResult", self._call("sql.import", {"channel": channel, "file": file, "partition": partition, "schema": schema}))

    def migrate(self, channel: str, version: int, statements: List[SqlMigrateStatements], *, timeout_ms: int | None = None) -> SqlMigrateResult:
        """Apply a schema migration to all databases of a channel."""
        return cast("SqlMigrateResult", self._call("sql.migrate", {"channel": channel, "version": version, "statements": statements, "timeout_ms": timeout_ms}))

    def partitions(self, channel: str, *, after: str | None = None, limit: int | None = None) -> SqlPartitionsResult:
        """List the databases (partitions) of a channel."""
        return cast("SqlPartitionsResult", self._call("sql.partitions", {"channel": channel, "after": after, "limit": limit}))

    def place(self, channel: str, partition: str, *, voters: List[str] | None = None, drop: bool | None = None, timeout_ms: int | None = None) -> SqlPlaceResult:
        """Choose the voters that store a partition."""
        return cast("SqlPlaceResult", self._call("sql.place", {"channel": channel, "partition": partition, "voters": voters, "drop": drop, "timeout_ms": timeout_ms}))

    def query(self, channel: str, sql: str, *, args: Value | None = None, partition: str | None = None, stale: bool | None = None, limit: int | None = None, timeout_ms: int | None = None, session: Session | None = None) -> SqlQueryResult:
        """Run a SELECT on a sql channel."""
        return cast("SqlQueryResult", self._call("sql.query", {"channel": channel, "sql": sql, "args": args, "partition": partition, "stale": stale, "limit": limit, "timeout_ms": timeout_ms, "session": session}))

    def rollback(self, tx: str) -> SqlRollbackResult:
        """Roll back a transaction."""
        return cast("SqlRollbackResult", self._call("sql.rollback", {"tx": tx}))


class System:
    def __init__(self, call: Call) -> None:
        self._call = call

    def backup(self, to: str) -> SystemBackupResult:
        """Back up the data folder while the daemon runs."""
        return cast("SystemBackupResult", self._call("system.backup", {"to": to}))

    def info(self) -> SystemInfoResult:
        """Show the version, identity, Kubo status and pending work."""
        return cast("SystemInfoResult", self._call("system.info", {}))

    def ready(self) -> SystemReadyResult:
        """Check whether the daemon is ready."""
        return cast("SystemReadyResult", self._call("system.ready", {}))

    def stats(self) -> SystemStatsResult:
        """Show statistics since the daemon started."""
        return cast("SystemStatsResult", self._call("system.stats", {}))

    def stop(self) -> SystemStopResult:
        """Stop the daemon."""
        return cast("SystemStopResult", self._call("system.stop", {}))


class Token:
    def __init__(self, call: Call) -> None:
        self._call = call

    def add(self, name: str, role: str, *, channels: List[str] | None = None, ttl_ms: int | None = None) -> TokenAddResult:
        """Create an access token for the HTTP API."""
        return cast("TokenAddResult", self._call("token.add", {"name": name, "role": role, "channels": channels, "ttl_ms": ttl_ms}))

    def link(self, *, role: str | None = None) -> TokenLinkResult:
        """Create a sign-in link for the web page."""
        return cast("TokenLinkResult", self._call("token.link", {"role": role}))

    def list(self) -> TokenListResult:
        """List the HTTP access tokens."""
        return cast("TokenListResult", self._call("token.list", {}))

    def remove(self, name: str) -> TokenRemoveResult:
        """Revoke an HTTP access token."""
        return cast("TokenRemoveResult", self._call("token.remove", {"name": name}))


class Methods:
    def __init__(self, call: Call) -> None:
        self.channel = Channel(call)
        self.count = Count(call)
        self.doc = Doc(call)
        self.identity = Identity(call)
        self.kv = Kv(call)
        self.log = Log(call)
        self.query = Query(call)
        self.raft = Raft(call)
        self.rpc = Rpc(call)
        self.sql = Sql(call)
        self.system = System(call)
        self.token = Token(call)


class AsyncChannel:
    def __init__(self, call: AsyncCall) -> None:
        self._call = call

    async def changes(self, channel: str, *, since: str | List[str] | None = None, prefix: str | None = None, limit: int | None = None, wait_ms: int | None = None) -> ChannelChangesResult:
        """Read a channel's change feed."""
        return cast("ChannelChangesResult", await self._call("channel.changes", {"channel": channel, "since": since, "prefix": prefix, "limit": limit, "wait_ms": wait_ms}))

    async def clock(self, channel: str) -> ChannelClockResult:
        """Get this replica's version vector as position tokens."""
        return cast("ChannelClockResult", await self._call("channel.clock", {"channel": channel}))

    async def create(self, name: str, type: str, *, public: bool | None = None, history_ms: int | None = None, keep_ms: int | None = None) -> ChannelOpened:
        """Create a channel."""
        return cast("ChannelOpened", await self._call("channel.create", {"name": name, "type": type, "public": public, "history_ms": history_ms, "keep_ms": keep_ms}))

    async def export(self, channel: str, to: str, *, list: str | None = None, since: str | List[str] | None = None) -> ChannelExportResult:
        """Export a channel to a CAR file."""
        return cast("ChannelExportResult", await self._call("channel.export", {"channel": channel, "to": to, "list": list, "since": since}))

    async def grant(self, channel: str, id: str, role: str, *, adopt: bool | None = None) -> ChannelGrantResult:
        """Grant a role in a channel."""
        return cast("ChannelGrantResult", await self._call("channel.grant", {"channel": channel, "id": id, "role": role, "adopt": adopt}))

    async def import_(self, from_: str, *, name: str | None = None) -> ChannelImportResult:
        """Import a channel from a CAR file."""
        return cast("ChannelImportResult", await self._call("channel.import", {"from": from_, "name": name}))

    async def info(self, channel: str) -> ChannelInfoResult:
        """Show a channel's details, lists and peers."""
        return cast("ChannelInfoResult", await self._call("channel.info", {"channel": channel}))

    async def invite(self, channel: str, role: str, *, ttl_ms: int | None = None, once: bool | None = None) -> ChannelInviteResult:
        """Create an invitation ticket for a channel."""
        return cast("ChannelInviteResult", await self._call("channel.invite", {"channel": channel, "role": role, "ttl_ms": ttl_ms, "once": once}))

    async def join(self, address: str, *, name: str | None = None) -> ChannelOpened:
        """Join a channel by address or ticket."""
        return cast("ChannelOpened", await self._call("channel.join", {"address": address, "name": name}))

    async def leave(self, channel: str) -> ChannelLeaveResult:
        """Leave a channel and remove its local data."""
        return cast("ChannelLeaveResult", await self._call("channel.leave", {"channel": channel}))

    async def list(self) -> ChannelListResult:
        """List the channels on this replica."""
        return cast("ChannelListResult", await self._call("channel.list", {}))

    async def members(self, channel: str, *, history: bool | None = None) -> ChannelMembersResult:
        """List a channel's members and their roles."""
        return cast("ChannelMembersResult", await self._call("channel.members", {"channel": channel, "history": history}))

    async def rekey(self, channel: str) -> ChannelRekeyResult:
        """Rotate a channel's encryption key."""
        return cast("ChannelRekeyResult", await self._call("channel.rekey", {"channel": channel}))

    async def revert(self, channel: str, to: int, *, prefix: str | None = None, dry_run: bool | None = None, request: str | None = None) -> ChannelRevertResult:
        """Revert a channel to an earlier point in time."""
        return cast("ChannelRevertResult", await self._call("channel.revert", {"channel": channel, "to": to, "prefix": prefix, "dry_run": dry_run, "request": request}))

    async def revoke(self, channel: str, id: str) -> ChannelRevokeResult:
        """Revoke a member's roles, or a ticket."""
        return cast("ChannelRevokeResult", await self._call("channel.revoke", {"channel": channel, "id": id}))

    async def set(self, channel: str, *, history_ms: int | None = None, keep_ms: int | None = None) -> ChannelSetResult:
        """Set a channel's history retention."""
        return cast("ChannelSetResult", await self._call("channel.set", {"channel": channel, "history_ms": history_ms, "keep_ms": keep_ms}))

    async def settle(self, channel: str, list: str, *, upto: int | None = None) -> ChannelSettleResult:
        """Resolve a forked list by accepting one branch."""
        return cast("ChannelSettleResult", await self._call("channel.settle", {"channel": channel, "list": list, "upto": upto}))

    async def verify(self, channel: str, *, repair: bool | None = None) -> ChannelVerifyResult:
        """Verify a channel's integrity, locally and in Kubo."""
        return cast("ChannelVerifyResult", await self._call("channel.verify", {"channel": channel, "repair": repair}))

    async def wait(self, channel: str, at: str | List[str], *, timeout_ms: int | None = None, peer: str | None = None) -> ChannelWaitResult:
        """Wait until writes have been replicated."""
        return cast("ChannelWaitResult", await self._call("channel.wait", {"channel": channel, "at": at, "timeout_ms": timeout_ms, "peer": peer}))


class AsyncCount:
    def __init__(self, call: AsyncCall) -> None:
        self._call = call

    async def add(self, channel: str, *, key: str | None = None, by: int | None = None, request: str | None = None) -> CountAddResult:
        """Add to a counter."""
        return cast("CountAddResult", await self._call("count.add", {"channel": channel, "key": key, "by": by, "request": request}))

    async def get(self, channel: str, *, key: str | None = None) -> CountGetResult:
        """Read a counter."""
        return cast("CountGetResult", await self._call("count.get", {"channel": channel, "key": key}))

    async def list(self, channel: str, *, prefix: str | None = None, after: str | None = None, limit: int | None = None) -> CountListResult:
        """List counters."""
        return cast("CountListResult", await self._call("count.list", {"channel": channel, "prefix": prefix, "after": after, "limit": limit}))


class AsyncDoc:
    def __init__(self, call: AsyncCall) -> None:
        self._call = call

    async def batch(self, channel: str, ops: List[DocOp | DocOp1 | DocOp2], *, request: str | None = None) -> DocBatchResult:
        """Put, patch and delete several documents atomically."""
        return cast("DocBatchResult", await self._call("doc.batch", {"channel": channel, "ops": ops, "request": request}))

    async def del_(self, channel: str, id: str, *, if_version: int | None = None) -> DocDelResult:
        """Delete a document."""
        return cast("DocDelResult", await self._call("doc.del", {"channel": channel, "id": id, "if_version": if_version}))

    async def get(self, channel: str, id: str, *, path: str | None = None, as_of: int | None = None) -> DocEntry:
        """Read a document or one of its fields."""
        return cast("DocEntry", await self._call("doc.get", {"channel": channel, "id": id, "path": path, "as_of": as_of}))

    async def history(self, channel: str, id: str, *, after: str | None = None, limit: int | None = None) -> DocHistoryResult:
        """List the changes to a document."""
        return cast("DocHistoryResult", await self._call("doc.history", {"channel": channel, "id": id, "after": after, "limit": limit}))

    async def index(self, channel: str, *, path: str | None = None, drop: bool | None = None) -> DocIndexResult:
        """Create or drop a secondary index on a document field."""
        return cast("DocIndexResult", await self._call("doc.index", {"channel": channel, "path": path, "drop": drop}))

    async def list(self, channel: str, *, prefix: str | None = None, after: str | None = None, limit: int | None = None, reverse: bool | None = None, as_of: int | None = None) -> DocListResult:
        """List documents."""
        return cast("DocListResult", await self._call("doc.list", {"channel": channel, "prefix": prefix, "after": after, "limit": limit, "reverse": reverse, "as_of": as_of}))

    async def patch(self, channel: str, id: str, patch: dict[str, Value], *, request: str | None = None, if_version: int | None = None) -> DocPatchResult:
        """Change fields of a document."""
        return cast("DocPatchResult", await self._call("doc.patch", {"channel": channel, "id": id, "patch": patch, "request": request, "if_version": if_version}))

    async def put(self, channel: str, id: str, value: dict[str, Value], *, ttl_ms: int | None = None, request: str | None = None, if_version: int | None = None, held: bool | None = None) -> DocPutResult:
        """Create or replace a document."""
        return cast("DocPutResult", await self._call("doc.put", {"channel": channel, "id": id, "value": value, "ttl_ms": ttl_ms, "request": request, "if_version": if_version, "held": held}))


class AsyncIdentity:
    def __init__(self, call: AsyncCall) -> None:
        self._call = call

    async def export(self, to: str, *, clear: bool | None = None) -> IdentityExportResult:
        """Export the private key to a file."""
        return cast("IdentityExportResult", await self._call("identity.export", {"to": to, "clear": clear}))

    async def import_(self, from_: str) -> IdentityImportResult:
        """Replace this daemon's identity with a key from a file."""
        return cast("IdentityImportResult", await self._call("identity.import", {"from": from_}))

    async def rotate(self) -> IdentityRotateResult:
        """Rotate the private key, keeping all channel roles."""
        return cast("IdentityRotateResult", await self._call("identity.rotate", {}))

    async def show(self) -> IdentityShowResult:
        """Show this daemon's identity."""
        return cast("IdentityShowResult", await self._call("identity.show", {}))


class AsyncKv:
    def __init__(self, call: AsyncCall) -> None:
        self._call = call

    async def batch(self, channel: str, ops: List[KvOp | KvOp1], *, request: str | None = None) -> KvBatchResult:
        """Put and delete several keys atomically."""
        return cast("KvBatchResult", await self._call("kv.batch", {"channel": channel, "ops": ops, "request": request}))

    async def del_(self, channel: str, key: str, *, if_version: int | None = None) -> KvDelResult:
        """Delete a key."""
        return cast("KvDelResult", await self._call("kv.del", {"channel": channel, "key": key, "if_version": if_version}))

    async def get(self, channel: str, key: str, *, siblings: bool | None = None, as_of: int | None = None) -> KvGetResult:
        """Read a key."""
        return cast("KvGetResult", await self._call("kv.get", {"channel": channel, "key": key, "siblings": siblings, "as_of": as_of}))

    async def history(self, channel: str, key: str, *, after: str | None = None, limit: int | None = None) -> KvHistoryResult:
        """List the writes to a key."""
        return cast("KvHistoryResult", await self._call("kv.history", {"channel": channel, "key": key, "after": after, "limit": limit}))

    async def list(self, channel: str, *, prefix: str | None = None, after: str | None = None, limit: int | None = None, reverse: bool | None = None, details: bool | None = None, as_of: int | None = None) -> KvListResult:
        """List keys and values."""
        return cast("KvListResult", await self._call("kv.list", {"channel": channel, "prefix": prefix, "after": after, "limit": limit, "reverse": reverse, "details": details, "as_of": as_of}))

    async def put(self, channel: str, key: str, value: Value, *, ttl_ms: int | None = None, request: str | None = None, if_version: int | None = None, keep_ttl: bool | None = None) -> KvPutResult:
        """Set a key."""
        return cast("KvPutResult", await self._call("kv.put", {"channel": channel, "key": key, "value": value, "ttl_ms": ttl_ms, "request": request, "if_version": if_version, "keep_ttl": keep_ttl}))


class AsyncLog:
    def __init__(self, call: AsyncCall) -> None:
        self._call = call

    async def add(self, channel: str, value: Value, *, request: str | None = None) -> LogAddResult:
        """Append an entry."""
        return cast("LogAddResult", await self._call("log.add", {"channel": channel, "value": value, "request": request}))

    async def del_(self, channel: str, id: str) -> LogDelResult:
        """Delete a log entry."""
        return cast("LogDelResult", await self._call("log.del", {"channel": channel, "id": id}))

    async def get(self, channel: str, id: str) -> LogEntry:
        """Read an entry."""
        return cast("LogEntry", await self._call("log.get", {"channel": channel, "id": id}))

    async def list(self, channel: str, *, after: str | None = None, limit: int | None = None, reverse: bool | None = None) -> LogListResult:
        """List log entries in order."""
        return cast("LogListResult", await self._call("log.list", {"channel": channel, "after": after, "limit": limit, "reverse": reverse}))


class AsyncQuery:
    def __init__(self, call: AsyncCall) -> None:
        self._call = call

    async def close(self, cursor: str) -> QueryCloseResult:
        """Close a cursor before its last row."""
        return cast("QueryCloseResult", await self._call("query.close", {"cursor": cursor}))

    async def next(self, cursor: str, *, limit: int | None = None, timeout_ms: int | None = None) -> QueryNextResult:
        """Read the next rows of a query."""
        return cast("QueryNextResult", await self._call("query.next", {"cursor": cursor, "limit": limit, "timeout_ms": timeout_ms}))

    async def run(self, sql: str, *, args: Value | None = None, limit: int | None = None, timeout_ms: int | None = None, cursor: bool | None = None) -> QueryRunResult:
        """Run a SQL query across the channels on this replica."""
        return cast("QueryRunResult", await self._call("query.run", {"sql": sql, "args": args, "limit": limit, "timeout_ms": timeout_ms, "cursor": cursor}))


class AsyncRaft:
    def __init__(self, call: AsyncCall) -> None:
        self._call = call

    async def add(self, channel: str, id: str, *, timeout_ms: int | None = None) -> RaftAddResult:
        """Add a voter to a channel's Raft group."""
        return cast("RaftAddResult", await self._call("raft.add", {"channel": channel, "id": id, "timeout_ms": timeout_ms}))

    async def aside(self, channel: str, *, after: str | None = None, limit: int | None = None) -> RaftAsideResult:
        """List the writes discarded by `raft.restore`."""
        return cast("RaftAsideResult", await self._call("raft.aside", {"channel": channel, "after": after, "limit": limit}))

    async def del_(self, channel: str, key: str, *, if_version: int | None = None, request: str | None = None, timeout_ms: int | None = None) -> RaftDelResult:
        """Delete a key."""
        return cast("RaftDelResult", await self._call("raft.del", {"channel": channel, "key": key, "if_version": if_version, "request": request, "timeout_ms": timeout_ms}))

    async def get(self, channel: str, key: str, *, stale: bool | None = None, timeout_ms: int | None = None) -> RaftGetResult:
        """Read a key."""
        return cast("RaftGetResult", await self._call("raft.get", {"channel": channel, "key": key, "stale": stale, "timeout_ms": timeout_ms}))

    async def list(self, channel: str, *, prefix: str | None = None, after: str | None = None, limit: int | None = None, reverse: bool | None = None, stale: bool | None = None, timeout_ms: int | None = None) -> RaftListResult:
        """List keys and values."""
        return cast("RaftListResult", await self._call("raft.list", {"channel": channel, "prefix": prefix, "after": after, "limit": limit, "reverse": reverse, "stale": stale, "timeout_ms": timeout_ms}))

    async def lock(self, channel: str, name: str, ttl_ms: int, *, wait_ms: int | None = None, request: str | None = None, timeout_ms: int | None = None) -> RaftLockResult:
        """Acquire a distributed lock."""
        return cast("RaftLockResult", await self._call("raft.lock", {"channel": channel, "name": name, "ttl_ms": ttl_ms, "wait_ms": wait_ms, "request": request, "timeout_ms": timeout_ms}))

    async def put(self, channel: str, key: str, value: Value, *, if_version: int | None = None, ttl_ms: int | None = None, request: str | None = None, timeout_ms: int | None = None) -> RaftPutResult:
        """Set a key."""
        return cast("RaftPutResult", await self._call("raft.put", {"channel": channel, "key": key, "value": value, "if_version": if_version, "ttl_ms": ttl_ms, "request": request, "timeout_ms": timeout_ms}))

    async def remove(self, channel: str, id: str, *, timeout_ms: int | None = None) -> RaftRemoveResult:
        """Remove a voter from a channel's Raft group."""
        return cast("RaftRemoveResult", await self._call("raft.remove", {"channel": channel, "id": id, "timeout_ms": timeout_ms}))

    async def renew(self, channel: str, name: str, token: int, *, ttl_ms: int | None = None, timeout_ms: int | None = None) -> RaftRenewResult:
        """Extend a lock's lease."""
        return cast("RaftRenewResult", await self._call("raft.renew", {"channel": channel, "name": name, "token": token, "ttl_ms": ttl_ms, "timeout_ms": timeout_ms}))

    async def restore(self, channel: str, *, timeout_ms: int | None = None, partition: str | None = None) -> RaftRestoreResult:
        """Force a new Raft group after a permanent loss of quorum."""
        return cast("RaftRestoreResult", await self._call("raft.restore", {"channel": channel, "timeout_ms": timeout_ms, "partition": partition}))

    async def status(self, channel: str) -> RaftStatusResult:
        """Show the Raft leader, voters and quorum status."""
        return cast("RaftStatusResult", await self._call("raft.status", {"channel": channel}))

    async def txn(self, channel: str, if_: List[RaftTxnIf], then: List[RaftStep | RaftStep1 | RaftStep2], *, else_: List[RaftStep | RaftStep1 | RaftStep2] | None = None, request: str | None = None, timeout_ms: int | None = None) -> RaftTxnResult:
        """Run a conditional transaction (compare-and-swap)."""
        return cast("RaftTxnResult", await self._call("raft.txn", {"channel": channel, "if": if_, "then": then, "else": else_, "request": request, "timeout_ms": timeout_ms}))

    async def unlock(self, channel: str, name: str, token: int, *, timeout_ms: int | None = None) -> RaftUnlockResult:
        """Release a lock."""
        return cast("RaftUnlockResult", await self._call("raft.unlock", {"channel": channel, "name": name, "token": token, "timeout_ms": timeout_ms}))


class AsyncRpc:
    def __init__(self, call: AsyncCall) -> None:
        self._call = call

    async def discover(self) -> RpcDiscoverResult:
        """Get the OpenRPC document for this API."""
        return cast("RpcDiscoverResult", await self._call("rpc.discover", {}))


class AsyncSql:
    def __init__(self, call: AsyncCall) -> None:
        self._call = call

    async def begin(self, channel: str, *, partition: str | None = None, wait_ms: int | None = None) -> SqlBeginResult:
        """Begin an interactive transaction."""
        return cast("SqlBeginResult", await self._call("sql.begin", {"channel": channel, "partition": partition, "wait_ms": wait_ms}))

    async def commit(self, tx: str, *, timeout_ms: int | None = None) -> SqlCommitResult:
        """Commit a transaction."""
        return cast("SqlCommitResult", await self._call("sql.commit", {"tx": tx, "timeout_ms": timeout_ms}))

    async def exec(self, channel: str, statements: List[SqlExecStatements], *, partition: str | None = None, request: str | None = None, tx: str | None = None, timeout_ms: int | None = None, session: Session | None = None) -> SqlExecResult:
        """Run SQL statements in one atomic transaction."""
        return cast("SqlExecResult", await self._call("sql.exec", {"channel": channel, "statements": statements, "partition": partition, "request": request, "tx": tx, "timeout_ms": timeout_ms, "session": session}))

    async def export(self, channel: str, file: str, *, partition: str | None = None) -> SqlExportResult:
        """Export a database to a plain SQLite file."""
        return cast("SqlExportResult", await self._call("sql.export", {"channel": channel, "file": file, "partition": partition}))

    async def import_(self, channel: str, file: str, *, partition: str | None = None, schema: int | None = None) -> SqlImportResult:
        """Import a plain SQLite file into a channel."""
        return cast("SqlImportResult", await self._call("sql.import", {"channel": channel, "file": file, "partition": partition, "schema": schema}))

    async def migrate(self, channel: str, version: int, statements: List[SqlMigrateStatements], *, timeout_ms: int | None = None) -> SqlMigrateResult:
        """Apply a schema migration to all databases of a channel."""
        return cast("SqlMigrateResult", await self._call("sql.migrate", {"channel": channel, "version": version, "statements": statements, "timeout_ms": timeout_ms}))

    async def partitions(self, channel: str, *, after: str | None = None, limit: int | None = None) -> SqlPartitionsResult:
        """List the databases (partitions) of a channel."""
        return cast("SqlPartitionsResult", await self._call("sql.partitions", {"channel": channel, "after": after, "limit": limit}))

    async def place(self, channel: str, partition: str, *, voters: List[str] | None = None, drop: bool | None = None, timeout_ms: int | None = None) -> SqlPlaceResult:
        """Choose the voters that store a partition."""
        return cast("SqlPlaceResult", await self._call("sql.place", {"channel": channel, "partition": partition, "voters": voters, "drop": drop, "timeout_ms": timeout_ms}))

    async def query(self, channel: str, sql: str, *, args: Value | None = None, partition: str | None = None, stale: bool | None = None, limit: int | None = None, timeout_ms: int | None = None, session: Session | None = None) -> SqlQueryResult:
        """Run a SELECT on a sql channel."""
        return cast("SqlQueryResult", await self._call("sql.query", {"channel": channel, "sql": sql, "args": args, "partition": partition, "stale": stale, "limit": limit, "timeout_ms": timeout_ms, "session": session}))

    async def rollback(self, tx: str) -> SqlRollbackResult:
        """Roll back a transaction."""
        return cast("SqlRollbackResult", await self._call("sql.rollback", {"tx": tx}))


class AsyncSystem:
    def __init__(self, call: AsyncCall) -> None:
        self._call = call

    async def backup(self, to: str) -> SystemBackupResult:
        """Back up the data folder while the daemon runs."""
        return cast("SystemBackupResult", await self._call("system.backup", {"to": to}))

    async def info(self) -> SystemInfoResult:
        """Show the version, identity, Kubo status and pending work."""
        return cast("SystemInfoResult", await self._call("system.info", {}))

    async def ready(self) -> SystemReadyResult:
        """Check whether the daemon is ready."""
        return cast("SystemReadyResult", await self._call("system.ready", {}))

    async def stats(self) -> SystemStatsResult:
        """Show statistics since the daemon started."""
        return cast("SystemStatsResult", await self._call("system.stats", {}))

    async def stop(self) -> SystemStopResult:
        """Stop the daemon."""
        return cast("SystemStopResult", await self._call("system.stop", {}))


class AsyncToken:
    def __init__(self, call: AsyncCall) -> None:
        self._call = call

    async def add(self, name: str, role: str, *, channels: List[str] | None = None, ttl_ms: int | None = None) -> TokenAddResult:
        """Create an access token for the HTTP API."""
        return cast("TokenAddResult", await self._call("token.add", {"name": name, "role": role, "channels": channels, "ttl_ms": ttl_ms}))

    async def link(self, *, role: str | None = None) -> TokenLinkResult:
        """Create a sign-in link for the web page."""
        return cast("TokenLinkResult", await self._call("token.link", {"role": role}))

    async def list(self) -> TokenListResult:
        """List the HTTP access tokens."""
        return cast("TokenListResult", await self._call("token.list", {}))

    async def remove(self, name: str) -> TokenRemoveResult:
        """Revoke an HTTP access token."""
        return cast("TokenRemoveResult", await self._call("token.remove", {"name": name}))


class AsyncMethods:
    def __init__(self, call: AsyncCall) -> None:
        self.channel = AsyncChannel(call)
        self.count = AsyncCount(call)
        self.doc = AsyncDoc(call)
        self.identity = AsyncIdentity(call)
        self.kv = AsyncKv(call)
        self.log = AsyncLog(call)
        self.query = AsyncQuery(call)
        self.raft = AsyncRaft(call)
        self.rpc = AsyncRpc(call)
        self.sql = AsyncSql(call)
        self.system = AsyncSystem(call)
        self.token = AsyncToken(call)
