"""Markdown that the pages share."""

from collections.abc import Iterable, Sequence

_NOTE = "<!-- `make docs` overwrites this. -->"


def body(docstring: str | None) -> str:
    """A module's docstring without its first line."""
    return (docstring or "").partition("\n")[2].strip()


def page(title: str, *parts: str) -> str:
    return "\n\n".join([f"# {title}", _NOTE, *parts]) + "\n"


def table(heads: Sequence[str], rows: Iterable[Sequence[str]]) -> str:
    lines = [heads, ["---"] * len(heads), *rows]
    return "\n".join(
        "| " + " | ".join(" ".join(str(cell).split()).replace("|", "\\|") for cell in line) + " |" for line in lines
    )


def names_in_code(names: Iterable[str]) -> str:
    return ", ".join(f"`{name}`" for name in names)
