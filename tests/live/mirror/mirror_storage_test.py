"""What a real browser does to a mirror: full and cleared storage, frozen tabs, few connections, and data of earlier versions.

Run it when you change `rpc-schema/typescript`.
"""

import shutil
import unittest

import mirror_test
import older
from daemon import REPO, wait_until

OLD = "Object.assign(globalThis, await import('./rpc-schema/typescript/index.js'))"


class Browsers(mirror_test.Case):
    def test_cleared_storage_loses_no_write(self):
        self.open()
        self.do("await m.loaded()")
        self.a.down = True
        self.do("await m.put(p + 'a', 1)")
        self.browser._call("Storage.clearDataForOrigin", origin=self.origin, storageTypes="indexeddb")
        self.wait("!m.status.loaded")
        self.do("for (const { id } of m.writes()) await m.retry(id)")  # On a busy machine the tab can look suspended.
        self.call("kv.put", key="notice", value=2)
        self.come_back()
        self.shows({"notice": 2, "a": 1})
        self.assertEqual(self.stored(), {"notice": 2, "a": 1})

    def test_a_write_after_the_storage_was_cleared_outlives_a_reload(self):
        self.open()
        self.do("await m.loaded()")
        self.a.down = True
        self.browser._call("Storage.clearDataForOrigin", origin=self.origin, storageTypes="indexeddb")
        self.wait("!m.status.loaded")
        did = self.do("await m.put(p + 'a', 1); return me.did")
        self.open()
        self.assertEqual(self.do("return [me.did, m.status.queued]"), [did, 1])
        self.come_back()
        self.wait("m.status.synced")
        self.assertEqual(self.stored(), {"a": 1})

    def test_a_deleted_database_closes_the_mirror(self):
        self.open()
        self.do("await m.loaded(); for (const { name } of await indexedDB.databases()) indexedDB.deleteDatabase(name)")
        self.wait("events.at(-1).status.error.kind === 'closed' && !m.status.online")

    def test_a_full_quota_is_explained(self):
        self.browser._call("Storage.overrideQuotaForOrigin", origin=self.origin, quotaSize=500_000)
        self.open()
        kind, message = self.do("""const noise = Array.from({ length: 30 }, () => crypto.getRandomValues(new Uint8Array(60_000)));
                                   return m.put(p + 'a', noise).catch(({ kind, message }) => [kind, message])""")
        self.assertEqual((kind, "is full" in message, self.do("return shown()")), ("storage_full", True, {}))

    def test_a_tab_that_is_frozen_while_it_writes_blocks_nobody(self):
        self.open()
        self.wait("m.status.synced")
        first = self.browser.session
        self.do("globalThis.busy = (async () => { while (!globalThis.enough) await m.put(p + 'b', 0); })()")
        self.browser._call("Page.setWebLifecycleState", state="frozen")
        self.new_tab()
        self.open()
        self.do("await m.put(p + 'a', 1); await m.flush()")
        self.browser.session = first
        self.browser._call("Page.setWebLifecycleState", state="active")
        self.do("globalThis.enough = true; await busy; await m.put(p + 'b', 2); await m.flush()")
        self.shows({"a": 1, "b": 2})

    def test_a_page_can_write_while_it_is_being_frozen(self):
        self.open(before="document.addEventListener('freeze', () => m.put(p + 'a', 1))")
        self.wait("m.status.synced")
        self.browser._call("Page.setWebLifecycleState", state="frozen")
        self.new_tab()
        self.open()
        self.shows({"a": 1})

    def test_many_mirrors_leave_connections_free(self):
        self.do(f"""const db = new Client("{self.a.url}"), send = fetch;
            Object.assign(globalThis, {{ all: [], waiting: 0, most: 0 }});
            globalThis.fetch = (url, request) => {{
              const waits = JSON.parse(request.body).params.wait_ms > 0;
              most = Math.max(most, waiting += waits);
              return send(url, request).finally(() => waiting -= waits);
            }};
            for (const prefix of "0123456789") all.push(await db.mirror("{self.address}", {{ prefix }}))""")
        self.wait("all.every((one) => one.status.synced)")
        for key in "0123456789":
            self.call("kv.put", key=key, value=1)
        self.wait("all.every((one) => one.list().length)")
        self.assertEqual(self.do("return most"), 4)


class Upgrade(mirror_test.Case):
    """The page's origin serves both versions of the client."""

    RELEASE = "77dcc7f"

    def setUp(self):
        super().setUp()
        site = shutil.copytree(REPO / "rpc-schema/typescript", self.folder / self.name)
        self.origin = mirror_test.serve_client(self.stack, older.extract(self.RELEASE, site, "rpc-schema/typescript"))


class UpgradeOwned(Upgrade):
    def test_everything_is_taken_over(self):
        self.call("kv.put", key="notice", value=0)
        self.open(before=OLD, listen=False)
        did = self.do("await m.put(p + 'a', 1); await m.put(p + 'large', 'x'.repeat(20_000)); await m.flush(); return me.did")
        self.a.faults["owned.relay"] = mirror_test.lose_response(self.a)
        self.do("await m.put(p + 'b', 1)")
        wait_until(lambda: self.a.down)
        self.do("await m.put(p + 'b', 2); await m.delete(p + 'a')")
        self.open("prefix: p + 'c'", before=OLD)
        self.do("await m.put(p + 'c', 3)")
        expected = {"notice": 0, "b": 2, "c": 3}
        for listen in (False, True):
            self.open(listen=listen)
            self.shows(expected)
            self.assertEqual(self.do("return [me.did, m.status.loaded, m.status.queued]"), [did, True, 3])
        self.come_back()
        self.wait("m.status.synced")
        self.assertEqual((self.stored(), self.do("return shown()")), (expected, expected))
        self.assertEqual([self.reports("rejected"), self.reports("conflict"), self.replaced()], [[["large", "too_large"]], [], []])

    def test_an_old_tab_works_until_it_closes(self):
        self.open(before=OLD)
        self.do("await m.put(p + 'a', 1); await m.flush()")
        old, new = self.browser.session, self.new_tab()
        self.open()
        self.assertEqual(self.do("return shown()"), {"a": 1})
        self.do("await m.put(p + 'b', 2); await m.flush()")
        self.browser.session = old
        self.do("await m.put(p + 'c', 3); await m.flush()")
        self.shows({"a": 1, "b": 2, "c": 3})
        self.a.down = True
        self.do("await m.put(p + 'd', 4)")
        self.close_tab(old)
        self.browser.session = new
        self.wait("m.status.queued === 1")
        self.come_back()
        self.assertEqual(self.stored(), {"a": 1, "b": 2, "c": 3, "d": 4})


class UpgradeKv(Upgrade):
    TYPE = "kv"

    def test_writes_still_build_on_each_other(self):
        self.open(before=OLD)
        self.a.faults["kv.put"] = mirror_test.lose_response(self.a)
        self.do("await m.put('a', 1)")
        wait_until(lambda: self.a.down)
        self.do("await m.put('a', 2); await m.put('a', 3)")
        self.open()
        self.shows({"a": 3})
        self.come_back()
        self.assertEqual((self.stored(), self.reports("conflict")), ({"a": 3}, []))


class OwnedOf04(Upgrade):
    """Since 0.4, all versions use one layout of the database. Add a subclass for each release, here and below."""

    RELEASE = "2e5300a"
    OPTIONS = ""

    def test_the_copy_the_queue_and_the_author_are_kept(self):
        self.call("kv.put", key="notice", value=0)
        self.open(self.OPTIONS, before=OLD)
        did = self.do("""await m.loaded(); await m.put(p + 'a', 1); await m.put(p + 'large', 'x'.repeat(20_000));
                         await m.flush(); return me.did""")
        self.a.down = True
        self.do("await m.put(p + 'b', 2); await m.delete(p + 'a')")
        self.open(self.OPTIONS)
        expected = {"notice": 0, "b": 2}
        self.shows(expected)
        self.assertEqual(self.do("return [me.did, m.status.loaded, m.status.queued]"), [did, True, 2])
        self.come_back()
        self.wait("m.status.synced")
        self.assertEqual((self.stored(), self.do("return shown()")), (expected, expected))
        self.assertEqual(self.do("return m.writes().map(({ state, error }) => [state, error.kind])"), [["rejected", "too_large"]])


class OwnedOf05(OwnedOf04):
    RELEASE = "71d24cb"


class OwnedOf06(OwnedOf04):
    RELEASE = "51160e41"


class OwnedOf07(OwnedOf04):
    RELEASE, OPTIONS = "b6e76968", "user: 'ada'"


class KvOf04(UpgradeKv):
    RELEASE = "2e5300a"


class KvOf05(UpgradeKv):
    RELEASE = "71d24cb"


class KvOf06(UpgradeKv):
    RELEASE = "51160e41"


class KvOf07(UpgradeKv):
    RELEASE = "b6e76968"


class UsersKv(Upgrade):
    """An app starts to give the option `user`."""

    TYPE = "kv"

    def test_each_user_takes_over_the_writes_under_their_prefix(self):
        self.call("kv.put", key="ada/old", value=0)
        self.open("prefix: 'ada/'", before=OLD)
        self.do("await m.loaded()")
        self.a.down = True
        self.do("await m.put('ada/a', 1); await m.put('ada/a', 2)")
        self.open("prefix: 'bob/'", before=OLD)
        self.do("await m.put('bob/b', 3)")
        for user, prefix, shown in (("bob", "bob/", {"b": 3}), ("ada", "ada/", {"a": 2, "old": 0}), ("eve", "", {})):
            self.open(f"user: '{user}', prefix: '{prefix}'")
            self.assertEqual(self.do("return [shown(), m.writes().length]"), [shown, min(len(shown), 1)])
        for user, stored in (("eve", {"old": 0}), ("ada", {"old": 0, "a": 2}), ("bob", {"old": 0, "a": 2, "b": 3})):
            self.open(f"user: '{user}'")
            self.come_back()
            self.wait("m.status.synced")
            self.assertEqual((self.stored(), self.do("return m.writes()")), (stored, []))

    def test_new_data_without_a_user_is_not_taken_over(self):
        self.call("kv.put", key="old", value=0)
        self.open()
        self.do("await m.loaded()")
        self.a.down = True
        self.do("await m.put('a', 1)")
        for options, shown in (("user: 'ada'", {}), ("", {"a": 1, "old": 0})):
            self.open(options)
            self.assertEqual(self.do("return shown()"), shown)


class UsersKv04(UsersKv):
    RELEASE = "2e5300a"


class UsersKv05(UsersKv):
    RELEASE = "71d24cb"


class UsersOwned(Upgrade):
    def test_an_authors_writes_are_sent_under_any_prefix(self):
        expected = {}
        for name, options in (("a", ""), ("b", "user: 'ada'")):
            self.a.down = True
            self.open("prefix: p + 'old/'", before=OLD)
            self.do(f"await m.put(p + 'old/{name}', 1)")
            self.open(f"prefix: p + 'new/', {options}")
            self.come_back()
            self.wait("m.status.synced")
            expected[name] = 1
            self.assertEqual(self.stored(), expected)


class UsersOwned04(UsersOwned):
    RELEASE = "2e5300a"


class PatchesOf06(Upgrade):
    TYPE, RELEASE = "doc", "51160e41"

    def test_only_the_new_patches_report_what_they_replace(self) -> None:
        for key in "ab":
            self.call("doc.put", id=key, value={"s": 0, "t": 0})
        self.open(before=OLD)
        self.do("await m.loaded()")
        self.a.down = True
        self.open(before=OLD)
        self.do("await m.patch('a', { s: 1 }); await m.patch('b', { s: 1 })")
        self.open()
        self.do("await m.patch('a', { s: 3 }); await m.patch('b', { t: 3 })")
        self.call("doc.patch", id="b", patch={"s": 2, "t": 2})
        self.come_back()
        self.assertEqual([self.call("doc.get", id=key)["value"] for key in "ab"], [{"s": 3, "t": 0}, {"s": 1, "t": 3}])
        self.assertEqual(self.replaced(), [{"s": 1, "t": 2}])


class PatchesOf07(Upgrade):
    TYPE, RELEASE = "doc", "b6e76968"

    def test_a_queued_patch_reports_what_it_replaces(self):
        self.call("doc.put", id="a", value={"s": 0, "t": 0})
        self.open(before=OLD)
        self.do("await m.loaded()")
        self.a.down = True
        self.open(before=OLD)
        self.do("await m.patch('a', { s: 1 })")
        self.open()
        self.call("doc.patch", id="a", patch={"s": 2, "t": 2})
        self.come_back()
        self.assertEqual((self.call("doc.get", id="a")["value"], self.replaced()), ({"s": 1, "t": 2}, [{"s": 2, "t": 2}]))


if __name__ == "__main__":
    unittest.main()
