"""Links lead somewhere, the files that pages and comments name exist, and generated pages are current."""

import pathlib
import re
import subprocess
import sys
import unittest

import page_links

REPO = pathlib.Path(__file__).resolve().parents[2]
MANUAL = REPO / "src/manual"
NAMED = re.compile(r"`([\w.-]+(?:/[\w.-]+)+)`")
PAGE_IN_COMMENT = re.compile(r'([\w./-]*\b[\w-]+\.md)(?:, "([^"]+)")?')


def files(*patterns):
    listed = subprocess.run(
        ["git", "ls-files", "--cached", "--others", "--exclude-standard", "--", *patterns],
        cwd=REPO,
        check=True,
        capture_output=True,
        text=True,
    ).stdout
    return [REPO / name for name in listed.splitlines() if (REPO / name).exists()]


def exists(name):
    """Pages name a file of src/ by its room, and a pair of files without their ending."""
    return any((REPO / folder / (name + ending)).exists() for folder in ("", "src") for ending in ("", ".h", ".cpp", ".py"))


class Pages(unittest.TestCase):
    def test_links_lead_somewhere(self):
        pages = files("*.md")
        self.assertIn(REPO / "README.md", pages)
        self.assertEqual(page_links.broken(pages, REPO), [])

    def test_generated_pages_are_current(self):
        subprocess.run([sys.executable, "-B", REPO / "rpc-schema/reference.py", "--check"], check=True)

    def test_the_manual_lists_all_its_pages(self):
        listed = set(page_links.LINK.findall((MANUAL / "README.md").read_text()))
        self.assertEqual({page.relative_to(MANUAL).as_posix() for page in MANUAL.rglob("*.md")} - listed, {"README.md"})

    def test_files_that_pages_name_are_there(self):
        ours = {path.name for folder in (REPO, REPO / "src") for path in folder.iterdir() if path.is_dir()}
        found = 0
        for page in files("*.md"):
            for name in NAMED.findall(page.read_text()):
                if name.split("/")[0] in ours - {"build"} and "NAME" not in name:
                    found += 1
                    with self.subTest(page=page.relative_to(REPO), name=name):
                        self.assertTrue(exists(name) or (page.parent / name).exists())
        self.assertGreater(found, 50)

    def test_comments_name_pages_that_are_there(self):
        found = 0
        for path in files("src/*.h", "src/*.cpp"):
            comments = " ".join(line.strip().lstrip("/ ") for line in path.read_text().splitlines())
            for name, heading in PAGE_IN_COMMENT.findall(comments):
                found += 1
                with self.subTest(file=path.relative_to(REPO), page=name):
                    self.assertTrue(exists(name))
                    if heading:
                        text = (REPO / name if (REPO / name).exists() else REPO / "src" / name).read_text()
                        self.assertTrue(re.search(rf"^#+ {re.escape(heading)}", text, re.MULTILINE), heading)
        self.assertGreater(found, 10)


if __name__ == "__main__":
    unittest.main()
