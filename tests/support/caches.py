"""A short walk through the Python cache and the Keyv store."""

import json
import subprocess
import sys
import unittest

from daemon import PATIENCE_S, REPO, Daemon

sys.path.insert(0, str(REPO / "rpc-schema" / "python"))
from ptwop.cache import Store

KEYV = """
const { Client } = await import(`${process.argv[1]}/index.js`);
const { KeyvPtwop } = await import(`${process.argv[1]}/adapters/keyv.js`);
const client = new Client(process.argv[2]), store = new KeyvPtwop(client, process.argv[3]);
const missed = [await store.get("k") ?? null, await store.delete("k")];
await store.clear();
await store.set("k", 1);
console.log(JSON.stringify([...missed, await store.get("k")]));
await client.close();
"""


def node_command(script: str, daemon: Daemon, channel: str) -> list[str]:
    """The script gets the URL of the client's folder, the daemon's socket and the channel."""
    return [
        "node",
        "--input-type=module",
        "--eval",
        script,
        (REPO / "rpc-schema" / "typescript").as_uri(),
        str(daemon.socket_path),
        channel,
    ]


def check_caches(case: unittest.TestCase, daemon: Daemon, channel: str) -> None:
    store = Store(channel, "site", ["secret"], socket=str(daemon.socket_path))
    case.assertEqual((store.get("k"), store.delete("k"), store.add("k", b"v", None), store.get("k")), (None, False, True, b"v"))
    case.assertEqual(json.loads(subprocess.check_output(node_command(KEYV, daemon, channel), timeout=PATIENCE_S)), [None, False, 1])
