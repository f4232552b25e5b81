"""Speaks JSON-RPC on the socket, without a client library."""

import json
import os
import socket

connection = socket.socket(socket.AF_UNIX)
connection.connect(os.environ["PTWOP_SOCKET"])
responses = connection.makefile()


def call(method, params):
    connection.sendall(json.dumps({"jsonrpc": "2.0", "id": 1, "method": method, "params": params}).encode() + b"\n")
    return json.loads(responses.readline())


call("channel.create", {"name": "notes", "type": "kv"})
at = call("kv.put", ["notes", "a", {"n": 1}])["result"]["at"]
assert "result" in call("channel.wait", {"channel": "notes", "at": at})
assert call("kv.get", ["notes", "a"])["result"]["value"] == {"n": 1}
assert [entry["key"] for entry in call("kv.list", ["notes"])["result"]["entries"]] == ["a"]
assert call("kv.get", ["notes", "b"])["error"]["data"]["kind"] == "not_found"
