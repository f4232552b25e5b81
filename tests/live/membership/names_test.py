"""Local names of members, in the daemon and in ptwopctl.

Run it when you change `src/rpc/methods`, `src/ctl`.
"""

import json
import subprocess

from daemon import PTWOPCTL, PTWOPD, Daemon
from fixtures import FolderCase, identity
from terminal import on_terminal

SOMEBODY = "did:key:z6MkhaXgBZDvotDkL5257faiztiGiC2QtKLGpbnnEGta2doK"


class Names(FolderCase):
    def setUp(self):
        super().setUp()
        self.daemon = self.stack.enter_context(Daemon(self.folder / "d"))
        self.me = identity(self.daemon)

    def names(self, daemon=None):
        return {entry["name"]: entry["did"] for entry in (daemon or self.daemon).call("member.names")["names"]}

    def screen(self, *arguments):
        code, screen = on_terminal([PTWOPCTL, "--socket", self.daemon.socket_path, *arguments], [])
        self.assertEqual(code, 0, screen)
        return screen

    def test_an_identity_has_one_name_that_no_other_has(self):
        self.daemon.call("member.name", did=SOMEBODY, name="old")
        self.daemon.call("member.name", did=SOMEBODY, name="Zoë's laptop")
        self.daemon.call("member.name", did=self.me, name="old")
        with self.daemon.connect(validate=False) as connection:
            for kind, did, name in (
                ("exists", SOMEBODY, "old"),
                ("invalid_params", SOMEBODY, self.me),
                ("invalid_params", SOMEBODY, ""),
                ("invalid_params", SOMEBODY, "\x1b[2J"),
                ("invalid_params", "did:key:z6Mk", "short"),
            ):
                self.assertEqual(connection.refusal("member.name", did=did, name=name).data["kind"], kind)
        self.assertEqual(self.names(), {"Zoë's laptop": SOMEBODY, "old": self.me})
        self.daemon.call("member.name", did=SOMEBODY)
        self.assertEqual(self.names(), {"old": self.me})

    def test_names_survive_a_restart_and_a_restore(self):
        self.daemon.call("member.name", did=SOMEBODY, name="laptop")
        self.daemon.restart()
        self.daemon.call("system.backup", to=str(self.folder / "backup"))
        restored = Daemon(self.folder / "restored")
        subprocess.run([PTWOPD, "--restore", self.folder / "backup", "--data", restored.data], check=True, capture_output=True)
        with restored:
            self.assertEqual(self.names(restored), {"laptop": SOMEBODY})

    def test_the_number_of_names_is_limited(self):
        self.daemon.stop()
        full = [{"name": str(number), "did": f"did:key:z6Mk{number + 1}".replace("0", "a")} for number in range(10_000)]
        (self.daemon.data / "member-names").write_text(json.dumps(full))
        self.daemon.start()
        self.assertEqual(self.daemon.refusal("member.name", did=SOMEBODY, name="one more").data["kind"], "too_large")

    def test_ptwopctl_shows_and_accepts_names(self):
        self.daemon.call("channel.create", name="notes", type="doc")
        self.daemon.call("doc.put", channel="notes", id=SOMEBODY, value={"owner": SOMEBODY})
        self.assertEqual(self.screen("member", "name", SOMEBODY, "laptop"), "")
        self.screen("member", "name", self.me, "server")
        self.screen("channel", "grant", "notes", "laptop", "read")
        self.assertIn(f"laptop ({SOMEBODY})", self.screen("channel", "members", "notes"))
        for_scripts = json.loads(self.daemon.ctl("channel", "members", "notes").stdout)
        self.assertEqual({member["id"] for member in for_scripts["members"]}, {self.me, SOMEBODY})
        stored = self.screen("doc", "list", "notes") + self.screen("doc", "history", "notes", SOMEBODY)
        self.assertIn("  server  ", stored)  # The table is too wide for the whole identity.
        self.assertIn(f"server ({self.me})", self.screen("doc", "get", "notes", SOMEBODY))
        self.assertNotIn("laptop", stored)
        self.assertNotEqual(self.daemon.ctl("channel", "revoke", "notes", "nobody").returncode, 0)
        self.screen("channel", "revoke", "notes", "laptop")
        self.assertNotIn(SOMEBODY, self.screen("channel", "members", "notes"))
