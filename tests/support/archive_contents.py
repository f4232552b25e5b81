"""What the archive of every architecture must contain."""

import re

import archives
import page_links
from daemon import REPO
from debian_root import output_of


def dynamic(file, tag):
    return re.findall(rf"\({tag}\).*\[(.*)\]", output_of("readelf", "--dynamic", file))


class Contents:
    """Mixed into a test case whose `tree` is the unpacked archive."""

    def test_it_has_exactly_the_libraries_that_are_not_glibcs(self):
        libraries = list((self.tree / "lib/ptwop").iterdir())
        files = [*libraries, *(self.tree / "bin" / name for name in ("ptwopd", "ptwopctl", "ipfs"))]
        needed = {name for file in files for name in dynamic(file, "NEEDED")}
        self.assertIn("libstdc++.so.6", needed)
        self.assertEqual({file.name for file in libraries}, {name for name in needed if not archives.GLIBC.fullmatch(name)})
        self.assertEqual([file for file in files if dynamic(file, "RUNPATH")], [])  # It would turn the RPATH off.
        for name in ("ptwopd", "ptwopctl"):
            self.assertEqual(dynamic(self.tree / "bin" / name, "RPATH"), ["$ORIGIN/../lib/ptwop"])
        versions = re.findall(r"Name: GLIBC_2\.(\d+)", output_of("readelf", "--version-info", *files))
        self.assertLessEqual(max(map(int, versions)), 36)

    def test_every_library_has_its_licence_and_source(self):
        folder = self.tree / "licenses/debian"
        rows = [line.split() for line in (folder / "SOURCES").read_text().splitlines()]
        compiled_in = {"version.hpp", "CLI.hpp", "qrcode.js"}
        self.assertEqual({file for file, _, _ in rows}, {file.name for file in (self.tree / "lib/ptwop").iterdir()} | compiled_in)
        for _, package, source in rows:
            notice = (folder / package / "copyright").read_text()
            self.assertRegex(notice, "(?i)copyright|public domain", package)
            self.assertRegex(source, r"^\S+=\d")
            for name in re.findall(r"/usr/share/common-licenses/([\w.-]*\w)", notice):
                self.assertTrue((folder / "common-licenses" / name).is_file(), f"{package}: {name}")
        self.assertEqual((self.tree / "LICENSE").read_text(), (REPO / "LICENSE").read_text())

    def test_kubo_is_the_pinned_one_and_every_module_has_its_licence(self):
        linked = output_of(output_of(REPO / "scripts/kubo", "--go").strip(), "version", "-m", self.tree / "bin/ipfs")
        pinned = re.search(r"github.com/ipfs/kubo (v\S+)", (REPO / "subprojects/kubo/go.mod").read_text())[1]
        self.assertIn(f"\tgithub.com/ipfs/kubo\t{pinned}\t", linked)
        # The line of a replaced module is followed by that of its replacement.
        modules = re.findall(r"^\t(?:mod|dep|=>)\t(\S+)\t(\S+).*\n(?!\t=>)", linked, re.MULTILINE)
        self.assertGreater(len(modules), 100)
        for name, version in modules:
            self.assertTrue(any(file.is_file() for file in (self.tree / f"licenses/kubo/{name}@{version}").rglob("*")), name)

    def test_it_has_the_manual_and_the_files_that_its_readme_names(self):
        manual = self.tree / "share/doc/ptwopdb/manual"
        self.assertEqual(page_links.broken_in(manual), [])
        readme = (self.tree / "README.md").read_text()
        self.assertEqual(readme, archives.README)
        pages = re.findall(r"`([\w-]+\.md)`", readme)
        self.assertIn("archive.md", pages)
        self.assertEqual([page for page in pages if not (manual / page).is_file()], [])
