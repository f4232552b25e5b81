"""Checks the links of Markdown pages."""

import re

LINK = re.compile(r"\[[^\]]*\]\(([^)\s]+)\)")


def anchors(page):
    """As GitHub makes them of headings."""
    headings = re.findall(r"^#+ (.*)", page.read_text(), re.MULTILINE)
    return {re.sub(r"[^\w\- ]", "", heading.lower()).replace(" ", "-") for heading in headings}


def broken(pages, folder):
    """Returns (page, link) for each link that names no file or heading within `folder`. Web links are left out."""
    folder, found = folder.resolve(), []
    for page in sorted(page.resolve() for page in pages):
        for link in LINK.findall(page.read_text()):
            if link.startswith(("http://", "https://")):
                continue
            path, _, anchor = link.partition("#")
            target = (page.parent / path).resolve() if path else page
            if not (target.is_relative_to(folder) and target.exists()) or (anchor and anchor not in anchors(target)):
                found.append((page.relative_to(folder).as_posix(), link))
    return found


def broken_in(folder):
    """The same for all pages in `folder`, which must have an index."""
    return broken({folder / "README.md", *folder.rglob("*.md")}, folder)
