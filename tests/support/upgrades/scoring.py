"""The specification of upgrades, and a verdict on each row of a history.

Once all devices have upgraded and synced, the tables equal those of one SQLite database that took the old writes, then the
migration, then the new writes. A row that differs is listed. A listed table covers its rows, and those of their parents.
"""

import collections
import functools

from .app import LAST_VERSION, parent_of, plain_sqlite
from .histories import Ending
from .shapes import REFERENCES

VERDICTS = {
    "silent": "wrong and not listed, by a migration's fault",
    "outdated": "wrong and not listed: the result of a migration that lacked a late write to another row",
    "old app": "wrong and not listed: an old app has copied a converted value",
    "new app": "wrong and not listed: a new app has copied an unconverted value",
    "listed": "wrong and listed",
    "needless": "right, but listed by row",
    "covered": "right, but its table is listed",
    "right": "right and not listed",
}


def expected_view(app, writes):
    """Returns the view of one SQLite database that takes each version's step and then its writes.

    An edit of a later version's row counts as a write of that version. Of two writes to one cell, the later one wins.
    """
    inserted_by = {write.row: write.version for write in writes if write.kind == "insert"}
    writes = [write for write in writes if write.row in inserted_by]

    def version_of(write):
        return max(write.version, inserted_by[write.row])

    def surviving_cells(index):
        """A later write of an older version is applied first, so this update must not replace it."""
        update = writes[index]
        later = [other for other in writes[index:] if other.row == update.row and version_of(other) < version_of(update)]
        replaced = {column for other in later for column in app.form(other.version, other.cells)}
        return {column: value for column, value in app.form(version_of(update), update.cells).items() if column not in replaced}

    with plain_sqlite() as db:
        for version in range(1, LAST_VERSION + 1):
            app.run_step(db, version)
            for index, write in enumerate(writes):
                if version_of(write) != version:
                    continue
                cells = surviving_cells(index) if write.kind == "update" else app.form(version, write.cells)
                if cells or write.kind == "delete":
                    app.write(db, version, write.row, write.kind, cells)
        return app.view(db)


class Score:
    """The verdicts on what the first device with the last version shows in the end."""

    def __init__(self, history):
        self.history, self.app = history, history.app
        if history.endings:
            self.ending, self.expected = history.endings[min(history.endings)], expected_view(self.app, history.writes)
        else:  # Every device has failed to upgrade, so there is no row to judge.
            self.ending, self.expected = Ending({}, {}, set()), {}
        self.shown = self.ending.view
        self.listed, self.listed_tables = self._listed_rows(), self._listed_tables()
        self.verdicts = {row: self._judge(row) for row in sorted(self.expected.keys() | self.shown.keys())}

    def counts(self):
        """Counts the rows by verdict. "refused" is 1 if an upgrade has failed."""
        return collections.Counter(self.verdicts.values(), refused=int(bool(self.history.failed_upgrades)))

    def describe(self, verdicts):
        """Returns a line for each row with one of these verdicts."""
        return [
            f"{verdict}: {row} is {self.shown.get(row)}, and in SQLite {self.expected.get(row)}"
            for row, verdict in self.verdicts.items()
            if verdict in verdicts
        ]

    def _judge(self, row):
        writes = self._writes_to(row)
        if self._is_right(row, writes):
            return "needless" if row in self.listed else "covered" if row[0] in self.listed_tables else "right"
        if row in self.listed or row[0] in self.listed_tables or self._lacks_its_parent(row):
            return "listed"
        if writes and self._has_copied_another_unit(writes[0]):
            is_old = self.app.form(writes[0].version, writes[0].cells) == writes[0].cells
            return "old app" if is_old else "new app"
        return "outdated" if self._is_outdated(row, writes) else "silent"

    def _listed_rows(self):
        """The views count plans as one row, and profiles as part of their item."""
        rows = self.ending.rows
        listed = {row for kind, row in self.ending.conflicts if kind != "foreign_key" and row[1] is not None}
        plans = {("plan", 0) for table, _ in listed if table == "plan"}
        owners = {parent_of(row, rows[row]) for row in listed if row[0] == "profile" and row in rows}
        return listed | plans | owners

    def _listed_tables(self):
        tables = {table for kind, (table, key) in self.ending.conflicts if kind == "unconverted" and key is None}
        return tables | {REFERENCES[table][1] for table in tables & REFERENCES.keys()}

    def _writes_to(self, row):
        return [write for write in self.history.writes if write.row == row]

    def _is_right(self, row, writes):
        shape = self.app.shape
        # The specification does not cover a newer version's edit of a row that a step deletes.
        if row not in self.expected and any(write.version >= self.app.first_change for write in writes):
            return True
        # Nor does it cover an old app's sale of a newer item. Any plausible result is right there.
        if row in self.shown and row[0] == "sale" and self._sells_a_newer_item(writes[0]):
            value = self.shown[row][0]
            if shape.copies_price_to == "price":
                return 100 <= (value or 0) < 10_000
            if shape.merges_items:
                return value is not None
        if self.expected.get(row) != self.shown.get(row):
            return False
        first_value = self.history.first_random_values.get(row)
        return first_value is None or self.ending.rows[row][shape.random_column] == first_value

    def _sells_a_newer_item(self, sale):
        return self._writes_to(("item", sale.cells["item"]))[0].version > sale.version

    def _lacks_its_parent(self, row):
        """Such a row is listed as a `foreign_key` conflict."""
        parent = parent_of(row, self.ending.rows.get(row, {}))
        return parent is not None and parent not in self.ending.rows

    def _has_copied_another_unit(self, write):
        meant = self.app.form(write.version, write.cells)
        return any(meant[column] != value for column, value in write.copied.items())

    def _is_outdated(self, row, writes):
        """Whether an upgrade had all old writes to the row, and gave the result that is right for the writes that it had."""
        if not writes or row in self.history.first_random_values:
            return False
        old_writes = {write for write in writes if write.version < self.app.last_change}
        return any(old_writes <= upgrade.received and view.get(row) == self.shown.get(row) for upgrade, view in self._views_by_upgrade)

    @functools.cached_property
    def _views_by_upgrade(self):
        """Pairs each upgrade with the view that would be expected without the old writes that it lacked."""
        views = []
        for upgrade in self.history.upgrades:
            last_old_version = max(upgrade.start, self.app.first_change - 1)
            writes = [write for write in self.history.writes if write in upgrade.received or write.version > last_old_version]
            views.append((upgrade, expected_view(self.app, writes)))
        return views
