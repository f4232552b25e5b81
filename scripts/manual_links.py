"""Corrects the links of the installed manual. `meson install` runs it with the manual's folder.

The clients' pages are in rpc-schema/ in the source tree, and in the manual's clients/ once installed.
"""

import os
import pathlib
import re
import sys

REPO = pathlib.Path(__file__).resolve().parents[1]
MANUAL, CLIENTS = REPO / "src/manual", REPO / "rpc-schema"
LINKED_PATH = re.compile(r"(?<=\]\()[^)#:\s]+(?=[#)])")


def installed(source: pathlib.Path) -> pathlib.Path:
    """Returns the path that a file would have if the manual were installed in place."""
    return MANUAL / "clients" / source.relative_to(CLIENTS) if source.is_relative_to(CLIENTS) else source


def corrected(page: pathlib.Path) -> str:
    def correct(path: re.Match[str]) -> str:
        return os.path.relpath(installed((page.parent / path[0]).resolve()), installed(page).parent)

    return LINKED_PATH.sub(correct, page.read_text(encoding="utf-8"))


def main(folder: str) -> None:
    below_prefix = os.path.relpath(folder, os.environ["MESON_INSTALL_PREFIX"])
    manual = pathlib.Path(os.path.normpath(os.path.join(os.environ["MESON_INSTALL_DESTDIR_PREFIX"], below_prefix)))
    for page in (*MANUAL.rglob("*.md"), *CLIENTS.glob("*/*.md")):
        copy = manual / installed(page).relative_to(MANUAL)
        if copy.exists():
            copy.write_text(corrected(page), encoding="utf-8")


if __name__ == "__main__":
    main(sys.argv[1])
