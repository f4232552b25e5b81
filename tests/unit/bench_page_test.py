"""`scripts/bench --write` puts each figure into the pages once."""

import contextlib
import io
import pathlib
import shutil
import sys
import tempfile
import unittest
from xml.etree import ElementTree

REPO = pathlib.Path(__file__).resolve().parents[2]
sys.path.insert(0, str(REPO / "tests/bench"))
import page  # noqa: E402


class Pages(unittest.TestCase):
    def setUp(self):
        self.repo = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.enterContext(contextlib.redirect_stderr(io.StringIO()))
        (self.repo / "tests/bench").mkdir(parents=True)
        for name in page.PAGES:
            shutil.copy(REPO / name, self.repo / name)
        for section in page.SECTIONS + page.ON_REQUEST:
            table = page.Table()
            table.add(f"<{section}>", r"\1", "", "", "", None)
            if section == "reads":
                table.compare("latency", (4, 1), "Redis", str, at_most=2, headline="slow & steady")
                table.compare("rate", (4, 1), "Redis", page.per_s, at_least=2, headline="fast")
            page.Run(self.repo / "run.json").add(section, table)

    def write(self):
        page.Run(self.repo / "run.json").write(self.repo, "One machine.")
        return [(self.repo / name).read_text() for name in page.PAGES]

    def test_each_section_has_one_place(self):
        text, readme = self.write()
        self.assertEqual({text.count(rf"| <{section}> | \1 |") for section in page.SECTIONS + page.ON_REQUEST}, {1})
        self.assertIn("| latency | 4 | Redis 1 | 4.00× | ≤ 2× | **no** |", text)
        self.assertIn("| fast | 4.00× |\n| slow & steady | 0.25× |", readme)
        self.assertEqual(self.write(), [text, readme])

    def test_overlapping_runs_keep_each_others_sections(self):
        file = self.repo / "overlapping.json"
        first, second = page.Run(file), page.Run(file)
        first.add("traffic", page.Table())
        second.add("device_traffic", page.Table())
        self.assertEqual(set(page.Run(file).sections), {"traffic", "device_traffic"})

    def test_a_loss_looks_as_large_as_a_win(self):
        self.write()
        _, win, loss = (
            {key: one.get(key) for key in ("x", "width")} for one in ElementTree.parse(self.repo / page.CHART).iterfind("{*}rect")
        )
        self.assertEqual(win["width"], loss["width"])
        self.assertEqual(int(loss["x"]) + int(loss["width"]), int(win["x"]))


if __name__ == "__main__":
    unittest.main()
