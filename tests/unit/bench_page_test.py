"""`scripts/bench --write` puts each figure into the pages once."""

import contextlib
import io
import pathlib
import shutil
import sys
import tempfile
import unittest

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
        self.run_file = self.repo / "run.json"

    def measure(self, *sections):
        for section in sections:
            table = page.Table()
            table.add(f"<{section}> inserts: INSERT idle invitation p50", r"\1", "", "", "< 1", False)
            if section == "orbitdb":
                table.compare("latency", (4, 1), "OrbitDB", str, at_most=2, headline="slow")
                table.compare("rate", (4, 1), "OrbitDB", page.per_s, at_least=2, headline="fast")
            if section == "memory":
                table.add("the same, for regressions only", "1 MiB", "", "", "", None)
                table.add("size", "2 MiB", "", "", "", None, headline="It has {}.")
            page.Run(self.run_file).add(section, table)

    def write(self):
        missing = page.Run(self.run_file).write(self.repo, "One machine.")
        return *((self.repo / name).read_text() for name in page.PAGES), missing

    def test_each_published_section_has_one_place(self):
        self.measure(*page.SECTIONS, *page.ON_REQUEST)
        text, readme, missing = self.write()
        counts = {section: text.count(f"| <{section}> ") for section in page.SECTIONS + page.ON_REQUEST}
        self.assertEqual({section: count for section, count in counts.items() if count}, dict.fromkeys(page.PUBLISHED, 1))
        self.assertIn("| \\1 |", text)
        self.assertNotIn("for regressions only", text)
        self.assertEqual(self.write(), (text, readme, set()))
        self.assertEqual(missing, set())

    def test_ratios_point_one_way_and_goals_stay_out(self):
        self.measure(*page.HEADLINES)
        text, readme, _ = self.write()
        self.assertIn("| latency | 4 | OrbitDB 1 | 0.25× |\n| rate | 4/s | OrbitDB 1/s | 4.00× |\n", text)
        self.assertIn("| fast | 4/s | OrbitDB 1/s | 4.00× |\n| slow | 4 | OrbitDB 1 | 0.25× |\n\nIt has 2 MiB.\n", readme)

    def test_a_part_of_a_run_leaves_the_other_tables(self):
        before = [(self.repo / name).read_text() for name in page.PAGES]
        self.measure("orbitdb")
        text, readme, missing = self.write()
        self.assertEqual((readme, missing), (before[1], set(page.PUBLISHED) - {"orbitdb"}))
        changed = [old[2] for old, new in zip(page.PLACE.finditer(before[0]), page.PLACE.finditer(text), strict=True) if old[0] != new[0]]
        self.assertEqual(changed, ["orbitdb"])

    def test_overlapping_runs_keep_each_others_sections(self):
        file = self.repo / "overlapping.json"
        first, second = page.Run(file), page.Run(file)
        first.add("traffic", page.Table())
        second.add("device_traffic", page.Table())
        self.assertEqual(set(page.Run(file).sections), {"traffic", "device_traffic"})


if __name__ == "__main__":
    unittest.main()
