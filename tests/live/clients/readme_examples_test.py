"""The first example of each README, and of the cache and Django pages, runs as printed on an empty daemon.

Run it when you change those examples or their install commands.
"""

import os
import re
import subprocess
import sys
import threading
import unittest

import fixtures
import web_sites
from daemon import PATIENCE_S, PTWOPCTL, REPO
from go_program import run_or_skip
from slow import slow


def blocks(page, language):
    text = re.sub("/path/to/(PtwopDB|clone)", str(REPO), (REPO / page).read_text())
    return re.findall(rf"^```{language}\n(.*?)^```", text, re.DOTALL | re.MULTILINE)


class Examples(fixtures.FolderCase):
    def setUp(self):
        super().setUp()
        self.d = self.daemon("d", None)
        self.project = self.folder / "project"
        self.project.mkdir()
        self.environment = os.environ | {
            "PTWOP_SOCKET": str(self.d.socket_path),
            "PYTHONPATH": str(REPO / "rpc-schema/python"),
            "PYTHONUNBUFFERED": "1",
            "PYTHONDONTWRITEBYTECODE": "1",
        }
        self.add_to_path(PTWOPCTL)

    def add_to_path(self, program):
        self.environment["PATH"] = f"{os.path.abspath(os.path.dirname(program))}:{self.environment['PATH']}"

    def shell(self, script, stdin=""):
        done = subprocess.run(["sh", "-ec", script], cwd=self.project, env=self.environment, input=stdin, capture_output=True, text=True)
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)
        return done.stdout

    def check_follower(self, command, lines):
        """Runs an example that ends in following a channel, until it has printed `lines` in any order."""
        with subprocess.Popen(
            command, cwd=self.project, env=self.environment, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True
        ) as program:
            limit = threading.Timer(PATIENCE_S, program.kill)
            limit.start()
            printed = [program.stdout.readline().rstrip("\n") for _ in lines]
            limit.cancel()
            program.kill()
            self.assertCountEqual(printed, lines, "\n".join([*printed, program.stdout.read()]))

    def check_python(self, python):
        command = [python, "-c", blocks("rpc-schema/python/README.md", "python")[0]]
        self.check_follower(command, ["hello", "greeting hello", r"photo b'\xff\xd8'", "port 8080"])
        self.check_follower(command, ["hello"])

    def test_the_top_readme(self):
        """Its example continues with the channel that the page has created before."""
        self.shell(re.search("ptwopctl channel create .*", "".join(blocks("README.md", "console")))[0])
        self.check_follower([sys.executable, "-c", blocks("README.md", "python")[0]], ["greeting hello"])

    def test_python(self):
        self.check_python(sys.executable)

    @slow
    def test_python_as_installed(self):
        """The command installs the last commit."""
        del self.environment["PYTHONPATH"]
        self.shell("/usr/bin/python3 -m venv venv")
        self.add_to_path(self.project / "venv/bin/pip")
        run_or_skip("PyPI is unreachable", ["pip", "download", "setuptools"], cwd=self.project, env=self.environment)
        self.shell(blocks("rpc-schema/python/README.md", "sh")[0])
        self.check_python("python")

    def start_django_project(self, settings):
        self.add_to_path(fixtures.python_with(*web_sites.PACKAGES))
        self.shell("python -m django startproject mysite .")
        with (self.project / "mysite/settings.py").open("a") as file:
            file.write(settings)

    @slow
    def test_django(self):
        page = "rpc-schema/python/django.md"
        self.start_django_project(blocks(page, "python")[0])
        self.shell(blocks(page, "sh")[0])
        self.assertEqual(self.d.call("sql.query", channel="shop", sql="select count(*) from auth_user")["rows"], [[0]])

    @slow
    def test_the_caches(self):
        page = "rpc-schema/python/cache.md"
        django, flask = blocks(page, "python")[:2]
        self.start_django_project(django)
        self.shell(blocks(page, "sh")[0])
        use = "cache.set('k', 'hit'); print(cache.get('k'))"
        self.assertEqual(self.shell("python manage.py shell -v 0", f"from django.core.cache import cache; {use}"), "hit\n")
        self.assertEqual(self.shell("python", f"import flask, flask_caching\napp = flask.Flask('x')\n{flask}{use}"), "hit\n")
        self.assertEqual(len(self.d.entries("kv.list", channel="cache")), 2)

    def check_node(self):
        (self.project / "main.mjs").write_text(blocks("rpc-schema/typescript/README.md", "js")[0])
        for _ in range(2):
            self.check_follower(["node", "main.mjs"], ["hello", "greeting hello"])

    def test_node(self):
        (self.project / "node_modules").mkdir()
        (self.project / "node_modules/ptwop").symlink_to(REPO / "rpc-schema/typescript")
        self.check_node()

    @slow
    def test_node_as_installed_with_a_library_that_is_added_later(self):
        """With --install-links instead of a tarball, the second `npm install` would turn the package into a link."""
        (self.project / "package.json").write_text("{}")
        self.environment |= {"npm_config_audit": "false", "npm_config_update_notifier": "false", "npm_config_prefer_offline": "true"}
        self.shell(blocks("rpc-schema/typescript/README.md", "sh")[0])
        self.check_node()
        run_or_skip("npm is unreachable", ["npm", "install", "--ignore-scripts", "kysely@0.28.21"], cwd=self.project, env=self.environment)
        self.d.call("channel.create", name="shop", type="sql")
        example = next(block for block in blocks("rpc-schema/typescript/README.md", "js") if "ptwop/kysely" in block)
        self.assertEqual(self.shell("node --input-type=module", example), "1\n")

    @slow
    def test_go(self):
        self.add_to_path(run_or_skip("no suitable Go could be found or installed", [REPO / "scripts/kubo", "--go"]).strip())
        self.environment |= {"GOTOOLCHAIN": "local", "GOWORK": "off", "GOPROXY": "off", "CGO_ENABLED": "0"}
        self.shell(blocks("rpc-schema/go/README.md", "sh")[0])
        (self.project / "main.go").write_text(blocks("rpc-schema/go/README.md", "go")[0])
        self.assertEqual(self.shell("go run .", "tea\nmilk\n"), "order 1\norder 2\n")


if __name__ == "__main__":
    unittest.main()
