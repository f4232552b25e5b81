"""A request on a machine that has not yet received a logout does not undo it, with Django's and Flask's sessions. Needs PyPI.

Run it when you change `rpc-schema/python/ptwop/cache.py`, the backends.
"""

import subprocess
import unittest

import fixtures
from daemon import PATIENCE_S, REPO
from slow import slow
from web_sites import PACKAGES

# Each script takes an action and a session ID.
DJANGO = """
import sys
from django.conf import settings
settings.configure(SECRET_KEY="shared", CACHES={"default": {
    "BACKEND": "ptwop.django.cache.Cache", "KEY_FUNCTION": lambda key, prefix, version: key[::-1], "OPTIONS": {"timeout_s": 60}}})
from django.contrib.sessions.backends.cache import SessionStore
from django.core.cache import cache
action, session = sys.argv[1], SessionStore(sys.argv[2] or None)
if action == "login":
    session["user"] = "ada"
    session.save(must_create=True)
    print(session.session_key)
elif action == "logout":
    session.flush()
elif action == "clear":
    cache.clear()
elif action == "touch":
    print(session.get("user"))
    assert cache.touch(session.cache_key, 3600)
elif action == "visit":
    print(user := session.get("user"))
    if user:
        session.save()
    else:
        assert not cache.get_many([session.cache_key_prefix + sys.argv[2]]) and not session.exists(sys.argv[2])
"""
FLASK = """
import sys
import flask, flask_caching, flask_session
app = flask.Flask("site")
app.config.update(SECRET_KEY="shared", SESSION_TYPE="cachelib", CACHE_TYPE="ptwop.flask_caching.Cache", CACHE_OPTIONS={"timeout_s": 60})
app.config["SESSION_CACHELIB"] = flask_caching.Cache(app).cache
flask_session.Session(app)

@app.route("/<action>")
def view(action):
    if action == "login":
        flask.session["user"] = "ada"
        return flask.session.sid
    if action == "logout":
        flask.session.clear()
    return str(flask.session.get("user"))

browser = app.test_client()
browser.set_cookie("session", sys.argv[2])
print(browser.get(sys.argv[1]).text)
"""


@slow
class Logout(fixtures.FolderCase):
    """The daemons have no network and exchange files, so their writes are certain to be concurrent."""

    def setUp(self):
        super().setUp()
        self.python = fixtures.python_with(*PACKAGES, "flask-session==0.8.0")
        self.a, self.b = self.daemon("a", None), self.daemon("b", None)
        self.a.call("channel.create", name="cache", type="kv")
        self.a.call("channel.grant", channel="cache", id=fixtures.identity(self.b), role="write")
        self.carry(self.a, self.b, name="cache")

    def carry(self, source, target, **more):
        source.call("channel.export", channel="cache", to=str(self.folder / "carried"))
        target.call("channel.import", **{"from": str(self.folder / "carried")}, **more)
        fixtures.wait_for(target, "cache", source.call("channel.clock", channel="cache")["at"])

    def act(self, script, daemon, action, session=""):
        environment = {"PYTHONPATH": str(REPO / "rpc-schema/python"), "PTWOP_SOCKET": str(daemon.socket_path)}
        command = [self.python, "-B", "-c", script, action, session]
        return subprocess.check_output(command, env=environment, text=True, timeout=PATIENCE_S).strip()

    def check(self, script, refresh, *after_logout):
        session = self.act(script, self.a, "login")
        self.carry(self.a, self.b)
        for action in ("logout", *after_logout):
            self.act(script, self.a, action, session)
        self.assertEqual(self.act(script, self.b, refresh, session), "ada")
        self.carry(self.a, self.b)
        self.carry(self.b, self.a)
        self.assertEqual([self.act(script, daemon, "visit", session) for daemon in (self.a, self.b)], ["None", "None"])
        entries = self.a.entries("kv.list", channel="cache")
        self.assertTrue(all(self.a.call("kv.get", channel="cache", key=entry["key"]).get("expires_ms") for entry in entries))

    def test_django_saves_the_session(self):
        self.check(DJANGO, "visit")

    def test_django_touches_the_session_after_the_cache_was_cleared(self):
        self.check(DJANGO, "touch", "clear")

    def test_flask_refreshes_the_session(self):
        self.check(FLASK, "visit")


if __name__ == "__main__":
    unittest.main()
