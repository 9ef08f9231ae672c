"""The inputs of a run with real clients, and their file.

The spec and the inputs decide the whole run. The inputs hold everything that the clients sent, so they hold the
application's records. Only what `security` takes out is missing.

The file is a gzip stream: the line `fencepost-recording 1`, the spec as one line of JSON, then the inputs. Each has a
header (time, kind, connection and length, big-endian) and its data.
"""

import gzip
import json
import struct
import zlib
from collections.abc import Iterator
from dataclasses import dataclass
from enum import IntEnum
from pathlib import Path
from types import NoneType
from typing import Any, NamedTuple

from fencepost.harness.wire.spec import WireSpec, wire_spec_from_data
from fencepost.histories.errors import InputError

VERSION = 1

_MAGIC = b"fencepost-recording "
_HEADER = struct.Struct(">qBII")
_MAX_SPEC_BYTES = 1 << 24
#: The memory that an input takes without its data.
INPUT_BYTES = 200


class Kind(IntEnum):
    """The kinds of input. All data except that of `DATA` is JSON."""

    #: A client has connected: [instance, broker].
    OPEN = 1
    #: A client has sent these bytes.
    DATA = 2
    #: A client has closed its connection.
    CLOSE = 3
    #: An instance reaches a broker at this address: [instance, broker, host, port].
    ADDRESS = 4
    #: The real time now, in milliseconds since 1970.
    CLOCK = 5
    #: More faults, as in a schedule.
    FAULTS = 6
    #: All faults so far end, and those that have not begun are cancelled.
    END_FAULTS = 7
    #: The clients are done. The cluster is healed and recovers.
    FINISH = 8
    #: What the driver of a client library has printed: [[f, value, key]]. `connection` is its instance.
    REPORTS = 9
    #: A connection has a principal without SASL: [principal, whether it needs no login].
    IDENTITY = 10
    #: The process of an instance has ended after SIGTERM. `connection` is the instance.
    EXITED = 11
    #: A step on a connection to a dependency, without its content: [the `f` of its event, instance, dependency].
    DEPENDENCY = 12
    #: Like `DEPENDENCY`, for an answer like an earlier one, of which none was lost yet.
    UNTRIED_ANSWER = 13
    #: Like `DEPENDENCY`, for a call that can be rejected. The name of its protocol follows.
    REJECTABLE_CALL = 14


_JSON_TYPES: dict[Kind, Any] = {
    Kind.OPEN: [int, int],
    Kind.ADDRESS: [int, int, str, int],
    Kind.CLOCK: int,
    Kind.DEPENDENCY: [str, int, str],
    Kind.UNTRIED_ANSWER: [str, int, str],
    Kind.REJECTABLE_CALL: [str, int, str, str],
    Kind.IDENTITY: [str, bool],
}


class Input(NamedTuple):
    """One input from outside the simulation, such as a client's bytes.

    It takes effect after all events up to `time_us`, which is virtual.
    """

    time_us: int
    kind: Kind
    connection: int = 0
    data: bytes = b""


@dataclass(frozen=True, slots=True)
class Recording:
    """The spec and the inputs of a run with real clients, which are all that a replay needs."""

    spec: WireSpec
    inputs: tuple[Input, ...]


def write_recording(recording: Recording, path: Path) -> None:
    """Write a recording. Raises OSError."""
    with path.open("wb") as raw, gzip.GzipFile("", "wb", 1, raw, mtime=0) as file:
        file.write(b"%s%d\n%s\n" % (_MAGIC, VERSION, json.dumps(recording.spec.to_data()).encode()))
        for step in recording.inputs:
            file.write(_HEADER.pack(step.time_us, step.kind, step.connection, len(step.data)) + step.data)


def read_recording(path: Path) -> Recording:
    """Read a recording. Raises InputError if it is missing, damaged or of another version."""
    try:
        with gzip.open(path) as file:
            first = file.readline(64)
            if not first.startswith(_MAGIC):
                raise InputError(f"{path}: this is not a recording of Fencepost")
            if (version := int(first.removeprefix(_MAGIC))) != VERSION:
                raise InputError(f"{path}: version {version} cannot be read; this Fencepost reads version {VERSION}")
            spec = wire_spec_from_data(json.loads(file.readline(_MAX_SPEC_BYTES)), str(path))
            return Recording(spec, tuple(_inputs(file, 2 * spec.limits.stored_bytes)))
    except EOFError, RecursionError, ValueError, gzip.BadGzipFile, struct.error, zlib.error:
        raise InputError(f"{path}: the recording is damaged; run the application again") from None
    except OSError as error:
        raise InputError(f"{path}: the recording cannot be read: {error.strerror}") from None


def _inputs(file: gzip.GzipFile, max_bytes: int) -> Iterator[Input]:
    """Yield the inputs. Raises ValueError if one is not valid."""
    last_us = 0
    while header := file.read(_HEADER.size):
        time_us, kind, connection, length = _HEADER.unpack(header)
        max_bytes -= INPUT_BYTES + length
        if max_bytes < 0 or time_us < last_us:
            raise ValueError
        step, last_us = Input(time_us, Kind(kind), connection, file.read(length)), time_us
        if len(step.data) != length or not _has_valid_data(step):
            raise ValueError
        yield step


def _has_valid_data(step: Input) -> bool:
    if step.kind == Kind.FAULTS:
        return isinstance(json.loads(step.data), list)
    if step.kind == Kind.REPORTS:
        reports = json.loads(step.data)
        return isinstance(reports, list) and all(
            isinstance(report, list) and list(map(type, report)) in ([str, dict, str], [str, dict, NoneType])
            for report in reports
        )
    if step.kind not in _JSON_TYPES:
        return True
    value = json.loads(step.data)
    return bool(_JSON_TYPES[step.kind] == (list(map(type, value)) if isinstance(value, list) else type(value)))
