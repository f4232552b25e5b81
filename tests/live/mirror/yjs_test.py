"""The recipe of rpc-schema/typescript/yjs.md as printed, with the real Yjs, on real daemons and Kubos. Needs the npm registry.

Run it when you change `engine/channel/change_feed`.
"""

import contextlib
import json
import re
import shutil
import subprocess
import unittest

import fixtures
from console import ConsoleCase, Machine, steps_of
from daemon import PATIENCE_S, REPO, wait_until

PAGE = (REPO / "rpc-schema/typescript/yjs.md").read_text()
YJS = "yjs@13.6.33"
# Opens the document, then evaluates each line of its input and prints the outcome.
EDITOR = """
import { createInterface } from "node:readline";
import { Client } from "ptwop";
import * as Y from "yjs";
import { open, squash } from "./yjs-log.mjs";

const db = new Client(process.argv[2], { timeoutMs: Number(process.argv[3]) }), errors = [];
const { doc, close } = await open(db, "draft", (error) => errors.push(error.message));
const text = doc.getText();
for await (const line of createInterface({ input: process.stdin }))
  console.log(JSON.stringify(await (async () => eval(line))().then((value) => ({ value }), (error) => ({ error: error.kind ?? error.stack }))));
"""


class Editor:
    """A program that keeps the document open."""

    def __init__(self, case, daemon, timeout_s=PATIENCE_S):
        self.process = case.stack.enter_context(
            subprocess.Popen(
                ["node", "editor.mjs", daemon.socket_path, str(timeout_s * 1000)],
                cwd=case.folder,
                text=True,
                stdin=subprocess.PIPE,
                stdout=subprocess.PIPE,
            )
        )
        case.stack.callback(self.process.kill)
        self.text()

    def outcome(self, script):
        print(script, file=self.process.stdin, flush=True)
        return json.loads(self.process.stdout.readline())

    def run(self, script):
        outcome = self.outcome(script)
        assert "error" not in outcome, outcome
        return outcome.get("value")

    def text(self):
        return self.run("text.toString()")

    def shows(self, expected):
        with contextlib.suppress(AssertionError):
            wait_until(lambda: self.text() == expected, interval_s=0.05)
        assert self.text() == expected, (self.text()[:200], expected[:200], self.run("errors"))

    def squash(self):
        self.run("squash(db, 'draft')")


def entries(daemon):
    return daemon.call("log.list", channel="draft", limit=1000)["entries"]


@unittest.skipUnless(shutil.which("npm"), "needs npm")
class Recipe(ConsoleCase):
    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        stack = contextlib.ExitStack()
        cls.addClassCleanup(stack.close)
        cls.project = fixtures.temporary_folder(stack)
        install = re.search(r"^npm install .*", PAGE, re.MULTILINE)[0].replace("yjs", YJS).replace("/path/to/PtwopDB", str(REPO))
        subprocess.run(
            [*install.split(), "--prefix", cls.project, "--no-audit", "--no-fund", "--ignore-scripts", "--silent"], check=True, timeout=300
        )

    def setUp(self):
        super().setUp()
        (self.folder / "node_modules").symlink_to(self.project / "node_modules")
        (self.folder / "editor.mjs").write_text(EDITOR)
        for source, name in re.findall(r"^```js\n(// (\S+)\n.*?)^```", PAGE, re.DOTALL | re.MULTILINE):
            (self.folder / name).write_text(source)

    def pair(self):
        """Two daemons that share the channel, and an editor on each that shows the same first sentence."""
        self.a, self.b = self.daemon("a", self.nodes[0]), self.daemon("b", self.nodes[1])
        self.address = fixtures.share("draft", "log", self.a, self.b)
        ada, bob = Editor(self, self.a), Editor(self, self.b)
        ada.run("text.insert(0, 'The cat sat.')")
        bob.shows("The cat sat.")
        return ada, bob

    def alone(self, **options):
        self.a = self.daemon("a", None)
        self.a.call("channel.create", name="draft", type="log")
        return Editor(self, self.a, **options)

    def save(self, editor, daemon, edit):
        """Makes an edit and waits for its entry. Nobody else may write meanwhile."""
        before = len(entries(daemon))
        editor.run(edit)
        wait_until(lambda: len(entries(daemon)) > before)

    def late_joiner(self):
        late = self.daemon("late", self.nodes[2])
        late.call("channel.join", address=self.address, name="draft")
        self.a.call("channel.grant", channel="draft", id=fixtures.identity(late), role="read")
        wait_until(lambda: late.ctl("log", "list", "draft").returncode == 0, interval_s=0.1)
        return Editor(self, late)

    def test_the_commands(self):
        machines = {name: Machine(self, name, node) for name, node in zip(("one", "two"), self.nodes)}
        for step in steps_of(PAGE):
            self.take(step, machines[step.machine])

    def test_concurrent_typing_converges_while_both_squash(self):
        ada, bob = self.pair()
        for turn in range(100):
            for editor, letter in ((ada, "a"), (bob, "b")):
                editor.run(f"text.insert({turn * 7} % text.length, '{letter.upper()}'); new Promise((done) => setTimeout(done, 10))")
                if turn % 30 == 29:
                    editor.run("void squash(db, 'draft')")
        wait_until(lambda: len(ada.text()) == 212)
        merged = ada.text()
        self.assertEqual((merged.count("A"), merged.count("B"), re.sub("[AB]", "", merged)), (100, 100, "The cat sat."))
        bob.shows(merged)
        self.late_joiner().shows(merged)
        self.assertEqual(ada.run("errors") + bob.run("errors"), [])

    def test_offline_edits_survive_a_squash_and_the_shortest_retention(self):
        ada, bob = self.pair()
        self.a.call("channel.set", channel="draft", history_ms=0, tombstone_ms=0)
        self.b.stop()
        self.b.kubo = None
        self.b.start()
        self.save(bob, self.b, "text.insert(11, ' down'); text.insert(4, 'black ')")
        bob.squash()
        self.save(ada, self.a, "text.delete(0, 3); text.insert(0, 'A')")
        ada.squash()
        self.assertTrue(self.a.call("channel.purge", channel="draft")["done"])
        self.assertEqual((ada.text(), bob.text()), ("A cat sat.", "The black cat sat down."))
        self.assertEqual((len(entries(self.a)), len(entries(self.b))), (1, 1))
        self.b.kubo = self.nodes[1]
        self.b.restart()
        for editor in (ada, bob, self.late_joiner()):
            editor.shows("A black cat sat down.")

    def test_an_open_editor_can_rescue_what_a_revocation_took_back(self):
        self.a, b, c = (self.daemon(name, node) for name, node in zip("abc", self.nodes))
        fixtures.share("draft", "log", self.a, b, c, public=True)
        self.a.stop()
        bob, cleo = Editor(self, b), Editor(self, c)
        bob.run("text.insert(0, 'one')")
        cleo.shows("one")
        self.save(cleo, c, "text.insert(3, ' two')")
        self.a.kubo = None
        self.a.start().call("channel.revoke", channel="draft", id=fixtures.identity(b))
        self.a.kubo = self.nodes[0]
        self.a.restart()
        wait_until(lambda: len(entries(self.a)) == 1)
        ada = Editor(self, self.a)
        self.assertEqual(ada.text(), "")
        cleo.run("db.log.add('draft', Y.encodeStateAsUpdate(doc))")
        ada.shows("one two")

    def test_a_snapshot_keeps_an_edit_whose_predecessor_is_still_missing(self):
        ada = self.alone()
        ada.run(
            "globalThis.updates = []; const other = new Y.Doc(); other.on('update', (update) => updates.push(update));"
            "for (const word of ['three', 'two ', 'one ']) other.getText().insert(0, word)"
        )
        ada.run("db.log.add('draft', updates[1]).then(() => db.log.add('draft', updates[2]))")
        ada.squash()
        self.assertEqual(len(entries(self.a)), 1)
        ada.run("db.log.add('draft', updates[0])")
        self.assertEqual(Editor(self, self.a).text(), "one two three")

    def test_edits_wait_while_the_daemon_is_down(self):
        ada = self.alone(timeout_s=2)
        self.save(ada, self.a, "text.insert(0, 'one')")
        self.a.stop()
        ada.run("text.insert(3, ' two')")
        wait_until(lambda: ada.run("errors.length"))
        self.a.start()
        ada.run("text.insert(7, ' three'); close()")
        self.assertEqual(Editor(self, self.a).text(), "one two three")

    def test_other_entries_are_skipped_and_kept(self):
        ada = self.alone()
        others = ["text", {"/": {"bytes": "////"}}, None]
        for value in others:
            self.a.call("log.add", channel="draft", value=value)
        self.save(ada, self.a, "text.insert(0, 'one')")
        self.save(ada, self.a, "text.insert(3, ' two')")
        ada.squash()
        self.assertEqual([entry["value"] for entry in entries(self.a)][:-1], others)
        self.assertEqual(Editor(self, self.a).text(), "one two")

    def test_a_snapshot_that_is_too_large_deletes_nothing(self):
        ada = self.alone()
        for _ in range(2):
            self.save(ada, self.a, "text.insert(0, 'x'.repeat(500_000))")
        self.assertEqual(ada.outcome("squash(db, 'draft')"), {"error": "too_large"})
        self.assertEqual(Editor(self, self.a).run("text.length"), 1_000_000)

    def test_keep_ms_loses_text(self):
        ada = self.alone()
        self.save(ada, self.a, "text.insert(0, 'one')")
        self.a.call("channel.set", channel="draft", keep_ms=1)
        wait_until(lambda: not entries(self.a))
        self.assertEqual(Editor(self, self.a).text(), "")


if __name__ == "__main__":
    unittest.main()
