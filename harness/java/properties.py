"""Writes files that `java.util.Properties.load` reads."""

from collections.abc import Mapping
from pathlib import Path

_ESCAPES = {
    "\t": r"\t",
    "\n": r"\n",
    "\r": r"\r",
    "\f": r"\f",
    **{character: f"\\{character}" for character in "\\=:#!"},
}


def write_properties(file: Path, properties: Mapping[str, str]) -> None:
    """Write the names and values so that Java reads exactly these, as `Properties.store` does."""
    lines = (f"{_escaped(name, is_name=True)}={_escaped(value, is_name=False)}\n" for name, value in properties.items())
    file.write_text("".join(lines), encoding="ascii")


def _escaped(text: str, is_name: bool) -> str:
    parts = []
    for position, character in enumerate(text):
        if character == " " and (is_name or position == 0):
            parts.append(r"\ ")
        elif character in _ESCAPES or " " <= character <= "~":
            parts.append(_ESCAPES.get(character, character))
        else:
            parts += (rf"\u{unit}" for unit in character.encode("utf-16-be", "surrogatepass").hex(" ", 2).split())
    return "".join(parts)
