"""`python -m docs.build_site` builds the manual as a site in `build/site`, and fails on a broken link or anchor.

The pages are written for GitHub, so they are copied and adapted first: a file of the repository that a page links to
becomes a page, and a Mermaid diagram becomes a picture. The site therefore needs no other host. `README.md` of this
folder gives the navigation.
"""

import hashlib
import os
import re
import shutil
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import yaml

ROOT = Path(__file__).parents[1]
DOCS = ROOT / "docs"
_BUILD = ROOT / "build"
_LINK = re.compile(r"(?<=\]\()([^)#:\s]+)(?=[#)])")
_FENCE = re.compile(r"(^ *```.*?^ *```$)", re.MULTILINE | re.DOTALL)
_PICTURES = (".png", ".svg")


def place_of(file: Path) -> Path:
    """Return where the site has a file of the repository."""
    if file.is_relative_to(DOCS):
        return Path("index.md") if file == DOCS / "README.md" else file.relative_to(DOCS)
    place = "repository" / file.relative_to(ROOT)
    if file.name == "README.md":
        return place.with_name("index.md")
    return place if file.suffix == ".md" else place.with_name(f"{place.name}.md")


def copy_pages(target: Path) -> None:
    """Copy the manual, and everything that it links to. Raises FileNotFoundError for a link to a missing file."""
    waiting, done = sorted(DOCS.rglob("*.md")), set()
    while waiting:
        file = waiting.pop()
        if file in done:
            continue
        done.add(file)
        copy = target / place_of(file)
        copy.parent.mkdir(parents=True, exist_ok=True)
        if file.suffix in _PICTURES:
            shutil.copyfile(file, copy)
        elif file.suffix == ".md":
            copy.write_text(_adapted(file, copy.parent, waiting), encoding="utf-8")
        else:
            source = file.read_text(encoding="utf-8")
            copy.write_text(f"# `{file.relative_to(ROOT)}`\n\n````{file.suffix[1:]}\n{source}````\n", encoding="utf-8")


def _adapted(page: Path, folder: Path, linked: list[Path]) -> str:
    """Return a page as the site needs it. Add the files that it links to, and write its diagrams into `folder`."""

    def link(found: re.Match[str]) -> str:
        file = Path(os.path.normpath(page.parent / found[1]))
        if not file.is_file():
            raise FileNotFoundError(f"{page.relative_to(ROOT)} links to {found[1]}, which is not a file")
        linked.append(file)
        return Path(os.path.relpath(place_of(file), place_of(page).parent)).as_posix()

    parts = _FENCE.split(page.read_text(encoding="utf-8"))
    # Python-Markdown needs four spaces where GitHub takes two or three.
    parts[::2] = [re.sub(r"(?m)^ {2,3}(?=- )", "    ", _LINK.sub(link, text)) for text in parts[::2]]
    parts[1::2] = [_diagram(block, folder) if block.startswith("```mermaid") else block for block in parts[1::2]]
    return "".join(parts)


def _diagram(block: str, folder: Path) -> str:
    """Draw a diagram, unless an earlier build has, and return the Markdown that shows it."""
    import mermaidx

    name = f"diagram-{hashlib.sha256(block.encode()).hexdigest()[:12]}.svg"
    drawn = _BUILD / "diagrams" / name
    if not drawn.exists():
        drawn.parent.mkdir(parents=True, exist_ok=True)
        mermaidx.render(block.removeprefix("```mermaid").removesuffix("```")).save(str(drawn))
    shutil.copyfile(drawn, folder / name)
    return f"![Diagram]({name})"


def navigation() -> Iterator[dict[str, Any]]:
    """Yield the first page, and then a section for each of its headings, with the pages that are linked below it."""
    yield {"Manual": "index.md"}
    for section in (DOCS / "README.md").read_text(encoding="utf-8").split("\n## ")[1:]:
        links = re.findall(r"\[([^]]+)\]\(([^)#:]+)\)", section)
        pages = [{title: place_of(Path(os.path.normpath(DOCS / path))).as_posix()} for title, path in links]
        yield {section.partition("\n")[0]: pages}


def main() -> int:
    """Build the site, and return the exit code."""
    shutil.rmtree(_BUILD / "pages", ignore_errors=True)
    try:
        copy_pages(_BUILD / "pages")
    except FileNotFoundError as error:
        print(error, file=sys.stderr)
        return 1
    settings = (DOCS / "site.yml").read_text(encoding="utf-8") + yaml.safe_dump({"nav": list(navigation())})
    (_BUILD / "mkdocs.yml").write_text(settings, encoding="utf-8")
    command = [sys.executable, "-m", "zensical", "build", "--strict", "--clean"]
    return subprocess.run(command, cwd=_BUILD, check=False).returncode


if __name__ == "__main__":
    sys.exit(main())
