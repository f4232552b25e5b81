"""Follows a channel's changes across restarts of the daemon and of the program."""

import dataclasses
import hashlib
import json
import logging
import os
import pathlib
import time
import uuid
from collections.abc import Iterator
from typing import Any

from ptwop import errors
from ptwop.request import Request
from ptwop.session import PAUSE_S, Session
from ptwop.values import Value
from ptwop.wire import Disconnected

WAIT_S = 50  # How long one poll waits for a change.
OUTAGES = (Disconnected, errors.Starting, errors.ShuttingDown, errors.Overloaded, errors.TimedOut)


@dataclasses.dataclass(frozen=True)
class Change:
    """The current state of a changed key, entry or document.

    `key` is the key, or the id of a document or log entry. `place` is the same.

    If `anew` is true, this is a reset marker instead: discard your copy, because the full content
    follows.

    In `sql` channels, `place` is the partition, and `table` and `key` identify a row. If there is
    neither a value nor `deleted`, query the table.
    """

    place: str = ""
    value: Value = None
    deleted: bool = False
    writer: str | None = None
    time_ms: int = 0
    anew: bool = False
    table: str = ""
    key: Value = None
    conflicts: int = 0  # In `doc` and `tables` channels: how many lost values the document or row has.


def change_from(entry: dict[str, Any]) -> Change:
    return Change(
        entry.get("partition") or entry.get("key") or entry.get("id", ""),
        entry.get("value"),
        entry.get("deleted", False),
        entry.get("writer"),
        entry.get("time_ms", 0),
        entry.get("anew", False),
        entry.get("table", ""),
        entry.get("key", entry.get("id")),
        entry.get("conflicts", 0),
    )


def digest(entry: dict[str, Any]) -> str:
    if "partition" in entry and "key" not in entry:
        return uuid.uuid4().hex  # It identifies no row, so an identical entry may be a newer change.
    return hashlib.sha256(json.dumps(entry, default=repr).encode()).hexdigest()[:32]


class Position:
    """A follower's position in the change feed, optionally saved in a file.

    The daemon returns one position token per page. The file's first line is that token. Each
    further line is the digest of a change from the next page that was delivered to the program. All
    but the last of these are fully processed, because the program asked for another.
    """

    def __init__(self, since: str | None, file: str | os.PathLike[str] | None) -> None:
        self.file = pathlib.Path(file) if file else None
        lines = self.file.read_text(encoding="ascii").split("\n") if self.file and self.file.exists() else [""]
        self._saved = lines[0].strip()
        self._handed = [line for line in lines[1:] if line]
        self._appendable = False
        self.at = self._saved or since

    def unfinished(self, page: dict[str, Any]) -> Iterator[Change]:
        """Yields the changes of a page, skipping those that an earlier run has processed."""
        entries, earlier = page["changes"], self._handed

        def continues() -> bool:
            return earlier == [digest(entry) for entry in entries[: len(earlier)]]

        # A full listing reports no deletions, so one that differs from the interrupted listing
        # needs a reset marker.
        if page["anew"] and (self.at not in (None, "now") or not continues()):
            entries = [{"anew": True}, *entries]
            earlier = earlier if continues() else []
        self._handed = []
        for entry, finished in zip(entries, earlier[:-1]):
            if digest(entry) != finished:
                break
            self._handed.append(finished)
        for entry in entries[len(self._handed) :]:
            self._note(entry)
            yield change_from(entry)

    def advance(self, at: str) -> None:
        self.at = self._saved = at
        self._handed = []
        self._save()

    def _note(self, entry: dict[str, Any]) -> None:
        if not self.file:
            return
        self._handed.append(digest(entry))
        if not self._appendable:
            return self._save()
        with self.file.open("a", encoding="ascii") as out:
            out.write(self._handed[-1] + "\n")

    def _save(self) -> None:
        if not self.file:
            return
        fresh = self.file.with_name(self.file.name + ".new")
        with fresh.open("w", encoding="ascii") as out:
            out.writelines(line + "\n" for line in [self._saved, *self._handed])
            out.flush()
            os.fsync(out.fileno())  # A file left empty by a power cut would mean "start from `since`".
        fresh.replace(self.file)
        self._appendable = True


class Follower:
    """Fetches pages of changes over a dedicated connection."""

    def __init__(self, session: Session, timeout_s: float, selection: dict[str, str | None], position: Position, wait: bool) -> None:
        self._session = Session(session.wire, session.runtime)
        self._timeout_s, self._selection, self._position, self._wait = timeout_s, selection, position, wait
        self._page: dict[str, Any] | None = None

    async def next_page(self) -> Iterator[Change] | None:
        """Marks the previous page as finished and returns the next one, or None at the end."""
        if page := self._page:
            if self._position.file:
                await self._session.runtime.run_blocking(lambda: self._position.advance(page["at"]))
            else:
                self._position.advance(page["at"])
            if not self._wait and not page["more"]:
                return None
        # The first request does not wait: it turns "now" into a position that survives a restart.
        self._page = await (self._poll() if page and self._wait else self._fetch_at_once())
        return self._position.unfinished(self._page)

    def close(self) -> None:
        self._session.close()

    async def _fetch(self, wait_s: int) -> dict[str, Any]:
        params = {**self._selection, "since": self._position.at, "wait_ms": wait_s * 1000}
        # Backdating the start extends each attempt by the wait, without delaying the report of an
        # outage.
        page: dict[str, Any] = await self._session.call(Request("channel.changes", params), self._timeout_s, time.monotonic() - wait_s)
        return page

    async def _fetch_at_once(self) -> dict[str, Any]:
        """Does not wait for a change. A follower outlasts the channel's first sync."""
        while True:
            try:
                return await self._fetch(0)
            except errors.NotReached:
                if not self._wait:
                    raise

    async def _poll(self) -> dict[str, Any]:
        """Waits for a change, retrying through an outage of any length."""
        failures = 0
        while True:
            try:
                return await self._fetch(0 if failures else WAIT_S)
            except errors.NotReached:
                continue
            except OUTAGES as error:
                failures += 1
                if failures == 2:  # A single failure may be a proxy that cut the long poll short.
                    logging.getLogger("ptwop").warning("Cannot follow channel %s, still trying: %s", self._selection["channel"], error)
            await self._session.runtime.sleep(PAUSE_S)
