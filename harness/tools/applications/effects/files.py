"""Reads the files in a run's directory as places. It follows no link, and changes nothing."""

import os
import re
import shutil
import sqlite3
import tempfile
from collections.abc import Iterator
from contextlib import closing, suppress
from pathlib import Path

from fencepost.harness.tools.applications.effects.databases import location_of
from fencepost.harness.tools.applications.effects.items import MOST_BYTES, Dump, Item, fields_of, text_of, unpacked
from fencepost.harness.tools.applications.effects.places import Demand, Demands, Kind, pattern_of
from fencepost.harness.tools.applications.effects.reading import documents_in

_PAGE_HEADER_BYTES = 8
_OPTION_CHANGES = 3
_SQLITE_HEADER = b"SQLite format 3\0"
_JOURNALS = ("-journal", "-wal")
_NO_DATA = (*_JOURNALS, "-shm", ".pid", ".lock", ".pyc")
_DATABASE_SUFFIXES = (".db", ".sqlite", ".sqlite3", ".duckdb", ".mdb")
_DATA_SUFFIXES = (*_DATABASE_SUFFIXES, ".csv", ".tsv", ".jsonl", ".ndjson", ".parquet")
_LOG_NAME = re.compile(r"(?i)(?<![a-z])(?:logs?|logfile|stdout|stderr)(?![a-z])")
_LOG_LINE = re.compile(r'\b(?:TRACE|DEBUG|INFO|WARN|WARNING|ERROR)\b|(?i:level"?[=:] ?"?(?:debug|info|warn|error))')
#: Kafka Streams restores the folder with this file from its changelogs.
_STREAMS_MARK = "kafka-streams-process-metadata"


class RunFiles:
    """The files of a directory at one moment.

    places: their items. A table goes by its location.
    data_files: those that are made for data, even if they are empty.
    unread: by place, why it was not read.
    """

    def __init__(self, directory: Path, demands: Demands) -> None:
        self.places: Dump = {}
        self.data_files: list[str] = []
        self.unread: dict[str, str] = {}
        self._left_bytes = MOST_BYTES
        for path in _files_in(directory):
            name = str(path.relative_to(directory))
            is_log = bool(_LOG_NAME.search(name)) and not name.endswith(_DATABASE_SUFFIXES)
            place = (Kind.LOG if is_log else Kind.FILE).place(pattern_of(name))
            # A log may be huge. But event_log.csv may be the whole work, so the user must be asked about it.
            is_plain_log = is_log and demands.of(place) is None and not name.endswith(_DATA_SUFFIXES)
            if is_plain_log or demands.of(place) is Demand.IGNORED:
                continue
            try:
                self._read(path, name, place)
            except (OSError, sqlite3.Error) as error:
                self.unread[place] = getattr(error, "strerror", None) or str(error)

    def _read(self, path: Path, name: str, place: str) -> None:
        with path.open("rb") as file:
            data = unpacked(file.read(self._left_bytes + 1))
        if len(data) > self._left_bytes:
            raise OSError(f"the run's files have more than {MOST_BYTES >> 20} MiB")
        self._left_bytes -= len(data)
        if data.startswith(_SQLITE_HEADER) or name.endswith(_DATA_SUFFIXES):
            self.data_files.append(pattern_of(name))
        if data.startswith(_SQLITE_HEADER):
            for table, rows in _tables_of(path).items():
                self.places.setdefault(location_of(Kind.TABLE.place(table), "", pattern_of(name)), []).extend(rows)
            return
        text = text_of(data)
        lines = text.splitlines()
        if 2 * sum(bool(_LOG_LINE.search(line)) for line in lines) > len(lines):
            place = Kind.LOG.place(pattern_of(name))
        # A binary file may keep old copies of its data, so it can show that an input is there, but not how often.
        documents = [{"": text}] if b"\0" in data else documents_in(text)
        if not documents and Item({}, name).context_tokens:  # its name is all that it says
            documents = [{}]
        self.places.setdefault(place, []).extend(Item(fields, name) for fields in documents)


def _files_in(directory: Path) -> Iterator[Path]:
    for folder, folders, names in os.walk(directory):
        folders.sort()
        if _STREAMS_MARK in names:
            folders.clear()
            continue
        paths = (Path(folder, name) for name in sorted(names) if not name.endswith(_NO_DATA))
        yield from (path for path in paths if path.is_file() and not path.is_symlink())


def _tables_of(path: Path) -> Dump:
    """Return the rows of each table of an SQLite file. An empty table is listed only if it was never written.

    Read a copy, because a reader locks the database, and rolls back the journal of a killed process.
    """
    with tempfile.TemporaryDirectory() as folder:
        for suffix in ("", *_JOURNALS):
            with suppress(FileNotFoundError):
                shutil.copyfile(f"{path}{suffix}", f"{folder}/copy{suffix}")
        with closing(sqlite3.connect(f"{folder}/copy")) as database:
            database.row_factory = sqlite3.Row
            database.text_factory = lambda data: data.decode(errors="replace")
            listing = "SELECT name, rootpage FROM sqlite_master WHERE type = 'table' AND rootpage"
            listing += " AND name NOT GLOB 'sqlite_*'"
            tables: Dump = {}
            roots = dict(map(tuple, database.execute(listing)))
            for name in roots:
                quoted = name.replace('"', '""')
                key = database.execute("SELECT name, type FROM pragma_table_info(?) WHERE pk", [name]).fetchall()
                # Only such a key is the number of the row.
                generated = frozenset(column for column, kind in key if kind.upper() == "INTEGER" and not key[1:])
                rows = database.execute(f'SELECT * FROM "{quoted}"')
                tables[name] = [Item(fields_of(dict(row)), generated=generated) for row in rows]
            [[page_bytes]] = database.execute("PRAGMA page_size")
        # Closing has moved the write-ahead log into the file.
        data = Path(folder, "copy").read_bytes()
    # The header counts all transactions, and those that change the schema. A few more may only set options.
    has_had_rows = int.from_bytes(data[24:28]) > int.from_bytes(data[40:44]) + _OPTION_CHANGES
    if has_had_rows and not any(tables.values()):
        return {}
    # A deleted row leaves its pointer in the table's first page, which is blank behind its header until then.
    return {
        name: rows
        for name, rows in tables.items()
        if rows or not any(data[(roots[name] - 1) * page_bytes + _PAGE_HEADER_BYTES : roots[name] * page_bytes])
    }


def data_files_in(directory: Path) -> dict[str, int]:
    """Return when each data file in a project's folder, or just below it, was changed, in nanoseconds."""
    changed_ns = {}
    for path in (*directory.glob("*"), *directory.glob("[!.]*/*")):
        with suppress(OSError):
            if path.name.removesuffix("-wal").endswith(_DATA_SUFFIXES):
                changed_ns[str(path)] = path.stat().st_mtime_ns
    return changed_ns
