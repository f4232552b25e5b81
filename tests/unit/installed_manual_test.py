"""`meson install` installs the manual with the clients' pages, and no link leaves it."""

import pathlib
import subprocess
import tempfile
import unittest

import page_links
from daemon import BUILD, REPO

BUILD_TARGETS = ("build.ninja",)  # `meson install` needs a current configuration.


class InstalledManual(unittest.TestCase):
    def setUp(self) -> None:
        self.folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        for _ in range(2):  # The second one is an upgrade.
            subprocess.run(["meson", "install", "-C", BUILD, "--no-rebuild", "--quiet", "--tags=doc", "--destdir", self.folder], check=True)

    def test_it_is_complete_and_no_link_leaves_it(self) -> None:
        (installed,) = self.folder.glob("**/doc/ptwopdb/manual")
        self.assertEqual(page_links.broken_in(installed), [])
        self.assertEqual(
            {page.relative_to(installed / "clients") for page in installed.glob("clients/*/*")},
            {page.relative_to(REPO / "rpc-schema") for page in REPO.glob("rpc-schema/*/*.md")},
        )
        self.assertIn("[Go](clients/go/README.md)", (installed / "README.md").read_text())

        (installed.parent / "outside.md").touch()
        wrong = ["../../outside.md", "missing.md", "limits.md#missing"]
        (installed / "reference/new.md").write_text(" ".join(f"[text]({link})" for link in wrong))
        self.assertEqual(page_links.broken_in(installed), [("reference/new.md", link) for link in wrong])


if __name__ == "__main__":
    unittest.main()
