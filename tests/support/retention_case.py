"""Daemons whose shared clock can be moved forward, and secrets that can be found in raw blocks."""

import base64
import json
import os
import shutil

from daemon import BUILD, RpcError, wait_until
from fixtures import FolderCase

DAY_MS = 86_400_000
FORGOTTEN = 107


class Secret:
    """Random bytes. They do not compress, so the blocks of a public channel hold them verbatim."""

    def __init__(self, size=3000):
        self.bytes = os.urandom(size)
        self.value = {"/": {"bytes": base64.b64encode(self.bytes).decode().rstrip("=")}}

    def is_in(self, data):
        return self.bytes[1000:1032] in data


class RetentionCase(FolderCase):
    def setUp(self):
        super().setUp()
        self.machines = []

    def machine(self, name, kubo=None):
        daemon = self.daemon(
            name,
            kubo,
            extra=["--trust-clock-after", "0"],
            environment={"LD_PRELOAD": str(BUILD / "tests/live/libwrong_clock.so"), "PTWOP_WRONG_CLOCK": str(self.folder / "clock")},
        )
        self.machines.append(daemon)
        return daemon

    def restart_on_day(self, day):
        """Without the restart, an idle daemon would take up to a minute to notice the new time."""
        for daemon in self.machines:
            daemon.stop()
        (self.folder / "clock").write_text(str(day * DAY_MS // 1000))
        for daemon in self.machines:
            daemon.start()

    def export(self, daemon, channel):
        path = self.folder / "export.car"
        daemon.call("channel.export", channel=channel, to=str(path))
        return path

    def carry(self, channel, source, target):
        return target.call("channel.import", **{"from": str(self.export(source, channel))}, name=channel)

    def holds(self, daemon, channel, secret):
        return secret.is_in(self.export(daemon, channel).read_bytes())

    def wait_erased(self, daemon, channel, *secrets):
        def erased():
            data = self.export(daemon, channel).read_bytes()
            return not any(secret.is_in(data) for secret in secrets)

        wait_until(erased, interval_s=0.1)

    def stays(self, daemon, channel):
        return {one["why"] for one in daemon.call("channel.info", channel=channel)["space"].get("stays", [])}

    def values(self, daemon, channel):
        return {one["key"]: one["value"] for one in daemon.call("kv.list", channel=channel)["entries"]}

    def findings(self, daemon, verdict):
        """The text of doctor's findings about channels."""
        return "\n".join(
            one["text"]
            for one in json.loads(daemon.ctl("--json", "doctor").stdout)
            if (one["check"], one["verdict"]) == ("channel", verdict)
        )

    def assert_forgotten(self, daemon, method, **params):
        with self.assertRaises(RpcError) as caught:
            daemon.call(method, **params)
        self.assertEqual(caught.exception.code, FORGOTTEN)

    def snapshot(self, daemon):
        """Copies the data folder. Returns a function that restarts the daemon from that copy."""
        image = daemon.folder / "image"
        daemon.stop()
        daemon.disk_snapshot(image)
        daemon.start()

        def roll_back():
            daemon.stop()
            shutil.rmtree(daemon.data)
            image.rename(daemon.data)
            daemon.start()

        return roll_back
