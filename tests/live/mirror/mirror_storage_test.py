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
        self.resume()
        self.shows({"a": 3})
        self.come_back()
        self.assertEqual((self.stored(), self.reports("conflict")), ({"a": 3}, []))

    def resume(self):
        """Before version 0.6, a write has no user, and so needs a retry."""
        self.assertEqual(self.do("return [m.status.queued, m.writes().at(-1).value]"), [0, 3])
        self.a.down = False
        self.do("await m.loaded(); await m.retry(m.writes().at(-1).id)")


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

    def resume(self):
        self.assertEqual(self.do("return m.status.failed"), 0)


class KvOf07(KvOf06):
    RELEASE = "b6e76968"


class UsersKv(Upgrade):
    """An app with a token starts to give the option `user`."""

    TYPE = "kv"

    def open_old(self, options=""):
        self.open(f"user: undefined, {options}", before=OLD, listen=False)

    def listed(self):
        return self.do("return m.writes().map(({ key, value, state, error }) => [key, value ?? null, error?.kind ?? state])")

    def test_the_first_user_gets_the_writes_as_rejected_and_no_rows(self):
        for key in ("wages", "changed", "deleted", "contested"):
            self.call("kv.put", key=key, value=0)
        self.open_old()
        self.do("await m.loaded()")
        self.a.down = True
        self.open_old()
        self.do("await m.put('new', 1); await m.put('changed', 2); await m.delete('deleted'); await m.put('contested', 3)")
        self.call("kv.put", key="contested", value=9)
        before, writes = self.stored(), {"new": 1, "changed": 2, "deleted": None, "contested": 3}
        self.open("user: 'bob'")
        self.assertEqual((self.do("return shown()"), self.listed()), ({}, [[key, value, "unknown_user"] for key, value in writes.items()]))
        self.wait("reports('rejected').length === 4")
        self.do(f"globalThis.visitor = await new Client('{self.a.url}').mirror('{self.address}')")
        self.assertEqual(self.do("return [visitor.list(), visitor.writes()]"), [[], []])
        self.open("user: 'cy'")
        self.assertEqual(self.listed(), [])
        self.open("user: 'bob', prefix: 'other/'")
        self.come_back()
        self.wait("m.status.synced")
        self.assertEqual(self.stored(), before)

        self.a.down = True
        self.open("user: 'bob'")
        self.do("for (const { id } of m.writes()) await m.retry(id)")
        self.come_back()
        self.assertEqual(self.stored(), {"wages": 0, "new": 1, "changed": 2, "contested": 9})
        self.assertEqual(self.listed(), [["contested", 3, "conflict"]])

    def test_each_user_takes_over_the_writes_under_their_prefix(self):
        self.a.down = True
        for user in ("ada", "bob"):
            self.open_old(f"prefix: '{user}/'")
            self.do(f"await m.put('{user}/a', 1)")
        for user in ("bob", "ada"):
            self.open(f"user: '{user}', prefix: '{user}/'")
            self.assertEqual(self.listed(), [[f"{user}/a", 1, "unknown_user"]])


class UsersKv04(UsersKv):
    RELEASE = "2e5300a"


class UsersKv05(UsersKv):
    RELEASE = "71d24cb"


class UsersKv06(UsersKv):
    RELEASE = "51160e41"


class UsersKv07(UsersKv):
    RELEASE = "b6e76968"

    def test_failed_writes_and_receipts_are_taken_over(self):
        self.a.faults["kv.put"] = lambda params, forward: mirror_test.refuse("too_large")(params, forward) if params["value"] else forward()
        self.open_old()
        self.do("await m.put('refused', 1); await m.put('lost', 0); await m.flush()")
        self.open()
        self.wait("m.status.synced")
        self.assertEqual(self.reports("rejected"), [["refused", "too_large"]])
        self.a.faults["channel.wait"] = mirror_test.refuse("not_reached")
        self.call("kv.del", key="lost")
        self.wait("m.writes().length === 2")
        self.assertEqual(self.listed(), [["refused", 1, "too_large"], ["lost", 0, "write_lost"]])


class Tokens(mirror_test.Case):
    TYPE = "kv"

    def test_no_mirror_opens_with_a_token_and_without_a_user(self):
        errors = self.do(f"""const author = await Author.load(), open = new Client("{self.a.url}");
            const signedIn = new Client("{self.b.url}", {{ token: "{self.token}" }});
            const ways = [[signedIn], [signedIn, {{ prefix: "a" }}], [signedIn, {{ author }}], [open, {{ author, gateways: [signedIn] }}]];
            return Promise.all(ways.map(([db, options]) => db.mirror("{self.address}", options).then(() => "opened", String)))""")
        self.assertEqual([error.startswith("TypeError: A mirror with a token needs the option `user`") for error in errors], [True] * 4)
        self.assertEqual(self.do("return (await indexedDB.databases()).map(({ name }) => name)"), ["ptwop authors"])

    def test_new_data_without_a_token_is_not_taken_over(self):
        self.call("kv.put", key="old", value=0)
        self.call("gateway.open")
        visit = f"globalThis.m = await new Client('{self.a.url}').mirror('{self.address}');"
        self.do(f"{visit} await m.loaded()")
        self.a.down = True
        self.do("await m.put('a', 1)")
        self.open()
        self.assertEqual(self.do("return [shown(), m.writes()]"), [{}, []])
        self.assertEqual(self.do(f"{visit} return shown()"), {"a": 1, "old": 0})


class OwnedWithToken07(Upgrade):
    RELEASE = "b6e76968"

    def test_an_authors_writes_are_sent_only_by_a_retry(self):
        def open_with_token(options, before=""):
            self.browser.load(self.origin)
            self.do(f"""{before}; globalThis.me = await Author.load();
                const db = new Client("{self.a.url}", {{ token: "{self.token}" }});
                globalThis.m = await db.mirror("{self.address}", {{ author: me, {options} }})""")

        self.a.down = True
        open_with_token("", OLD)
        self.do("await m.put(me.prefix + 'a', 'secret', { private: true })")
        open_with_token("user: 'ada'")
        self.come_back()
        self.wait("m.status.synced")
        self.assertEqual((self.stored(), self.do("return m.writes().map(({ error }) => error.kind)")), ({}, ["unknown_user"]))
        self.do("await m.retry(m.writes()[0].id); await m.flush()")
        self.assertEqual(list(self.stored()["a"]), ["/"])


class PrivateOf07(Upgrade):
    RELEASE = "b6e76968"

    def test_a_queued_edit_of_a_private_record_stays_private(self):
        self.open(before=OLD)
        self.do("for (const name of 'ab') await m.put(p + name, 'draft', { private: true }); await m.flush()")
        self.a.calls.clear()
        self.a.faults["owned.relay"] = mirror_test.refuse("overloaded")
        self.do("await m.put(p + 'a', 'signed')")
        wait_until(lambda: self.a.sent("owned.relay"))
        self.a.down = True
        self.do("await m.put(p + 'b', 'unsigned')")
        self.open()
        self.a.faults.clear()
        self.come_back()
        self.shows({"a": "signed", "b": "unsigned"})
        self.assertEqual([list(value) for value in self.stored().values()], [["/"]] * 2)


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

    def documents(self):
        return {entry["id"]: entry["value"] for entry in self.call("doc.list")["entries"]}

    def test_queued_patches_merge_or_conflict(self):
        for key in "abc":
            self.call("doc.put", id=key, value={"s": 0, "t": 0})
        self.open(before=OLD)
        self.do("await m.loaded()")
        self.a.down = True
        self.open(before=OLD)
        self.do("for (const key of 'abc') await m.patch(key, { s: 1 })")
        self.open()
        self.do("await m.patch('a', { s: 3 })")
        self.call("doc.patch", id="a", patch={"t": 2})
        self.call("doc.patch", id="b", patch={"s": 2})
        self.call("doc.del", id="c")
        self.come_back()
        self.assertEqual(self.documents(), {"a": {"s": 3, "t": 2}, "b": {"s": 2, "t": 0}})
        self.assertEqual(self.do("return m.writes().map(({ key, state }) => [key, state])"), [["b", "conflict"], ["c", "conflict"]])

    def test_an_attempted_patch_is_checked_again(self):
        self.call("doc.put", id="a", value={"s": 0})
        self.open(before=OLD)
        self.do("await m.loaded()")
        self.a.down = True
        self.open(before=OLD)
        self.do("await m.patch('a', { s: 1 })")
        self.call("doc.patch", id="a", patch={"s": 2})
        self.a.faults["doc.patch"], self.a.down = mirror_test.refuse("overloaded"), False
        wait_until(lambda: self.a.sent("doc.patch"))
        self.open()
        self.a.faults.clear()
        self.come_back()
        self.assertEqual((self.documents(), self.do("return m.writes()[0].state")), ({"a": {"s": 2}}, "conflict"))


class PatchesOf07(PatchesOf06):
    RELEASE = "b6e76968"

    def test_a_stored_report_is_still_delivered(self):
        self.call("doc.put", id="a", value={"s": 0})
        self.open(before=OLD, listen=False)
        self.do("await m.loaded()")
        self.a.down = True
        self.open(before=OLD, listen=False)
        self.do("await m.patch('a', { s: 1 })")
        self.call("doc.del", id="a")
        self.come_back()
        self.open()
        self.wait("events.some(({ replaced }) => replaced?.deleted)")


if __name__ == "__main__":
    unittest.main()
