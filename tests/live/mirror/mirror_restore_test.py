"""A mirror gives the app the writes that a restored daemon has lost, and no others. Uses a real browser.

Run it when you change `rpc-schema/typescript`.
"""

import shutil
import subprocess
import unittest

import mirror_test
from daemon import PTWOPCTL

LOST = "m.writes().filter(({ error }) => error?.kind === 'write_lost')"


class Restores(mirror_test.Case):
    def back_up(self) -> None:
        self.backup = self.folder / f"backup-{self.name}"
        self.daemon.call("system.backup", to=str(self.backup))

    def go_back(self) -> None:
        subprocess.run([PTWOPCTL, "restore", self.backup, self.daemon.data, "--access", "keep"], check=True, capture_output=True)

    def restore(self) -> None:
        """Leaves the gateway down."""
        self.a.down = True
        self.daemon.stop()
        shutil.rmtree(self.daemon.data)
        self.go_back()
        self.daemon.start()

    def write(self, verb: str, key: str, **params: object) -> None:
        self.call(f"{self.TYPE}.{verb}", **{"id" if self.TYPE == "doc" else "key": key}, **params)

    def values(self) -> dict[str, object]:
        return {change.get("key", change.get("id")): change["value"] for change in self.call("channel.changes")["changes"]}

    def lost(self) -> dict[str, object]:
        """Waits until the mirror has asked about all doubtful writes. Returns the patch or value of each lost one."""
        self.come_back()
        self.write("put", "end", value={})
        self.wait("m.get('end') && m.status.synced")
        self.write("del", "end")
        self.wait("!m.get('end') && m.status.synced")
        self.open()
        return dict(self.do(f"return {LOST}.map(({{ key, value, patch }}) => [key, patch ? {{ patch }} : value ?? null])"))

    def retry(self) -> None:
        self.do("for (const { id } of m.writes()) await m.retry(id); await m.flush()")


class Kv(Restores):
    TYPE = "kv"

    def test_lost_puts_and_deletions_are_kept_for_the_app(self) -> None:
        self.token = self.daemon.call("token.add", name=self.name, role="write", prefixes=["my/"])["token"]
        self.open("prefix: 'my/'", listen=False)
        self.do("for (const key of ['kept', 'changed', 'deleted']) await m.put('my/' + key, { n: 0 }); await m.flush()")
        self.back_up()
        self.do("m.put('my/changed', { n: 1 }); m.put('my/new', { n: 2 }); m.delete('my/deleted'); await m.flush()")
        self.restore()
        self.open("prefix: 'my/'", listen=False)
        self.new_tab()
        self.open("prefix: 'my/'")
        self.a.down = False
        self.wait(f"{LOST}.length === 3 && reports('rejected').length === 3")
        self.assertCountEqual(self.reports("rejected"), [[key, "write_lost"] for key in ("changed", "new", "deleted")])
        self.assertEqual(self.values(), {f"my/{key}": {"n": 0} for key in ("kept", "changed", "deleted")})
        self.retry()
        self.assertEqual(self.values(), {"my/kept": {"n": 0}, "my/changed": {"n": 1}, "my/new": {"n": 2}})

    def test_the_writes_of_others_are_not_undone(self) -> None:
        self.open()
        self.do("for (const key of ['changed unseen', 'deleted unseen']) await m.put(key, { n: 1 }); await m.flush()")
        self.a.down = True
        self.write("put", "changed unseen", value={"n": 2})
        self.write("del", "deleted unseen")
        self.back_up()
        self.do("m.close()")
        self.a.down = False
        self.open("prefix: 'seen/'")
        self.do("for (const key of ['changed', 'deleted', 'rewritten']) await m.put('seen/' + key, { n: 1 }); await m.flush()")
        self.write("put", "seen/changed", value={"n": 2})
        self.write("del", "seen/deleted")
        self.wait("!m.get('seen/deleted')")
        self.restore()
        self.write("put", "seen/rewritten", value={"n": 3})
        self.open()
        self.assertEqual(self.lost(), {"seen/rewritten": {"n": 1}})
        self.assertEqual(self.values(), {"changed unseen": {"n": 2}, "seen/rewritten": {"n": 3}})

    def test_a_write_that_is_replaced_before_the_copy_shows_it_is_not_lost(self) -> None:
        self.a.faults["channel.changes"] = lambda params, forward: None
        self.open()
        self.do("for (const key of ['changed', 'deleted']) await m.put(key, { n: 1 }); await m.flush()")
        self.write("put", "changed", value={"n": 2})
        self.write("del", "deleted")
        self.a.faults.clear()
        self.assertEqual((self.lost(), self.values()), ({}, {"changed": {"n": 2}}))

    def test_a_write_that_comes_back_is_no_longer_listed(self) -> None:
        self.back_up()
        self.open(listen=False)
        self.do("await m.put('a', { n: 1 }); await m.flush()")
        self.write("put", "other", value={})
        replica = str(self.folder / f"{self.name}.car")
        self.call("channel.export", to=replica)
        self.restore()
        self.come_back()
        self.wait(f"{LOST}.length === 1")
        self.daemon.call("channel.import", **{"from": replica})
        self.wait("m.get('a') && !m.writes().length")
        self.open()
        self.wait("m.status.synced")
        self.assertEqual(self.reports("rejected"), [])


class Doc(Kv):
    TYPE = "doc"

    def test_only_the_lost_fields_are_written_again(self) -> None:
        self.write("put", "a", value={"title": "milk", "note": "x"})
        self.open()
        self.do("await m.loaded(); await m.patch('a', { size: 1 }); await m.flush()")
        self.back_up()
        self.do("for (const patch of [{ done: true, title: 'mine' }, { note: null }]) { await m.patch('a', patch); await m.flush(); }")
        self.write("patch", "a", patch={"title": "theirs"})
        self.wait("m.get('a').value.title === 'theirs'")
        self.restore()
        self.write("patch", "a", patch={"size": 2})
        self.assertEqual(self.lost(), {"a": {"patch": {"done": True, "note": None}}})
        self.retry()
        self.assertEqual((self.lost(), self.values()), ({}, {"a": {"title": "milk", "size": 2, "done": True}}))

    def test_a_lost_document_has_the_later_changes(self) -> None:
        self.back_up()
        self.open()
        self.do("await m.put('a', { title: 'milk', size: 1 }); await m.patch('a', { done: true }); await m.flush()")
        self.write("patch", "a", patch={"title": "theirs"})
        self.wait("m.get('a').value.title === 'theirs'")
        self.restore()
        self.assertEqual(self.lost(), {"a": {"title": "theirs", "size": 1, "done": True}})

    def test_a_conflicting_patch_does_not_hide_a_lost_document(self) -> None:
        self.back_up()
        self.open()
        self.do("await m.put('a', { title: 'milk' }); await m.flush()")
        self.restore()
        self.do("await m.patch('a', { done: true })")
        self.assertEqual((self.lost(), self.values()), ({"a": {"title": "milk"}}, {}))

    def test_a_lost_document_keeps_its_large_numbers(self) -> None:
        numbers = {"integer": 2**60, "float": 2.0**60}
        self.back_up()
        self.open()
        self.do("await m.put('a', { title: 'milk' }); await m.flush()")
        self.write("patch", "a", patch=numbers)
        self.wait("m.get('a').value.float")
        self.restore()
        self.come_back()
        self.wait(f"{LOST}.length === 1")
        self.retry()
        stored = self.call("doc.get", id="a")["value"]
        self.assertEqual([repr(stored[name]) for name in numbers], [repr(number) for number in numbers.values()])


class ManyWrites(Restores):
    TYPE = "kv"

    def test_synced_means_that_all_lost_writes_are_listed(self) -> None:
        count = 60
        self.open()
        self.do("await m.put('kept', 0); await m.flush()")
        self.back_up()
        # The order of the keys is the reverse of the order of the positions.
        self.do(f"for (let n = 0; n < {count}; n++) await m.put(`k${{999 - n}}`, n); await m.flush()")
        self.restore()
        self.write("put", "kept", value=1)
        self.new_tab()
        for tab in self.tabs:  # One tab syncs, and the other follows it.
            self.browser.session = tab
            self.open()
            self.do(f"m.subscribe(({{ status }}) => {{ if (status?.synced) globalThis.listed ??= {LOST}.length; }})")
        self.a.calls.clear()
        self.come_back()
        for tab in self.tabs:
            self.browser.session = tab
            for found in range(1, count + 1):  # Each write takes a request, so each gets the usual patience.
                self.wait(f"'listed' in globalThis || {LOST}.length >= {found}")
            self.wait("'listed' in globalThis")
            self.assertEqual(self.do("return listed"), count)
        # The daemon delays each response about a position that it lacks.
        self.assertLess(len(self.a.sent("channel.wait")), count / 4)
        self.assertCountEqual(self.do(f"return {LOST}.map(({{ value }}) => value)"), range(count))


class DiskImage(Restores):
    TYPE = "kv"

    def go_back(self) -> None:
        shutil.copytree(self.backup, self.daemon.data)

    def test_a_write_is_lost_although_its_position_is_used_again(self) -> None:
        self.write("put", "first", value={})
        self.daemon.stop()
        self.backup = self.daemon.disk_snapshot(self.folder / "image")
        self.daemon.start()
        self.open()
        self.do("await m.put('a', { n: 1 }); await m.flush()")
        self.restore()
        for key in "bcd":
            self.write("put", key, value={})
        self.assertEqual(self.lost(), {"a": {"n": 1}})


if __name__ == "__main__":
    unittest.main()
