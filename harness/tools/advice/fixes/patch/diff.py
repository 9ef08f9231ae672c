"""Print edits of files as a unified diff. Unlike `difflib`, it leaves out the context that may hold a secret.

This is the output of `advise --patch`. A `Document` is one of the user's files, and `may_show` says whether one of
its lines is known to hold no secret. A `Splice` replaces the columns from `start` to `end` of one line with `text`.
If `end` is 0, it inserts whole lines before that line instead. Lines count from 0.
"""

import os
from collections.abc import Collection, Iterator, Mapping
from itertools import groupby, takewhile
from pathlib import Path

from fencepost.harness.tools.advice.fixes.patch.document import Document, Splice

_CONTEXT = 3


def root_of(documents: Collection[Document]) -> Path:
    """The folder in which the diff applies: the current one, unless a file is outside it."""
    here = Path.cwd().resolve()
    if all(document.path.is_relative_to(here) for document in documents):
        return here
    return Path(os.path.commonpath([document.path.parent for document in documents]))


def unified_diff(splices: Mapping[Document, Collection[Splice]]) -> bytes:
    """The diff, in the encodings and with the line ends of the files."""
    root, lines = root_of(splices), []
    for document, own in splices.items():
        name = document.path.relative_to(root).as_posix()
        lines += [f"--- {_quoted(f'a/{name}')}\n", f"+++ {_quoted(f'b/{name}')}\n", *_hunks(document, own)]
    text = "".join(line if line.endswith("\n") else f"{line}\n\\ No newline at end of file\n" for line in lines)
    return text.encode("utf-8", "surrogateescape")


def _quoted(name: str) -> str:
    """Quote an unusual name as git does."""
    escaped = "".join(
        chr(byte) if 32 <= byte < 127 and byte not in b'"\\' else f"\\{byte:03o}" for byte in os.fsencode(name)
    )
    return name if escaped == name and " " not in name else f'"{escaped}"'


def _hunks(document: Document, splices: Collection[Splice]) -> Iterator[str]:
    shown: set[int] = set()
    growth = 0  # the number of lines that earlier hunks have added
    for splice in splices:
        # `git apply` needs one line of context after a change. Further context ends at the first unsafe line.
        last_needed = splice.line + 1 if splice.end else splice.line
        shown.update((splice.line, last_needed))
        shown.update(takewhile(document.may_show, range(splice.line - 1, splice.line - 1 - _CONTEXT, -1)))
        shown.update(takewhile(document.may_show, range(last_needed + 1, last_needed + _CONTEXT)))
    numbers = sorted(number for number in shown if 0 <= number <= len(document.lines))
    # Consecutive line numbers form one hunk.
    for _, run in groupby(enumerate(numbers), lambda pair: pair[1] - pair[0]):
        own = [number for _, number in run]
        body = [line for number in own for line in _lines(document, number, splices)]
        old = len([line for line in body if not line.startswith("+")])
        new = len([line for line in body if not line.startswith("-")])
        yield f"@@ -{own[0] + 1},{old} +{own[0] + 1 + growth},{new} @@\n"
        yield from body
        growth += new - old


def _lines(document: Document, number: int, splices: Collection[Splice]) -> Iterator[str]:
    """Yield what the diff has for one line of the file."""
    old = new = document.line(number)
    # Of two additions in one place, the one with more indentation belongs to the lines above.
    own = sorted((splice for splice in splices if splice.line == number), key=lambda edit: (-edit.start, edit.text))
    for splice in own:
        if splice.end:
            new = new[: splice.start] + splice.text + new[splice.end :]
        else:
            yield from (f"+{line}" for line in splice.text.splitlines(keepends=True))
    if new != old:
        yield from (f"-{old}", f"+{new}")
    elif old:
        yield f" {old}"
