"""The logs of whole Kafka's servers and clients, merged by virtual time, and those that a replay has kept."""

import re
from collections.abc import Iterator, Mapping
from pathlib import Path

from fencepost.harness.results.violations.explanation import LogLine
from fencepost.histories.errors import InputError
from fencepost.histories.header import RELAYED_KAFKA, Header
from fencepost.histories.store import LOGS, REPLAY_DIGEST, REPLAY_LOGS

_FILE = re.compile(r"([0-9]+)\.log")
#: As `VirtualHost.log_text` writes it. A server in real time has the wall clock there, which no event has.
_ENTRY = re.compile(r"^\[(-?[0-9]+\.[0-9]{3}) s\] ", re.MULTILINE)
#: The further lines of a message have their time too, but no level.
_CONTINUATION = re.compile(r"\n\[-?[0-9]+\.[0-9]{3} s\] (?!(?:TRACE|DEBUG|INFO|WARN|ERROR|Exception in thread) )")


def merged_lines(header: Header, logs: Mapping[str, str]) -> list[LogLine]:
    """Return the entries of all servers and clients, the earliest first. logs: by the names of their files."""
    nodes = {*header.servers, *header.clients}
    named = ((int(found[1]), text) for name, text in logs.items() if (found := _FILE.fullmatch(name)))
    lines = [line for node, text in sorted(named) if node in nodes for line in _entries(node, text)]
    return sorted(lines, key=lambda line: line.time_us)


def _entries(node: int, text: str) -> Iterator[LogLine]:
    _, *parts = _ENTRY.split(_CONTINUATION.sub("\n", text))
    for time_s, entry in zip(parts[::2], parts[1::2], strict=True):
        yield LogLine(round(float(time_s) * 1_000) * 1_000, node, entry.rstrip())


def stored_lines(run_directory: Path, header: Header, digest: str | None) -> list[LogLine]:
    """Return the lines of a stored run, or those of its last `replay --log` if that had the same history.

    Raises InputError if a file cannot be read.
    """
    if header.target != RELAYED_KAFKA and (not header.virtual_time or header.target is None):
        return []
    folder, of_replay = run_directory / LOGS, run_directory / LOGS / REPLAY_LOGS
    try:
        if (of_replay / REPLAY_DIGEST).is_file() and _text(of_replay / REPLAY_DIGEST).strip() == digest:
            folder = of_replay
        return merged_lines(header, {file.name: _text(file) for file in folder.glob("*.log")})
    except OSError as error:
        raise InputError(f"{error.filename}: this log cannot be read: {error.strerror}; delete it") from None


def _text(file: Path) -> str:
    return file.read_text(encoding="utf-8", errors="replace")
