"""Replacing a value that one has received is no conflict, even if a node's `seen` cannot name its list.

Run it when you change `engine/channel/writer_seen`, `types/replaced_values`, `types/conflict_search`.
"""

from daemon import BUILD, wait_until
from fixtures import FolderCase, identity
from slow import slow

LISTS = 80  # A node names 64.
SCHEMA = "CREATE TABLE job(id INTEGER PRIMARY KEY, state TEXT, note TEXT)"


class ManyLists(FolderCase):
    """`office` writes, and `observer` receives all its nodes. `device` starts a new list whenever it joins."""

    def setUp(self):
        super().setUp()
        self.office, self.device, self.away, self.observer = (self.daemon(name, None) for name in ("office", "device", "away", "observer"))

    def carry(self, source, target):
        path = str(self.folder / "carried.car")
        source.call("channel.export", channel="c", to=path)
        target.call("channel.import", **{"from": path}, name="c")

    def create(self, kind, **options):
        self.kind = kind
        self.office.call("channel.create", name="c", type=kind, **options)
        for member in (self.device, self.away, self.observer):
            self.office.call("channel.grant", channel="c", id=identity(member), role="write")
        self.own_schema = options.get("schema") == "own"
        if kind == "tables":
            self.create_table(self.office)
        self.office.call("channel.export", channel="c", to=str(self.folder / "start.car"))
        for member in (self.away, self.observer):
            self.join(member)

    def create_table(self, daemon):
        self.sql(daemon, SCHEMA, **({"migration": True} if self.own_schema else {}))

    def join(self, daemon):
        daemon.call("channel.import", **{"from": str(self.folder / "start.car")}, name="c")
        if self.own_schema:
            self.create_table(daemon)

    def in_lists(self, write, lists=range(LISTS)):
        """Calls `write(number)` for each list, and delivers the list to the office."""
        for number in lists:
            self.join(self.device)
            write(number)
            self.carry(self.device, self.office)
            self.device.call("channel.leave", channel="c", force=True)

    def sql(self, daemon, sql, **more):
        return daemon.call("sql.exec", channel="c", statements=[{"sql": sql}], timeout_ms=60_000, **more)

    def query(self, daemon, sql):
        return daemon.call("sql.query", channel="c", sql=sql, timeout_ms=60_000)["rows"]

    def doc(self, daemon, method, **params):
        return daemon.call(f"doc.{method}", channel="c", **params)

    def on_all(self, read):
        """The result of `read`, which the office and the observer must agree on."""
        self.carry(self.office, self.observer)
        here = read(self.office)
        self.assertEqual(read(self.observer), here)
        return here

    def conflicts(self):
        def read(daemon):
            if self.kind == "tables":
                return [row[0] for row in self.query(daemon, "SELECT lost_value FROM ptwop_conflicts ORDER BY 1")]
            ids = [one["id"] for one in self.doc(daemon, "conflicts")["entries"]]
            return sorted(ids)

        return self.on_all(read)

    def check_rows(self, **options):
        self.create("tables", **options)
        self.in_lists(lambda n: self.sql(self.device, f"INSERT INTO job VALUES ({n}, 'taken', 'by {n}')"), range(LISTS + 40))
        self.carry(self.office, self.away)
        self.sql(self.away, "UPDATE job SET state = 'stuck' WHERE id < 2")
        self.sql(self.office, "UPDATE job SET state = 'done'")
        self.assertEqual(self.conflicts(), [])
        self.carry(self.away, self.office)
        self.assertEqual(self.conflicts(), ["stuck", "stuck"])
        self.in_lists(lambda n: self.sql(self.device, f"INSERT INTO job VALUES ({n}, 'taken', 'by {n}')"), range(1000, 1120))
        self.sql(self.office, "UPDATE job SET note = 'checked' WHERE id < 1000")
        self.assertEqual(self.conflicts(), ["stuck", "stuck"])
        self.sql(self.office, "UPDATE job SET state = iif(id = 0, 'decided', state) WHERE id <> 1")
        self.assertEqual(self.conflicts(), ["stuck"])
        self.sql(self.office, "DELETE FROM job WHERE id > 0")
        self.assertEqual(self.conflicts(), [])
        self.assertEqual(self.on_all(lambda daemon: self.query(daemon, "SELECT * FROM job")), [[0, "decided", "checked"]])

    def test_rows_with_a_shared_schema(self):
        self.check_rows()

    @slow
    def test_rows_with_an_own_schema(self):
        self.check_rows(schema="own")

    @slow
    def test_large_transactions(self):
        self.create("tables")
        rows = "WITH RECURSIVE n(i) AS (SELECT 0 UNION ALL SELECT i + 1 FROM n WHERE i < 99) INSERT INTO job SELECT i * 1000 + {}, 'new', 'x' FROM n"
        self.in_lists(lambda n: self.sql(self.device, rows.format(n)), range(200))
        self.sql(self.office, "UPDATE job SET state = 'done'", split=True)
        self.assertEqual(self.conflicts(), [])
        # The deletions fit into one node, but their patches do not.
        self.sql(self.office, "DELETE FROM job")
        self.assertEqual(self.conflicts(), [])
        self.assertEqual(self.on_all(lambda daemon: self.query(daemon, "SELECT count(*) FROM job")), [[0]])

    def test_documents(self):
        self.create("doc")
        groups, lists = ("patch", "put", "del"), range(LISTS + 40)
        value = {"state": "taken", "at": {"x": 1, "y": 2}}
        self.in_lists(lambda n: self.doc(self.device, "batch", ops=[{"put": {"id": f"{one}{n}", "value": value}} for one in groups]), lists)
        self.doc(self.away, "put", id="patch0", value={"state": "stuck"})
        self.doc(self.office, "patch", id="patch1", patch={"at": {"x": 0}})
        self.assertEqual(len(self.doc(self.office, "history", id="patch1")["entries"]), 2)
        self.doc(self.office, "batch", ops=[{"patch": {"id": f"patch{n}", "patch": {"state": "done", "at": None}}} for n in lists])
        self.doc(self.office, "batch", ops=[{"put": {"id": f"put{n}", "value": {"state": "done"}}} for n in lists])
        self.doc(self.office, "batch", ops=[{"del": {"id": f"del{n}"}} for n in lists])
        self.assertEqual(self.conflicts(), [])
        shown = self.on_all(lambda daemon: {one["id"]: one["value"] for one in self.doc(daemon, "list", limit=1000)["entries"]})
        self.assertEqual(shown, {f"{one}{n}": {"state": "done"} for one in groups[:2] for n in lists})
        self.carry(self.away, self.office)
        self.assertEqual(self.conflicts(), ["patch0"])

    def test_a_batch_of_the_largest_size(self):
        self.create("doc")
        lists = range(LISTS + 40)
        self.in_lists(lambda n: self.doc(self.device, "put", id=f"{n:03}", value={"text": "old"}), lists)
        text = "x" * ((940 << 10) // len(lists) - 20)
        self.doc(self.office, "batch", ops=[{"put": {"id": f"{n:03}", "value": {"text": text}}} for n in lists])
        self.assertEqual(self.conflicts(), [])

    def test_writes_that_share_a_node_need_no_patches(self):
        self.create("doc")
        lists = range(LISTS + 40)
        self.in_lists(lambda n: self.doc(self.device, "put", id=str(n), value={"state": "taken"}), lists)
        with self.office.connect() as connection:
            connection.pipeline([("doc.patch", {"channel": "c", "id": str(n), "patch": {"state": "done"}}) for n in lists])
        self.assertEqual(self.conflicts(), [])
        self.assertEqual({len(self.doc(self.office, "history", id=str(n))["entries"]) for n in lists}, {2})

    def test_values_from_a_clock_that_is_ahead(self):
        """The office's operations need explicit timestamps, and its patches take several nodes."""
        (self.folder / "clock").write_text("290")
        self.device.environment = {
            "LD_PRELOAD": str(BUILD / "tests/live/libwrong_clock.so"),
            "PTWOP_WRONG_CLOCK": str(self.folder / "clock"),
        }
        self.device.restart()
        self.create("doc")
        lists = range(LISTS + 40)
        self.in_lists(lambda n: self.doc(self.device, "put", id=str(n), value={f"field{i}": i for i in range(50)}), lists)
        self.doc(self.office, "batch", ops=[{"del": {"id": str(n)}} for n in lists])
        self.assertEqual(self.conflicts(), [])
        self.assertEqual(self.on_all(lambda daemon: self.doc(daemon, "list")["entries"]), [])

    def test_siblings(self):
        def siblings(key):
            return self.on_all(
                lambda daemon: [one["value"] for one in daemon.call("kv.get", channel="c", key=key, siblings=True)["siblings"]]
            )

        self.create("kv")
        self.in_lists(lambda n: self.device.call("kv.put", channel="c", key=f"k{n}", value="taken"))
        self.away.call("kv.put", channel="c", key="k0", value="stuck")
        for _ in range(2):
            self.office.call("kv.batch", channel="c", ops=[{"put": {"key": f"k{n}", "value": "done"}} for n in range(20)])
        self.carry(self.away, self.office)
        self.assertEqual([siblings(f"k{n}") for n in range(20)], [["stuck"]] + [[]] * 19)

    def adopt(self, write):
        """Calls `write` on the device once it is revoked, and adopts the result."""
        self.join(self.device)
        self.office.call("channel.revoke", channel="c", id=identity(self.device), now=True)
        write()
        self.carry(self.device, self.office)
        wait_until(lambda: self.office.call("channel.adopt", channel="c", id=identity(self.device))["writes"])

    def test_adopted_rows(self):
        self.create("tables")
        self.adopt(lambda: self.sql(self.device, "INSERT INTO job VALUES (1, 'taken', 'a'), (2, 'taken', 'b')"))
        self.sql(self.office, "UPDATE job SET state = 'done' WHERE id = 1")
        self.sql(self.office, "DELETE FROM job WHERE id = 2")
        self.assertEqual(self.conflicts(), [])
        self.assertEqual(self.on_all(lambda daemon: self.query(daemon, "SELECT * FROM job")), [[1, "done", "a"]])

    def test_adopted_documents(self):
        self.create("doc")
        self.adopt(lambda: self.doc(self.device, "batch", ops=[{"put": {"id": one, "value": {"state": "taken"}}} for one in "abc"]))
        self.doc(self.office, "patch", id="a", patch={"state": "done"})
        self.doc(self.office, "del", id="b")
        self.doc(self.away, "patch", id="c", patch={"state": "stuck"})
        self.carry(self.away, self.office)
        self.assertEqual(self.conflicts(), ["c"])
        self.doc(self.office, "patch", id="c", patch={"state": "done"})
        self.assertEqual(self.conflicts(), [])
        self.assertEqual(self.on_all(lambda daemon: [one["id"] for one in self.doc(daemon, "list")["entries"]]), ["a", "c"])
