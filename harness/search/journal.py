"""A campaign's journal: the result of each seed, in a file instead of in memory.

The output that lists every seed is read from it, and so is an interrupted campaign that is resumed. A line has a
checksum and one `SeedOutcome`. The file's name has a hash of the options and of Fencepost's code, so only the same
campaign of the same version reads it. It is deleted when the campaign is complete.
"""

import contextlib
import hashlib
import json
import os
import re
import secrets
import weakref
import zlib
from collections.abc import Iterator
from pathlib import Path
from typing import IO, Any

from fencepost.harness.results.runs.fingerprint import code_version
from fencepost.harness.search.outcome import SeedOutcome

SUFFIX = ".journal"
#: The key in `SeedOutcome.extra` of the violations that were seen, but not confirmed.
UNCONFIRMED = "unconfirmed"


class Journal:
    """The journal of one process. If its file cannot be written, later lines stay in memory, and `error` says why."""

    def __init__(self, store: Path, name: str, options: dict[str, Any]) -> None:
        key = hashlib.sha256(json.dumps([code_version(), options], sort_keys=True).encode()).hexdigest()[:12]
        self._names = re.compile(f"{re.escape(name)}-{key}-[0-9a-f]{{6}}{re.escape(SUFFIX)}")
        self.path = store / f"{name}-{key}-{secrets.token_hex(3)}{SUFFIX}"
        self.error: str | None = None
        self._file: IO[bytes] | None = None
        self._written_bytes = 0
        self._unwritten: list[bytes] = []

    def append(self, outcome: SeedOutcome) -> None:
        """Append a case's outcome to the file at once, so that it survives the death of the process."""
        text = outcome.to_json()
        line = b"%08x %s\n" % (zlib.crc32(text), text)
        if self.error is None:
            try:
                if self._file is None:
                    self._file = self.path.open("x+b", buffering=0)
                    weakref.finalize(self, self._file.close)
                self._file.seek(self._written_bytes)
                if self._file.write(line) == len(line):
                    self._written_bytes += len(line)
                    return
                self.error = "the disk is full"
            except OSError as error:
                self.error = error.strerror or str(error)
        self._unwritten.append(line)

    def read(self, with_claims: bool = True) -> Iterator[SeedOutcome]:
        """Yield all results, also after the file was deleted. Do not nest two iterations."""
        if self._file is not None:
            with os.fdopen(self._file.fileno(), "rb", closefd=False) as lines:
                lines.seek(0)
                yield from _intact(lines, with_claims)
        yield from _intact(iter(self._unwritten), with_claims)

    def earlier(self) -> list[Path]:
        """Return the journals of interrupted runs of this campaign, the longest first."""
        with contextlib.suppress(OSError):
            journals = [
                path
                for path in self.path.parent.glob(f"*{SUFFIX}")
                if self._names.fullmatch(path.name) and path != self.path and _is_journal(path)
            ]
            return sorted(journals, key=lambda path: -path.stat().st_size)
        return []


def delete(*paths: Path) -> None:
    """Delete journals if that is possible. One that stays only takes space."""
    for path in paths:
        with contextlib.suppress(OSError):
            path.unlink()


def _is_journal(path: Path) -> bool:
    """Return whether the file begins as a journal does. A crash may have left only a part of the first line."""
    with contextlib.suppress(OSError), path.open("rb") as file:
        return re.match(rb"[0-9a-f]{8} \{|[0-9a-f]{0,8} ?\Z", file.read(16)) is not None
    return False


def read_journal(path: Path) -> Iterator[SeedOutcome]:
    """Yield the results in a journal, up to the first line that cannot be read. The other seeds must run again."""
    with contextlib.suppress(OSError), path.open("rb") as lines:
        yield from _intact(lines)


def _intact(lines: Iterator[bytes], with_claims: bool = True) -> Iterator[SeedOutcome]:
    for line in lines:
        checksum, _, text = line.removesuffix(b"\n").partition(b" ")
        if not line.endswith(b"\n") or checksum != b"%08x" % zlib.crc32(text):
            return
        data = json.loads(text)
        yield SeedOutcome.from_data(data if with_claims else data | {"claims": []})
