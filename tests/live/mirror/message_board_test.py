"""The message board of src/manual/start-dapp.md in a real browser, with two gateways and Kubos: authorship, offline use, failover,
moderation and hostile posts. The tutorial and `scripts/demo --board` work as printed.

Run it when you change `src/manual/board`, `rpc-schema/typescript`, gateways.
"""

import contextlib
import json
import os
import re
import signal
import subprocess
import sys
import unittest
import urllib.request

import fixtures
import kubo_nodes
import voters
from browser import PROGRAM, Browser
from console import MANUAL, ConsoleCase, Machine, steps_of
from daemon import PATIENCE_S, REPO, wait_until
from kubo_nodes import free_port

sys.path.insert(0, str(REPO / "scripts"))
import demo_board  # noqa: E402

PAGE = (MANUAL / "start-dapp.md").read_text()
MARKUP = [
    "<script>window.hacked = 1</script>",
    "<img src=x onerror='window.hacked = 1'>",
    "</p></li></ol><svg onload=\"window.hacked = 1\"><a href='javascript:window.hacked = 1'>&lt;b&gt; ${1 + 1}</a>",
    "<style>body { display: none }</style><meta http-equiv=refresh content=0;url=about:blank>",
]
# What a visitor can do in the browser's console, with the page's own key.
CLIENT = """
const { Author, Client, Link } = await import("./ptwop/index.js");
const { channel, gateways } = document.documentElement.dataset;
const me = await Author.load(), db = new Client(gateways.split(" ")[0]);
const relay = (record) => db.call("owned.relay", { channel, record });
const put = async (key, value) => relay(await me.sign(channel, key, value, { time_ms: Date.now() }));
"""


def setUpModule():
    if not PROGRAM:
        raise unittest.SkipTest("needs a browser")


class Visitor(Browser):
    """A browser with its own profile, and so its own author key."""

    def __init__(self, case, name, url):
        super().__init__(case.folder / f"profile-{name}")
        case.stack.callback(self.close)
        self.open(url)
        self.ready()
        self.online()
        self.type("#name", name)
        self.did = self.client("return me.did")

    def until(self, script):
        """Like `wait`, with time for a daemon to start and catch up."""
        try:
            wait_until(lambda: self.run(f"(() => {{ try {{ return {script} }} catch {{ return false }} }})()"), interval_s=0.05)
        except AssertionError:
            raise AssertionError(f"never: {script}\n{self.text()[:2000]}\n{self.seen[-5:]}") from None

    def ready(self):
        self.until("!window.stale && !document.querySelector('#send').disabled")

    def reload(self):
        self.run("window.stale = true")
        self._call("Page.reload")
        self.ready()

    def status(self, expected):
        self.until(f"document.querySelector('#status').textContent === {json.dumps(expected)}")

    def online(self):
        self.until("/^Online via \\S+$/.test(document.querySelector('#status').textContent)")

    def installed(self):
        self.until("navigator.serviceWorker.getRegistration().then((one) => one?.active?.state === 'activated')")

    def network(self, up):
        self._call("Network.enable")
        self._call("Network.clearBrowserCache")
        self._call("Network.emulateNetworkConditions", offline=not up, latency=0, downloadThroughput=-1, uploadThroughput=-1)

    def client(self, script):
        return self.run(f"(async () => {{ {CLIENT} {script} }})()")

    def post(self, text, button="Post"):
        self.type("#text", text)
        self.click(button)
        self.until("!document.querySelector('#text').value && !document.querySelector('#send').disabled")

    def all(self, selector):
        return self.run(f"[...document.querySelectorAll({json.dumps(selector)})].map((one) => one.textContent)")

    def shows(self, *texts, selector="#posts .text"):
        """Waits for exactly these texts, from the top."""
        self.until(
            f"JSON.stringify([...document.querySelectorAll({json.dumps(selector)})].map((one) => one.textContent))"
            f" === JSON.stringify({json.dumps(texts)})"
        )

    def press(self, button, text):
        self.run(
            f"[...document.querySelectorAll('#posts li')].find((one) => one.querySelector('.text').textContent === {json.dumps(text)})"
            f".querySelector('.{button}').click()"
        )

    def editable(self):
        return self.run(
            "[...document.querySelectorAll('#posts li')].filter((one) => one.querySelector('.edit').checkVisibility())"
            ".map((one) => one.querySelector('.text').textContent)"
        )


def stored(daemon):
    """The keys of the posts, by their text."""
    entries = daemon.call("kv.list", channel="board", prefix="~", limit=1000)["entries"]
    return {one["value"]["text"]: one["key"] for one in entries if "/posts/" in one["key"]}


class Board(fixtures.FolderCase):
    """Ada's page names the gateway `a` first, and Bob's names `b` first. `a` is the admin."""

    @classmethod
    def setUpClass(cls):
        stack = contextlib.ExitStack()
        cls.addClassCleanup(stack.close)
        cls.nodes = voters.start_nodes(stack, fixtures.temporary_folder(stack), count=2)

    def setUp(self):
        super().setUp()
        self.hosts = [f"127.0.0.1:{free_port()}" for _ in self.nodes]
        self.a, self.b = (self.daemon(name, node, extra=["--http", host]) for name, node, host in zip("ab", self.nodes, self.hosts))
        address = demo_board.open_board(self.a, self.b)
        gateways = [f"http://{host}" for host in self.hosts]
        demo_board.build_site(self.folder / "site-a", address, gateways)
        demo_board.build_site(self.folder / "site-b", address, gateways[::-1])
        self.adas_host = self.stack.enter_context(contextlib.ExitStack())
        self.ada = Visitor(self, "Ada", self.adas_host.enter_context(demo_board.serve(self.folder / "site-a")))
        self.bob = Visitor(self, "Bob", self.stack.enter_context(demo_board.serve(self.folder / "site-b")))

    def both_show(self, *texts, **more):
        for visitor in (self.ada, self.bob):
            visitor.shows(*texts, **more)

    def test_each_visitor_can_change_only_their_own_posts(self):
        ada, bob = self.ada, self.bob
        ada.post("by Ada")
        bob.shows("by Ada")
        bob.post("by Bob")
        self.both_show("by Bob", "by Ada")
        self.both_show("Bob", "Ada", selector="#posts .name")
        self.assertEqual((ada.editable(), bob.editable()), (["by Ada"], ["by Bob"]))
        self.assertEqual(ada.seen + bob.seen, [])

        key = stored(self.b)["by Ada"]
        self.assertEqual(self.b.call("kv.get", channel="board", key=key)["writer"], ada.did)
        # Bob presses the hidden button, and asks the client. Then he moves a record of his own to Ada's key.
        bob.press("delete", "by Ada")
        bob.until("document.querySelector('#error').textContent")
        for other in (key, f"~{ada.did}/posts/new", "notice"):
            self.assertIn(
                f"~{bob.did}/", bob.client(f"return put({json.dumps(other)}, {{ text: 'forged' }}).catch((error) => error.message)")
            )
        self.assertEqual(
            bob.client(f"""
            const record = await me.sign(channel, {json.dumps(key.replace(ada.did, bob.did))}, {{ text: "forged" }}, {{ time_ms: Date.now() }});
            const moved = atob(record.replaceAll("-", "+").replaceAll("_", "/")).replace(me.did, {json.dumps(ada.did)});
            return relay(btoa(moved).replaceAll("+", "-").replaceAll("/", "_").replaceAll("=", "")).catch((error) => error.kind)
            """),
            "not_author",
        )
        self.assertEqual(set(stored(self.b)), {"by Ada", "by Bob"})

        ada.reload()
        ada.press("edit", "by Ada")
        ada.post("by Ada, corrected", "Save")
        self.both_show("by Bob", "by Ada, corrected")
        self.assertEqual(["edited" in one for one in bob.all("#posts .time")], [False, True])
        bob.press("delete", "by Bob")
        self.both_show("by Ada, corrected")

    def test_a_visitor_goes_offline_and_returns_through_the_other_gateway(self):
        ada, bob = self.ada, self.bob
        ada.post("before")
        bob.shows("before")
        ada.status(f"Online via {self.hosts[0]}")
        ada.installed()
        ada.network(up=False)
        self.adas_host.close()
        self.a.kill()
        ada.post("offline")
        ada.reload()
        ada.shows("offline", "before")
        ada.status("Offline · 1 to send")
        self.assertEqual(ada.all("#posts .time")[0], "not sent yet")
        self.assertEqual(ada.editable(), ["offline", "before"])
        bob.post("meanwhile")
        bob.online()
        bob.shows("meanwhile", "before")

        ada.network(up=True)
        ada.status(f"Online via {self.hosts[1]}")
        self.both_show("meanwhile", "offline", "before")
        self.assertNotIn("not sent yet", ada.all("#posts .time"))
        self.a.start()
        wait_until(lambda: set(stored(self.a)) == {"meanwhile", "offline", "before"})

    def test_a_reload_while_no_gateway_answers(self):
        ada = self.ada
        ada.post("before")
        self.bob.shows("before")
        ada.online()
        self.a.stop()
        self.b.stop()
        ada.reload()
        ada.shows("before")
        ada.press("edit", "before")
        ada.post("after", "Save")
        ada.reload()
        ada.status("Offline · 1 to send")
        self.b.start()
        self.both_show("after")

    def test_an_admin_removes_a_spammer(self):
        ada, bob = self.ada, self.bob
        ada.post("hello")
        bob.post("spam 1")
        bob.post("spam 2")
        self.both_show("spam 2", "spam 1", "hello")
        self.assertEqual(self.b.refusal("kv.del", channel="board", key=stored(self.b)["hello"]).data["kind"], "not_author")
        self.a.call("kv.del", channel="board", key=stored(self.a)["spam 1"])
        self.both_show("spam 2", "hello")
        self.a.call("owned.block", channel="board", author=bob.did)
        self.both_show("hello")
        for text in ("spam 3", "spam 4"):
            bob.post(text)
            bob.online()
        bob.until("/blocked/i.test(document.querySelector('#reason').textContent)")
        for visitor in (ada, bob):
            visitor.reload()
        self.both_show("hello")
        self.a.call("owned.unblock", channel="board", author=bob.did)
        ada.shows("spam 2", "hello")
        bob.shows("spam 2", "hello")
        bob.shows("spam 3", selector="#draft")
        bob.click("Try again")
        for draft in ("Save name", "spam 4"):  # The block hid his name, so each post wrote it again.
            bob.shows(draft, selector="#draft")
            bob.click("Discard")
        bob.until("document.querySelector('#failed').hidden")
        self.both_show("spam 3", "spam 2", "hello")

    def test_markup_stays_text(self):
        ada, bob = self.ada, self.bob
        bob.type("#name", MARKUP[0])
        for text in MARKUP:
            bob.post(text)
        self.a.call("kv.put", channel="board", key="notice", value=MARKUP[1])
        self.both_show(*reversed(MARKUP))
        self.both_show(*[MARKUP[0]] * len(MARKUP), selector="#posts .name")
        self.both_show(MARKUP[1], selector="#notice")
        for visitor in (ada, bob):
            self.assertEqual(visitor.all("#notice *, .text *, .name *, .avatar *"), [])
            self.assertIsNone(visitor.run("window.hacked"))
            self.assertEqual(visitor.seen, [])
        # The policy would also stop a mistake in the page.
        self.assertEqual(ada.run("try { document.body.innerHTML = '<b>' } catch (error) { error.name }"), "TypeError")
        other_origin = bob.run("location.href")
        self.assertEqual(ada.run(f"fetch({other_origin!r}, {{ mode: 'no-cors' }}).then(() => 'sent', () => 'refused')"), "refused")

    def test_values_of_any_shape_do_not_break_the_page(self):
        ada, bob = self.ada, self.bob
        self.a.call("kv.put", channel="board", key="notice", value={"toString": 1})
        self.b.call("gateway.open", channel="board", write=True, author_rate=1000, client_rate=1000)
        bob.client("""
            const junk = [null, 7, 2n ** 62n, "text", [], new Uint8Array(3), new Link(channel.slice(7)), {}, { text: null }, { text: " " },
                          { text: { toString: 1, slice: 1 } }, { text: ["a"] }, JSON.parse('{"__proto__": {"text": "inherited"}}')];
            for (const [i, value] of junk.entries()) await put(`${me.prefix}posts/${Date.now()}-${i}`, value);
            for (const rest of ["", "__proto__", "posts", "x/posts/1"]) await put(me.prefix + rest, { text: "not a post" });
            for (const id of ['"><b>', "zzz", "9".repeat(30), ...Array(25).keys()]) await put(`${me.prefix}posts/9999999999999-${id}`, { text: "on top" });
            await put(`${me.prefix}posts/${Date.now()}-0name`, { text: "odd name", name: { trim: 1, toString: 1 } });
            await put(`${me.prefix}posts/${Date.now()}-1wide`, { text: "W".repeat(2000) });
            await put(`${me.prefix}posts/${Date.now()}-2tall`, { text: "a\\n".repeat(1000) });""")
        ada.post("newest")
        expected = ["newest", "a\n" * 500, "W" * 1000, "odd name"]
        ada.shows(*expected)
        ada.reload()
        ada.shows(*expected)
        self.assertEqual(ada.all("#posts .name"), ["Ada", *["Anonymous"] * 3])
        self.assertEqual(ada.all("#error, #notice") + ada.seen, ["", ""])
        ada.size(360, 740)
        self.assertLessEqual(ada.run("document.documentElement.scrollWidth"), 360)
        self.assertLess(ada.run("Math.max(...[...document.querySelectorAll('#posts li')].map((one) => one.offsetHeight))"), 740)

    def test_older_posts_are_shown_on_request(self):
        prefix = f"~{fixtures.identity(self.a)}/posts/"
        self.a.pipeline([("kv.put", {"channel": "board", "key": f"{prefix}{n:013}-x", "value": {"text": str(n)}}) for n in range(1, 51)])
        # Ada has followed the posts as they came. A new visitor loads one page at a time.
        for visitor in (self.ada, Visitor(self, "Cyd", self.ada.run("location.href"))):
            for oldest in (30, 10):
                visitor.shows(*map(str, range(50, oldest, -1)))
                visitor.click("Show older posts")
            visitor.shows(*map(str, range(50, 0, -1)))
            self.assertNotIn("Show older posts", visitor.text())

    def test_likes_are_counted(self):
        self.ada.post("one")
        self.ada.post("two")
        self.both_show("two", "one")
        for visitor in (self.ada, self.bob):
            visitor.press("like", "one")
        self.both_show("Like 0", "Like 2", selector="#posts .like")
        self.bob.reload()
        self.bob.shows("Like 2", selector="[aria-pressed=true]")
        self.bob.press("like", "one")
        self.bob.shows("Like 0", "Like 1", selector="#posts .like")


class Demo(fixtures.FolderCase):
    def test_one_command_starts_the_board(self):
        """Runs what scripts/demo runs once it has built the programs."""
        option = re.search(r"^\./scripts/demo (\S+)$", PAGE, re.MULTILINE)[1]
        self.assertEqual(subprocess.run([REPO / "scripts/demo", "--help"], capture_output=True, text=True).stdout.count(option), 1)
        output = self.folder / "output"
        with open(output, "wb") as stream:
            demo = subprocess.Popen(
                [sys.executable, REPO / "scripts/demo.py", option],
                cwd=REPO,
                stdout=stream,
                stderr=stream,
                env=os.environ | {"PTWOP_IPFS": fixtures.needs_kubo(), "TMPDIR": str(self.folder)},
            )
        self.stack.callback(demo.wait)
        self.stack.callback(demo.terminate)
        wait_until(lambda: "Ctrl-C" in output.read_text() or demo.poll() is not None)
        printed = output.read_text()
        self.assertIsNone(demo.poll(), printed)
        ada, bob = (Visitor(self, name, url) for name, url in zip(("Ada", "Bob"), re.findall(r"^  (http://\S+)", printed, re.MULTILINE)))

        def type_in(label, **words):
            command = re.search(rf"^  {label}: +(.*)", printed, re.MULTILINE)[1]
            for placeholder, word in words.items():
                command = command.replace(placeholder, word)
            return subprocess.run(command, shell=True, cwd=REPO, check=True, capture_output=True, text=True).stdout

        bob.post("one")
        bob.post("two")
        ada.shows("two", "one")
        key = ada.run("document.querySelector('#posts .author').title")
        self.assertIn(key, type_in("list the posts"))
        type_in("remove a post", KEY=key)
        ada.shows("one")
        type_in("block an author", DID=bob.did)
        bob.shows()
        type_in("stop gateway A")
        ada.post("through B")
        bob.shows("through B")
        demo.send_signal(signal.SIGINT)
        self.assertEqual(demo.wait(PATIENCE_S), 0)
        self.assertEqual(list(self.folder.glob("ptwop-demo-*")), [])


class Tutorial(ConsoleCase):
    """Only the ports are replaced, and the example's public gateways by the local ones."""

    @classmethod
    def setUpClass(cls):
        stack = contextlib.ExitStack()
        cls.addClassCleanup(stack.close)
        cls.ports = {port: str(free_port()) for port in ("8421", "8422", "8000", "8080")}
        cls.nodes = voters.start_nodes(stack, fixtures.temporary_folder(stack), count=2)
        cls.nodes[0].config("Addresses.Gateway", [f"/ip4/127.0.0.1/tcp/{cls.ports['8080']}"])
        cls.nodes[0].restart()
        kubo_nodes.connect(*cls.nodes)

    def test_as_printed(self):
        page = PAGE.replace("https://one.example.org", "http://127.0.0.1:8421").replace("https://two.example.org", "http://127.0.0.1:8422")
        page = re.sub(rf"\b({'|'.join(self.ports)})\b", lambda port: self.ports[port[0]], page)
        sections = {section.partition("\n")[0]: section for section in page.split("\n## ")}
        for name in ("src", "rpc-schema"):
            (self.folder / name).symlink_to(REPO / name)
        machines = {name: Machine(self, name, node) for name, node in zip(("one", "two"), self.nodes)}

        def follow(heading):
            """Runs a section's commands, and returns the URL that it tells the reader to open, if any."""
            section = sections.pop(heading)
            for step in steps_of(section):
                self.take(step, machines[step.machine])
            return self.filled("".join(re.findall(r"`(http://\S+/)`", section)))

        def answers(url):
            with contextlib.suppress(OSError), urllib.request.build_opener(urllib.request.ProxyHandler({})).open(url):
                return True

        follow("Open a channel to the web")
        url = follow("Serve the page")
        wait_until(lambda: answers(url))
        ada, spammer = Visitor(self, "Ada", url), Visitor(self, "Spammer", url)
        ada.post("hello")
        spammer.post("More spam")
        spammer.post(re.search(r'Post "(.*?)"', page)[1])
        ada.shows("Buy cheap pills", "More spam", "hello")
        follow("Moderate")
        ada.shows("hello")
        ada.shows("Be kind.", selector="#notice")
        follow("Add a second gateway")
        bob = Visitor(self, "Bob", follow("Put it online"))
        bob.post("from IPFS")
        ada.shows("from IPFS", "hello")
        bob.installed()
        self.nodes[0].kill()
        bob.reload()
        bob.shows("from IPFS", "hello")
        self.assertEqual([heading for heading, section in sections.items() if steps_of(section)], [])

    def test_the_quoted_code_is_the_board_s(self):
        for code in re.findall(r"^```js\n(.*?)^```", PAGE, re.DOTALL | re.MULTILINE):
            self.assertIn(code, (MANUAL / "board/board.js").read_text())


if __name__ == "__main__":
    unittest.main()
