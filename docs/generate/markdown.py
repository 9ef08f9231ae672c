"""Markdown that the pages share."""

import inspect
import re
from collections.abc import Iterable, Sequence
from importlib import import_module

#: It marks a page as generated.
NOTE = "<!-- `make docs` overwrites this. -->"
_ARGUMENTS = re.compile(r"(?:^|(?<=\. ))([a-z_]+(?:, [a-z_]+)*): ", re.MULTILINE)


def body(docstring: str | None) -> str:
    """A module's docstring without its first line."""
    return (docstring or "").partition("\n")[2].strip()


def module_texts(package: str, *modules: str) -> str:
    """Return the docstrings of these modules of a package, each without its first line."""
    return "\n\n".join(body(import_module(f"{package}.{name}".rstrip(".")).__doc__) for name in modules)


def from_docstring(docstring: str | None) -> str:
    """Return a docstring as Markdown. A line that begins with `name:` or `name, other:` becomes an item of a list."""
    text = docstring or ""
    # The closing quotes show the indentation. `cleandoc` would take that of an example, if nothing else follows.
    margin = text.rpartition("\n")[2]
    text = text.replace(f"\n{margin}", "\n") if not margin.strip() else inspect.cleandoc(text)
    return "\n\n".join(map(_paragraph, text.strip().split("\n\n")))


def _paragraph(text: str) -> str:
    if text.startswith((" ", "- ")):
        return text
    text = _ARGUMENTS.sub(lambda found: f"\n- {names_in_code(found[1].split(', '))}: ", text.replace("::", ":"))
    text = re.sub(r"\n(?=Raises )", "\n\n", re.sub(r"\s+\n- ", "\n- ", text)).strip("\n")
    return text if text.startswith("- ") else text.replace("\n- ", "\n\n- ", 1)


def page(title: str, *parts: str) -> str:
    return "\n\n".join([f"# {title}", NOTE, *parts]) + "\n"


def table(heads: Sequence[str], rows: Iterable[Sequence[str]]) -> str:
    lines = [heads, ["---"] * len(heads), *rows]
    return "\n".join(
        "| " + " | ".join(" ".join(str(cell).split()).replace("|", "\\|") for cell in line) + " |" for line in lines
    )


def names_in_code(names: Iterable[str]) -> str:
    return ", ".join(f"`{name}`" for name in names)
