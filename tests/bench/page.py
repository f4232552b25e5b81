"""Collects the figures of a run, and writes them into the benchmarks' page, its chart and the README.

A page marks a place with `<!-- figures: NAME ... -->` and `<!-- end -->`. A name is a section of the benchmark,
`chart`, `machine` or `headlines`.
"""

import dataclasses
import fcntl
import html
import json
import math
import pathlib
import re
import sys
from collections.abc import Callable, Iterable

SECTIONS = (
    "reads", "writes", "encryption", "growth", "memory", "visible", "replicated", "cold", "live", "gap", "million", "http", "order",
    "databases", "tables", "own_schema", "owned", "crowd", "space", "compacted", "mirror", "bulk", "repair", "worst_cases", "django", "django_tests",
    "readings", "postgres", "orbitdb",
)  # fmt: skip
ON_REQUEST = ("networks", "traffic", "device_wear", "device_traffic")  # They need root.
PAGES = ("tests/bench/README.md", "README.md")
CHART = "tests/bench/ratios.svg"
PLACE = re.compile(r"(<!-- figures: ([\w ]+) -->\n).*?(<!-- end -->)", re.DOTALL)
HEAD = ("what", "PtwopDB", "yardstick", "ratio", "goal", "met")


def per_s(value: float) -> str:
    return f"{value:,.0f}/s"


@dataclasses.dataclass
class Row:
    cells: list[str]
    headline: str = ""  # If set, the chart and the README show the row under this name.
    speed: float = 0  # Ours divided by the peer's, so that more is better.


class Table:
    """The rows of one section."""

    def __init__(self) -> None:
        self.rows: list[Row] = []

    def add(self, what: str, ours: str, yardstick: str, ratio: str, goal: str, met: bool | None) -> None:
        self.rows.append(Row([what, ours, yardstick, ratio, goal, "" if met is None else "yes" if met else "**no**"]))
        print("  " + " | ".join(cell for cell in self.rows[-1].cells if cell), file=sys.stderr, flush=True)

    def compare(
        self,
        what: str,
        figures: Iterable[float],
        peer: str,
        show: Callable[[float], str],
        at_least: float | None = None,
        at_most: float | None = None,
        headline: str = "",
    ) -> None:
        """Adds a row for `figures`, which are ours and the peer's. The goal bounds their ratio."""
        ours, theirs = figures
        ratio = ours / theirs
        goal, met = (f"≥ {at_least}×", ratio >= at_least) if at_least else (f"≤ {at_most}×", ratio <= at_most) if at_most else ("", None)
        self.add(what, show(ours), f"{peer} {show(theirs)}", f"{ratio:.2f}×", goal, met)
        self.rows[-1].headline, self.rows[-1].speed = headline, ratio if show is per_s else 1 / ratio


class Run:
    """The finished sections of one commit on one machine. They are kept in `file`, so that a run can be continued."""

    def __init__(self, file: pathlib.Path | None) -> None:
        self.file = file
        self.sections = self.stored()

    def stored(self) -> dict[str, list[Row]]:
        sections = json.loads(self.file.read_text()) if self.file and self.file.exists() else {}
        return {name: [Row(**row) for row in rows] for name, rows in sections.items()}

    def add(self, section: str, table: Table) -> None:
        self.sections[section] = table.rows
        if not self.file:
            return
        self.file.parent.mkdir(parents=True, exist_ok=True)
        with self.file.with_suffix(".lock").open("w") as lock:
            fcntl.flock(lock, fcntl.LOCK_EX)  # The sections that only wait can run at the same time.
            self.sections = self.stored() | {section: table.rows}
            new = self.file.with_suffix(".new")
            new.write_text(json.dumps(self.sections, default=dataclasses.asdict))
            new.replace(self.file)

    def table(self, sections: Iterable[str]) -> str:
        return markdown(HEAD, [row.cells for name in sections for row in self.sections[name]])

    def write(self, repo: pathlib.Path, machine: str) -> None:
        best_first = sorted((row for rows in self.sections.values() for row in rows if row.headline), key=lambda row: -row.speed)
        special = {
            "chart": "![The speed of PtwopDB divided by that of each peer](ratios.svg)",
            "machine": machine,
            "headlines": markdown(("Work, and the peer", "Our speed"), [(row.headline, f"{row.speed:.2f}×") for row in best_first]),
        }
        for name in PAGES:
            text = (repo / name).read_text()
            (repo / name).write_text(PLACE.sub(lambda at: f"{at[1]}\n{special.get(at[2]) or self.table(at[2].split())}\n\n{at[3]}", text))
        (repo / CHART).write_text(chart(best_first))


def markdown(head: tuple[str, ...], rows: Iterable[Iterable[str]]) -> str:
    return "\n".join("| " + " | ".join(cells) + " |" for cells in (head, ["---"] * len(head), *rows))


def chart(rows: list[Row]) -> str:
    """Bars on a logarithmic axis, so that a win and a loss by the same factor are equally long."""
    labels, plot, margin, step = 390, 320, 56, 26
    powers = [math.log2(row.speed) for row in rows]
    low, high = math.floor(min(-1, *powers)), math.ceil(max(1, *powers))
    width, bottom = labels + plot + 2 * margin, 40 + step * len(rows)

    def x_of(power: float) -> int:
        return round(labels + margin + plot * (power - low) / (high - low))

    def text(x: int, y: int, anchor: str, content: str) -> str:
        return f'<text x="{x}" y="{y}" text-anchor="{anchor}">{html.escape(content.replace("`", ""))}</text>'

    parts = [
        f'<svg xmlns="http://www.w3.org/2000/svg" width="{width}" height="{bottom + 30}" font-family="sans-serif" font-size="13">',
        '<rect width="100%" height="100%" fill="white"/>',
        text(x_of(0) - 8, 24, "end", "the peer is faster"),
        text(x_of(0) + 8, 24, "start", "PtwopDB is faster"),
    ]
    for power in range(low, high + 1):
        parts.append(f'<path d="M{x_of(power)} 34V{bottom}" stroke="{"#e4e7eb" if power else "#333"}"/>')
        parts.append(text(x_of(power), bottom + 18, "middle", f"{2**power}×" if power >= 0 else f"1/{2**-power}"))
    for top, row, power in zip(range(40, bottom, step), rows, powers, strict=True):
        left, right = sorted((x_of(0), x_of(power)))
        color, end, anchor = ("#0e7490", right + 5, "start") if power >= 0 else ("#c2410c", left - 5, "end")
        parts.append(text(labels, top + 14, "end", row.headline))
        parts.append(f'<rect x="{left}" y="{top}" width="{right - left}" height="18" fill="{color}"/>')
        parts.append(text(end, top + 14, anchor, f"{row.speed:.2f}×"))
    return "\n".join([*parts, "</svg>\n"])
