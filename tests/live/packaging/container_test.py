"""`scripts/Containerfile` builds, and its image runs the manual's commands: as a whole device, and beside a separate Kubo.

No image is pulled. A minimal Debian 12 takes the place of Debian's images, the archive's Kubo that of Kubo's image, and a script that
copies the archive that of `scripts/package`. Buildah runs the commands, in a chroot, instead of Podman.

Run it when you change `scripts/Containerfile` or its commands in `src/manual/archive.md`.
"""

import contextlib
import json
import os
import re
import shlex
import shutil
import subprocess
import unittest

import archives
import debian_root
import fixtures
from daemon import REPO

TIME_LIMIT_S = 3600  # It compiles the programs. The first run also builds Kubo, and makes a root.
RELEASED_IDS = (100, 101)  # of the user and the group ptwop in the image of 0.6.0


class Image:
    command = None  # buildah, with a store of its own
    configuration = None


def buildah(*arguments):
    done = subprocess.run([*Image.command, *arguments], stdin=subprocess.DEVNULL, capture_output=True, text=True)
    assert done.returncode == 0, done.stdout[-2000:] + done.stderr[-2000:]
    return done.stdout.strip()


def setUpModule():
    if not shutil.which("buildah"):
        raise unittest.SkipTest("buildah is not installed (scripts/packages.txt)")
    debian = debian_root.cached("bookworm", archives.BareSystem.PACKAGES)
    stack = contextlib.ExitStack()
    unittest.addModuleCleanup(stack.close)
    folder = fixtures.temporary_folder(stack)
    Image.command = ["unshare", "--mount", "buildah", f"--root={folder}/store", f"--runroot={folder}/run", "--storage-driver=vfs"]
    containerfile = REPO / "scripts/Containerfile"
    base = buildah("from", "scratch")
    buildah("add", base, debian, "/")
    buildah("config", "--env", "PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin", base)
    buildah("commit", "--rm", base, "base")
    buildah("tag", "base", *re.findall(r"^FROM (\S+)", containerfile.read_text(), re.MULTILINE))

    script = folder / "checkout/scripts/package"
    script.parent.mkdir(parents=True)
    script.write_text('#!/bin/sh\n[ "$*" = archive ] && install -D -t build/packages *.tar.gz\n')
    script.chmod(0o755)
    shutil.copy(archives.build(), folder / "checkout")
    (folder / "apt.conf").write_text(debian_root.apt_options())
    apt = f"--volume={folder}/apt.conf:/etc/apt/apt.conf.d/99host:ro"
    buildah("build", "--pull-never", "--isolation=chroot", apt, "--tag=ptwopdb", f"--file={containerfile}", folder / "checkout")
    Image.configuration = json.loads(buildah("inspect", "--type=image", "ptwopdb"))["OCIv1"]["config"]


class Container(archives.Machine):
    """Its volume exists already, and belongs to the user of an earlier image."""

    ptwopctl = "ptwopctl"

    def __init__(self, case, name):
        super().__init__(case, name)
        self.volume = case.folder / name
        self.volume.mkdir(mode=0o700)
        os.chown(self.volume, *RELEASED_IDS)
        self.name = buildah("from", "--pull-never", "ptwopdb")
        case.stack.callback(buildah, "rm", self.name)

    def shell(self, line):
        options = ["--isolation=chroot", "--terminal=false", f"--volume={self.volume}:/var/lib/ptwop"]
        # The process namespace ends whatever the command leaves running.
        return ["unshare", "--pid", "--fork", "--kill-child", "--mount-proc", *Image.command, "run", *options, self.name, "sh", "-c", line]

    def interrupt(self, process=None):
        process = process or self.process
        process.kill()
        return process.wait()


class Containers(archives.Case):
    def test_the_user_and_the_default_command_are_the_released_ones(self):
        self.assertEqual((Image.configuration["Cmd"], Image.configuration.get("Entrypoint")), (["ptwopd"], None))
        self.assertEqual(list(Image.configuration["Volumes"]), ["/var/lib/ptwop"])
        container = Container(self, "one")
        self.assertEqual(container.output("id -un && id -u && id -g").split(), ["ptwop", *map(str, RELEASED_IDS)])
        container.start("exec ptwopd", ready="")
        container.output("ptwopctl --wait channel create notes kv && test -e /usr/share/doc/ptwopdb/manual/README.md")
        self.assertEqual({(file.stat().st_uid, file.stat().st_gid) for file in container.volume.iterdir()}, {RELEASED_IDS})
        self.assertFalse((container.volume / "kubo").exists())

    def test_two_containers_as_devices_share_a_write(self):
        command = re.search(r" ptwopdb (.+)", archives.commands_under("One container as a device"))[1]
        one, two = Container(self, "one"), Container(self, "two")
        for container in (one, two):
            container.start(f"exec {command}")
            container.kubo()
        one.output("ptwopctl channel create demo kv")
        invitation = json.loads(one.output("ptwopctl channel invite demo write"))["invitation"]
        two.output(f"ptwopctl channel join {invitation} --sync && ptwopctl --sync kv put demo greeting hello")
        self.assertEqual(one.output("ptwopctl --raw kv get demo greeting"), "hello")
        self.assertEqual(json.loads((one.volume / "kubo/config").read_text())["Identity"]["PeerID"], one.kubo()["peer_id"])

    def test_a_separate_kubo_has_pubsub_and_streams(self):
        *configure, daemon = re.findall(r"ipfs/kubo (.*)", archives.commands_under("With a separate Kubo"))
        self.assertIn("--migrate=true", daemon.split())
        container = Container(self, "one")
        # Kubo's image creates a default repository, and then runs ipfs with the arguments.
        kubo = " && ".join(["export IPFS_PATH=/tmp/ipfs", *(f"ipfs {arguments}" for arguments in ("init", *configure, daemon))])
        container.start(kubo, ready="Daemon is ready")
        container.start(f"exec {shlex.join(Image.configuration['Cmd'])}", ready="")
        found = container.kubo()
        self.assertEqual((found["pubsub"], found["streams"]), (True, True))


if __name__ == "__main__":
    unittest.main()
