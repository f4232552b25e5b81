#!/usr/bin/python3
"""The includes in src/ follow the table of modules in src/README.md."""

import pathlib
import re
import unittest

SRC = pathlib.Path(__file__).resolve().parents[2] / "src"
INCLUDE = re.compile(r'^\s*#\s*include\s+["<]([^">]+)[">]', re.MULTILINE)
ROW = re.compile(r"^\| `([\w/]+)/` \| (\w+|–) \|.*\| ([^|]+) \|$", re.MULTILINE)
LAYERED = "engine|sql/tables"  # The modules whose subfolders have a table of their own.
INNER = re.compile(rf"^\| `({LAYERED})/(\w+)/` \|.*\| ([^|]+) \|$", re.MULTILINE)

# Which rooms may include what is not ours.
LIBRARY_HOMES = {
    "rocksdb/": {"store"},
    "curl/": {"net", "kubo"},
    "sqlite3.h": {"sql/common", "sql/query", "sql/remote", "sql/sqlite", "sql/tables"},
}
# The domain is deterministic: no I/O, no threads, no random source (src/README.md says why).
DOMAIN_FORBIDDEN = re.compile(r"^(boost/asio|curl/|rocksdb/|systemd/|sys/|unistd\.h|poll\.h|fstream|filesystem|thread|random)")


def table(text):
    """Returns {room: layer} and {room: the rooms that it may include directly}."""
    layers, may_use = {}, {}
    rows = ROW.findall(text)
    for room, layer, cell in rows:
        layers[room] = layer
        listed = [row[0] for row in rows] if cell.strip() == "all" else re.findall(r"`([\w/]+)`", cell) + ["base"]
        may_use[room] = set(listed) - {room}
    return layers, may_use


def room_of(name):
    """The module of a file in src/. Each subfolder of sql/ is one."""
    parts = str(name).split("/")
    return "/".join(parts[: 2 if parts[0] == "sql" else 1])


def reachable(start, successors):
    """Everything that one or more steps lead to from `start`."""
    seen, pending = set(), [start]
    while pending:
        fresh = set(successors(pending.pop())) - seen
        seen |= fresh
        pending += fresh
    return seen


def includes_of(name):
    """The headers in src/ that this file includes directly."""
    return [include for include in INCLUDE.findall((SRC / name).read_text()) if (SRC / include).is_file()]


def complaints(room, name, text, layers, may_use):
    """What is wrong with the includes of one file."""
    for include in INCLUDE.findall(text):
        target = room_of(include) if "/" in include else None
        if target in may_use and target != room and target not in may_use[room]:
            yield f"{name}: {include}: {room} may not use {target}"
        for library, homes in LIBRARY_HOMES.items():
            if include.startswith(library) and room not in homes:
                yield f"{name}: {include}: only in {', '.join(sorted(homes))}"
        if layers[room] == "domain" and DOMAIN_FORBIDDEN.match(include):
            yield f"{name}: {include}: the domain reaches the outside only through its ports"


class Rooms(unittest.TestCase):
    def setUp(self):
        self.layers, self.may_use = table((SRC / "README.md").read_text())

    def files(self):
        for path in sorted(SRC.rglob("*")):
            if path.suffix in (".h", ".cpp"):
                yield path.relative_to(SRC)

    def test_every_room_has_a_row(self):
        folders = {room_of(path) for path in self.files()}
        self.assertTrue(folders)
        self.assertEqual(folders - set(self.layers), set())

    def test_the_table_names_only_rooms(self):
        named = set().union(*self.may_use.values())
        self.assertEqual(named - set(self.layers), set())

    def test_arrows_only_point_down(self):
        for room in self.may_use:
            self.assertNotIn(room, reachable(room, self.may_use.get), "a cycle")

    def test_every_listed_room_is_included(self):
        unused = {(room, other) for room, listed in self.may_use.items() if room != "app" for other in listed - {"base"}}
        for path in self.files():
            unused -= {(room_of(path), room_of(include)) for include in includes_of(path)}
        self.assertEqual(unused, set())

    def test_the_lower_folders_of_the_engine_do_not_include_engine_h(self):
        lower = [path for path in self.files() if re.match(r"engine/\w+/", path.as_posix())]
        self.assertTrue(lower)
        self.assertEqual([str(path) for path in lower if "engine/engine.h" in reachable(path, includes_of)], [])

    def test_includes_follow_the_table(self):
        found = []
        for path in self.files():
            text = (SRC / path).read_text()
            found += complaints(room_of(path), path, text, self.layers, self.may_use)
        self.assertEqual(found, [], "\n" + "\n".join(found))

    def test_rooms_within_a_room(self):
        """They use each other as the table says, and of what stands at the door nothing that uses them."""
        may_use = {}
        for room, inner, cell in INNER.findall((SRC / "README.md").read_text()):
            below = {f"{room}/{name}" for name in re.findall(r"`(\w+)`", cell)}
            may_use[f"{room}/{inner}"] = below.union(*(may_use[name] for name in below))
        folders = {path.parent.as_posix() for path in self.files() if re.match(rf"({LAYERED})/\w+/", path.as_posix())}
        self.assertEqual(folders, set(may_use))
        for path in self.files():
            own = path.parent.as_posix()
            if own not in may_use:
                continue
            for include in INCLUDE.findall((SRC / path).read_text()):
                target, room = include.rpartition("/")[0], room_of(own)
                if target in may_use and target != own and room_of(target) == room:
                    self.assertIn(target, may_use[own], f"{path}: {include}")
                self.assertNotEqual(target, room, f"{path}: {include} is part of the facade")


class TheCheckItself(unittest.TestCase):
    """It can fail."""

    TABLE = """
| `app/` | top | main | all |
| `ctl/` | interface | tool | `rpc`'s wire part, `base` |
| `http/` | interface | server | `rpc` |
| `rpc/` | interface | wire | `list` |
| `list/` | domain | nodes | `base` |
| `store/` | infrastructure | disk | `list` |
| `base/` | – | words | – |
"""

    def complain(self, room, include):
        layers, may_use = table(self.TABLE)
        return list(complaints(room, "file.h", f"  #include {include}\n", layers, may_use))

    def test_allows(self):
        for room, include in (
            ("app", '"store/a.h"'),
            ("rpc", '"base/a.h"'),
            ("ctl", '"rpc/a.h"'),
            ("list", '"list/a.h"'),
            ("store", "<rocksdb/db.h>"),
            ("list", "<vector>"),
            ("rpc", "<sys/socket.h>"),
        ):
            self.assertEqual(self.complain(room, include), [], (room, include))

    def test_refuses(self):
        for room, include in (
            ("list", '"rpc/a.h"'),
            ("ctl", '"list/a.h"'),
            ("http", '"list/a.h"'),
            ("base", '"list/a.h"'),
            ("app", "<rocksdb/db.h>"),
            ("store", "<curl/curl.h>"),
            ("list", "<fstream>"),
        ):
            self.assertEqual(len(self.complain(room, include)), 1, (room, include))


if __name__ == "__main__":
    unittest.main()
