"""Reads a daemon's health from each place that reports it."""

import contextlib
import http.client
import json

from kubo_nodes import free_port


def with_http():
    """Arguments for a Daemon that serves HTTP."""
    return {"extra": ["--http", f"127.0.0.1:{free_port()}"]}


def get(daemon, target, **headers):
    """The status and the body."""
    return request(daemon, "GET", target, None, headers)


def post(daemon, target, value, **headers):
    """Like `get`, with `value` as a JSON body."""
    return request(daemon, "POST", target, json.dumps(value), {"Content-Type": "application/json", **headers})


def request(daemon, verb, target, body, headers):
    port = int(daemon.extra[daemon.extra.index("--http") + 1].split(":")[1])
    with contextlib.closing(http.client.HTTPConnection("127.0.0.1", port, timeout=30)) as connection:
        connection.request(verb, target, body, headers)
        response = connection.getresponse()
        return response.status, response.read().decode()


def metrics(daemon):
    """Each sample's value, by its name and labels."""
    if not hasattr(daemon, "metrics_token"):
        daemon.metrics_token = daemon.call("token.add", name="metrics", role="read")["token"]
    status, body = get(daemon, "/metrics", Authorization=f"Bearer {daemon.metrics_token}")
    assert status == 200, body
    return {name: int(value) for name, value in (line.rsplit(" ", 1) for line in body.splitlines() if not line.startswith("#"))}


def doctor(daemon, *checks):
    """The problems that doctor finds in these checks."""
    findings = json.loads(daemon.ctl("--json", "doctor").stdout)
    return [one for one in findings if one["verdict"] == "problem" and one["check"] in checks]


def kinds(result):
    """The kinds of the problems in a result of system.health or raft.status."""
    return sorted({problem["kind"] for problem in result["problems"]})


def problems(daemon):
    return kinds(daemon.call("system.health"))
