"""A user's file as its lines, and a change of one line.

`advise --patch` prints a diff of the user's configuration, which may end up in a CI log. So a change is refused with
`NotSafe` if its diff would have to show a line that may hold a secret.
"""

import re
from functools import cached_property
from itertools import product
from pathlib import Path
from typing import Any, NamedTuple

import yaml

from fencepost.harness.options.formats.yaml_tree import LOADER
from fencepost.harness.tools.advice.fixes.patch.secrets import is_harmless, may_hold_secret


class NotSafe(Exception):
    """A change cannot be made by a patch. The argument says why."""


class Splice(NamedTuple):
    """Replaces the columns from `start` to `end` of a line. All count from 0. New lines go in at column 0."""

    line: int
    start: int
    end: int
    text: str


class Document:
    """A user's file as lines that keep their line ends and their bytes.

    Raises NotSafe for a file that a diff cannot describe.
    """

    def __init__(self, path: Path) -> None:
        self.path = path
        try:
            # A pipe cannot be read twice.
            content = path.read_bytes() if path.is_file() else b""
        except OSError:
            content = b""
        # NUL means binary or UTF-16. The others (CR, NEL, LS, PS) end a line for YAML, but not for git.
        if not content or re.search(rb"\0|\r(?!\n)|\xc2\x85|\xe2\x80[\xa8\xa9]", content):
            raise NotSafe("git cannot patch this file")
        self.text = content.decode("utf-8", "surrogateescape")
        self.lines: list[str] = re.findall(r"[^\n]*\n|[^\n]+", self.text)

    @cached_property
    def yaml_nodes(self) -> list[Any]:
        """The file's YAML documents, with the position of each part. Raises NotSafe."""
        try:
            return list(yaml.compose_all(self.text.encode(errors="replace").decode(), LOADER))
        except yaml.YAMLError:
            raise NotSafe("the layout of this file is not understood") from None

    def line(self, number: int) -> str:
        """Return the line with this number, or an empty text if the file has none."""
        return self.lines[number] if 0 <= number < len(self.lines) else ""

    def may_show(self, number: int, is_needed: bool = False) -> bool:
        """Whether a diff may print this line.

        is_needed: the diff does not apply without this line.
        """
        line, previous = self.line(number), self.line(number - 1)
        return not may_hold_secret(line, previous) if is_needed else is_harmless(line, previous)

    def changed(self, splice: Splice) -> Splice:
        """Return the splice, or raise NotSafe if its diff could show a secret.

        `git apply` also needs the next line, so both lines are checked.
        """
        if not all(self.may_show(number, is_needed=True) for number in (splice.line, splice.line + 1)):
            raise NotSafe("a diff would show a line that may hold a secret")
        return splice

    def inserted(self, places: list[int], lines: list[str]) -> Splice:
        """Put new lines before the first of these lines that a diff may show."""
        end = "\r\n" if self.lines[0].endswith("\r\n") else "\n"
        for is_needed, place in product((False, True), places):
            if place == len(self.lines):
                # At the end of the file, the last line is the only context.
                is_possible = self.text.endswith("\n") and self.may_show(place - 1)
            else:
                # A byte order mark must stay first in the file.
                is_possible = not self.line(place).startswith("\ufeff")
            if is_possible and self.may_show(place, is_needed):
                return Splice(place, 0, 0, "".join(line + end for line in lines))
        raise NotSafe("a diff would show a line that may hold a secret")
