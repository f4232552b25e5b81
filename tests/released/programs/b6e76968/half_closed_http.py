"""Sends a failed request again under its idempotency key, and half-closes each connection as `nc -N` does."""

import json
import os
import socket

import ptwop

db = ptwop.Client()
db.channel.create("shop", "sql")
token = db.token.add("till", "write")["token"]
port = int(os.environ["HTTP_PORT"])


def insert(table, version):
    params = {"channel": "shop", "request": table, "statements": [{"sql": f"insert into {table} values (1)"}]}
    body = json.dumps({"jsonrpc": "2.0", "id": 1, "method": "sql.exec", "params": params})
    head = f"POST /rpc HTTP/{version}\r\nHost: 127.0.0.1:{port}\r\nAuthorization: Bearer {token}\r\nContent-Type: application/json\r\n"
    with socket.create_connection(("127.0.0.1", port)) as connection:
        connection.sendall(f"{head}Content-Length: {len(body)}\r\n\r\n{body}".encode())
        connection.shutdown(socket.SHUT_WR)
        response = connection.makefile("rb").read().decode()
    head, _, body = response.replace("HTTP/1.1 100 Continue\r\n\r\n", "").partition("\r\n\r\n")
    assert head.startswith("HTTP/1.1 200 "), response
    return json.loads(body)


for table, version, failures in (("a", "1.1", 3), ("b", "1.0", 1)):
    for _ in range(failures):
        response = insert(table, version)
        assert "no such table" in response["error"]["message"], response
    db.sql.exec("shop", [{"sql": f"create table {table}(n)"}])
    for _ in range(2):
        response = insert(table, version)
        assert "result" in response, response
    assert db.sql.query("shop", f"select count(*) from {table}")["rows"] == [[1]]
