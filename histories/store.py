"""The store: one directory for each run, and one JSON file for each campaign summary.

| file | content |
| --- | --- |
| `spec.json` | the run's spec, with its seed, schedule and workload |
| `history.jsonl` | the history (see `fencepost.histories.history`) |
| `results.json` | verdict, digest, violations and losses by design |
| `replay.txt` | the command that repeats the run |
| `recording.gz` | only of a real application: all that it sent, with its records |
| `output.json` | only of an application in virtual time: the lines that it printed |
| `command.json` | only of an application in virtual time: what runs it again, except the command line |
| `logs/1.log` | only of servers that Fencepost started: the log of each node |
| `report.html` | the report, written for a failure or on demand |

A run is written under a name that begins with `.unfinished-`, and renamed when it is completely on disk. So a killed
writer never leaves a partial run under a normal name. An earlier result of the same run is replaced, and files that the
user has added to its directory stay. If anything else has the name, a number is appended. Several processes can write
to one store at once.
"""

import contextlib
import gzip
import itertools
import json
import os
import re
import shlex
import shutil
import sys
import zlib
from collections.abc import Callable, Iterator, Mapping, Sequence
from pathlib import Path
from types import TracebackType
from typing import IO, Any

from fencepost.histories.errors import HistoryError, InputError, StoreError
from fencepost.histories.event import Event
from fencepost.histories.header import Header
from fencepost.histories.history import write_history
from fencepost.histories.streamed_json import json_rows, to_json_data
from fencepost.histories.text import flags
from fencepost.histories.text.decoding import decoded

SPEC, HISTORY, RESULTS, REPLAY, REPORT = "spec.json", "history.jsonl", "results.json", "replay.txt", "report.html"
RECORDING, OUTPUT, COMMAND, LOGS = "recording.gz", "output.json", "command.json", "logs"
#: Ends the name of the file in `logs` that has the stacks of a server's threads.
THREADS = ".threads"
#: The folder in `logs` that `replay --log` writes, and its file with the digest of that replay's history.
REPLAY_LOGS, REPLAY_DIGEST = "replay", "digest.txt"
UNFINISHED = ".unfinished-"
#: How much of a file is read to recognise it.
HEAD_BYTES = 65_536
#: Matches the start of every report that any version wrote.
REPORT_SIGNATURE = (
    rb"<!DOCTYPE html>\s*<html lang=\"en\">\s*<head>[^\0]{0,200}default-src 'none'; style-src 'sha256-"
    rb"[^\0]{0,4000}<title>[^<]* - Fencepost</title>"
)
#: The files of a run -> a regular expression for the start of their content, after decompression.
_SIGNATURES = {
    SPEC: rb"\{",
    HISTORY: rb'\{"header":',
    RESULTS: rb'\{.*"verdict":',
    REPLAY: rb"fencepost [^\n]*\n?\Z",
    RECORDING: rb"fencepost-recording ",
    OUTPUT: rb'\{"lines": \[\n',
    COMMAND: rb'\{"signature": ',
    REPORT: REPORT_SIGNATURE,
}
#: The field with which the `spec.json` of a failed run says so, even in a copy.
FAILURE = "failure"
_MOST_STREAMED_BYTES = 64 * 2**20


class RunWriter:
    """A context manager that writes one run. The run is kept only if `finish` is called.

    store: the directory of all runs; created if it is missing.
    name: such as `kraft-7`. If a different run has that name, `kraft-7-2` and so on is used.
    is_earlier: returns whether this run replaces the run in a directory; by default, if the specs are equal.
    can_replay: False if the spec may not give the same history again. An earlier INVALID run is then never replaced.
    Raises StoreError if something cannot be written.
    """

    def __init__(
        self,
        store: Path,
        name: str,
        spec: dict[str, Any],
        is_earlier: Callable[[Path], bool] | None = None,
        *,
        can_replay: bool = True,
    ) -> None:
        self._can_replay = can_replay
        self._store = store
        self._spec_text = _pretty(spec)
        self._name = name
        self._is_earlier = is_earlier or self._has_same_spec
        self.directory = self._unfinished = unfinished_path(store, name)
        with _as_store_error(store, "the run"):
            store.mkdir(parents=True, exist_ok=True)
            self.directory.mkdir()

    def __enter__(self) -> RunWriter:
        return self

    def __exit__(
        self, kind: type[BaseException] | None, error: BaseException | None, traceback: TracebackType | None
    ) -> None:
        shutil.rmtree(self._unfinished, ignore_errors=True)

    def history(self, header: Header, events: Sequence[Event]) -> str:
        """Write the spec and the history, and return the history's digest."""
        with _as_store_error(self._store, "the run"):
            _write(self.directory / SPEC, self._spec_text)
            with (self.directory / HISTORY).open("w", encoding="ascii") as file:
                written = write_history(file, header, events)
                _to_disk(file)
        return written

    def add(self, name: str, write: Callable[[Path], None]) -> None:
        """Write a further file, which only the user may read."""
        with _as_store_error(self._store, "the run"):
            (self.directory / name).touch(0o600)
            write(self.directory / name)

    def finish(self, results: dict[str, Any], command: str) -> Path:
        """Write the results and the replay command, give the run its final name, and return its directory.

        command: the replay command without the run's directory.
        """
        with _as_store_error(self._store, "the run"):
            _write(self.directory / RESULTS, _pretty(results))
            with _locked(self._store):
                directory = _free_path(self._store, self._name, "", self._may_replace)
                _write(self.directory / REPLAY, f"{command} {shlex.quote(str(directory))}\n")
                _replace_directory(self.directory, directory)
        self.directory = directory
        return directory

    def _may_replace(self, directory: Path) -> bool:
        """Return whether the directory has the earlier run, and no file of the user under a name that a run needs."""
        if not self._is_earlier(directory) or (not self._can_replay and _may_have_failed(directory)):
            return False
        logs = directory / LOGS
        if _has_server_logs(directory) and (logs.is_symlink() or logs.is_file()):
            return False
        return all(_is_run_file(directory / name) for name in _SIGNATURES if os.path.lexists(directory / name))

    def _has_same_spec(self, directory: Path) -> bool:
        spec = directory / SPEC
        try:
            return spec.is_file() and _as_input(spec.read_text(encoding="utf-8")) == _as_input(self._spec_text)
        except ValueError, RecursionError:
            return False


def _as_input(spec_text: str) -> object:
    """Return a spec without its failure, which another version may not find, and without its format."""
    data = json.loads(spec_text)
    return data | {"version": None, FAILURE: None} if isinstance(data, dict) else data


def add_to_results(run_directory: Path, fields: dict[str, Any]) -> None:
    """Add fields to the results of a stored run, atomically. Raises InputError or StoreError."""
    path, temporary = run_file(run_directory, RESULTS), unfinished_path(run_directory, RESULTS)
    with _as_store_error(run_directory.parent, "the run"):
        try:
            _write(temporary, _pretty(read_json(path) | fields))
            temporary.replace(path)
        finally:
            temporary.unlink(missing_ok=True)


def store_logs(run_directory: Path, logs: Mapping[str, str]) -> None:
    """Add the logs of real servers, by the names of their files, to a stored run. Raises StoreError."""
    with _as_store_error(run_directory.parent, "the servers' logs"):
        for name, text in logs.items():
            (run_directory / LOGS).mkdir(exist_ok=True)
            (run_directory / LOGS / name).write_text(text, encoding="utf-8")


def store_replay_logs(run_directory: Path, logs: Mapping[str, str], digest: str) -> Path:
    """Replace the logs of a stored run's last replay, and return their folder. Raises StoreError."""
    folder = run_directory / LOGS / REPLAY_LOGS
    with _as_store_error(run_directory.parent, "the replay's logs"):
        _delete_replay_logs(folder)
        folder.mkdir(parents=True, exist_ok=True)
        for name, text in {**logs, REPLAY_DIGEST: f"{digest}\n"}.items():
            if not name.endswith(THREADS):
                (folder / name).write_text(text, encoding="utf-8")
    return folder


def _delete_replay_logs(folder: Path) -> None:
    for file in list(folder.glob("*")):
        if file.name == REPLAY_DIGEST or re.fullmatch(r"[0-9]+\.log", file.name):
            file.unlink()
    with contextlib.suppress(OSError):
        folder.rmdir()


def store_summary(store: Path, name: str, summary: dict[str, Any], is_earlier: Callable[[Path], bool]) -> Path:
    """Write a campaign's summary to `name.json`, or to `name-2.json` and so on if that is taken.

    is_earlier: returns whether this summary replaces the one in a file. Returns the file; raises StoreError.
    """
    temporary = unfinished_path(store, name)
    try:
        with _as_store_error(store, "the campaign's summary"):
            with temporary.open("w", encoding="utf-8") as file:
                file.writelines(json_rows(summary))
                _to_disk(file)
            with _locked(store):
                path = _free_path(store, name, ".json", is_earlier)
                temporary.replace(path)
            return path
    finally:
        temporary.unlink(missing_ok=True)


def unfinished_path(directory: Path, name: str) -> Path:
    """Return a temporary path that is unique across threads, processes and machines."""
    return directory / f"{UNFINISHED}{name[:48]}-{os.getpid()}-{os.urandom(4).hex()}"  # a name has at most 255 bytes


def _free_path(store: Path, name: str, suffix: str, is_earlier: Callable[[Path], bool]) -> Path:
    """Return the first of name, name-2, name-3, ... that is free or holds an earlier result to replace."""
    paths = (store / f"{name}{'' if number == 1 else f'-{number}'}{suffix}" for number in itertools.count(1))
    return next(path for path in paths if not path.is_symlink() and (not path.exists() or is_earlier(path)))


def _replace_directory(directory: Path, destination: Path) -> None:
    """Rename the directory. An earlier run there is deleted only after that, and the user's files are taken over."""
    if not destination.exists():
        directory.rename(destination)
        return
    old = unfinished_path(destination.parent, f"old-{destination.name}")
    destination.rename(old)
    try:
        directory.rename(destination)
    except OSError:
        old.rename(destination)
        raise
    try:
        _delete_run_files(old)
    finally:
        for entry in list(old.iterdir()):
            if entry.name not in _SIGNATURES:
                entry.rename(destination / entry.name)
    with contextlib.suppress(OSError):
        old.rmdir()


def _delete_run_files(directory: Path) -> None:
    """Delete the files that Fencepost wrote into a run's directory, as far as that is possible."""
    with contextlib.suppress(OSError):
        if _has_server_logs(directory):
            _delete_replay_logs(directory / LOGS / REPLAY_LOGS)
            for log in list((directory / LOGS).iterdir()):
                if re.fullmatch(r"[0-9]+\.log", log.name):
                    log.unlink()
            (directory / LOGS).rmdir()
    for name in _SIGNATURES:
        with contextlib.suppress(OSError):
            (directory / name).unlink()


def _may_have_failed(directory: Path) -> bool:
    """Return whether a stored run is INVALID, or its verdict cannot be read."""
    try:
        return bool(read_json(directory / RESULTS)["verdict"] == "invalid")
    except InputError, KeyError, TypeError:
        return True


def _has_server_logs(directory: Path) -> bool:
    """Return whether the run is of real servers that Fencepost started. Logs in any other run are the user's."""
    try:
        spec = read_json(directory / SPEC)
        return "whole_kafka" in spec or ("target" in spec and not spec["setup"].get("bootstrap_server"))
    except InputError, AttributeError, KeyError, TypeError:
        return False


def _is_run_file(path: Path) -> bool:
    """Return whether Fencepost wrote this file, because it begins as a run's file of that name does.

    An empty file counts as Fencepost's, and a symbolic link never does.
    """
    if path.is_symlink() or not path.is_file():
        return False
    try:
        with gzip.open(path) if path.name == RECORDING else path.open("rb") as file:
            head = file.read(HEAD_BYTES)
    except OSError, EOFError, zlib.error:
        return False
    return not head or re.match(_SIGNATURES[path.name], head, re.DOTALL) is not None


@contextlib.contextmanager
def _locked(store: Path) -> Iterator[None]:
    """Lock the store while a process chooses and takes a name, if the system can lock a directory."""
    if sys.platform == "win32":
        yield
        return
    import fcntl

    descriptor = os.open(store, os.O_RDONLY)
    try:
        with contextlib.suppress(OSError):  # some network file systems cannot lock a directory
            fcntl.flock(descriptor, fcntl.LOCK_EX)
        yield
    finally:
        os.close(descriptor)


def run_file(run_directory: Path, name: str) -> Path:
    """Return the path of a file of a stored run. Raises InputError if the directory is not a complete run."""
    if run_directory.is_file():
        raise InputError(
            f"{run_directory}: a file, not a run directory; `fencepost check --model NAME` checks a "
            "history, and --report shows it"
        )
    if not run_directory.is_dir():
        raise InputError(f"{run_directory}: no such run directory; `fencepost run` prints where it stores a run")
    if run_directory.name.startswith(UNFINISHED):
        raise InputError(f"{run_directory}: an unfinished run (its writer was killed); run it again")
    path = run_directory / name
    if not path.is_file():
        raise InputError(f"{run_directory}: not a run directory: it has no {name}")
    return path


def history_file(path: Path) -> Path:
    """Return `path` if it is a file, or else the history in that run directory. Raises InputError."""
    if not path.exists():
        raise InputError(f"{path}: no such run directory or history")
    return run_file(path, HISTORY) if path.is_dir() else path


def read_json(path: Path) -> Any:
    """Return the content of a JSON file. Raises InputError, which names the file and the position."""
    try:
        with path.open("rb") as file:
            # Only a device or a pipe can be endless. A run's own files may be larger.
            content = file.read() if path.is_file() else file.read(_MOST_STREAMED_BYTES + 1)
        if len(content) > _MOST_STREAMED_BYTES and not path.is_file():
            raise InputError(f"{path}: has more than {_MOST_STREAMED_BYTES // 2**20} MiB; give a regular file")
        return json.loads(decoded(content), object_pairs_hook=lambda pairs: unique_fields(pairs, path))
    except OSError as error:
        raise InputError(f"{path}: cannot be read: {error.strerror or error}") from None
    except UnicodeDecodeError:
        raise InputError(f"{path}: not text in UTF-8 or UTF-16; save it as UTF-8") from None
    except RecursionError:
        raise InputError(f"{path}: nested too deep") from None
    except json.JSONDecodeError as error:
        if not error.doc.strip():
            raise HistoryError(f"{path}: the file is empty") from None
        where = f"{path} line {error.lineno} column {error.colno}"
        raise HistoryError(f"{where}: not JSON: {_json_mistake(error)}") from None


def _json_mistake(error: json.JSONDecodeError) -> str:
    """Return the parser's message, or our own for a trailing comma, where Python's depends on its version."""
    rest, before = error.doc[error.pos :].lstrip(), error.doc[: error.pos].rstrip()
    if rest[:1] == ",":
        rest, before = rest[1:].lstrip(), before + ","
    if rest[:1] in ("}", "]") and before.endswith(","):
        return f"take out the comma before {rest[0]}"
    return error.msg


def unique_fields(pairs: list[tuple[str, Any]], where: Path | str) -> dict[str, Any]:
    """Return the pairs as a dict. Raises InputError for a duplicate field."""
    read = dict(pairs)
    if len(read) < len(pairs):
        names = [name for name, _ in pairs]
        twice = next(name for name in names if names.count(name) > 1)
        raise InputError(f"{where}: an object has the field {twice!r:.60} twice; give it once")
    return read


@contextlib.contextmanager
def _as_store_error(store: Path, what: str) -> Iterator[None]:
    """Convert an OSError to a StoreError that says what could not be stored."""
    try:
        yield
    except OSError as error:
        raise StoreError(
            f"{store}: {what} cannot be stored: {error.strerror or error}; give another directory with {flags.STORE}"
        ) from None


def _write(path: Path, text: str) -> None:
    with path.open("w", encoding="utf-8") as file:
        file.write(text)
        _to_disk(file)


def _to_disk(file: IO[str]) -> None:
    file.flush()
    os.fsync(file.fileno())


def _pretty(data: Any) -> str:
    return json.dumps(data, indent=2, sort_keys=False, ensure_ascii=True, default=to_json_data) + "\n"
