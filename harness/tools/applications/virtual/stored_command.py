"""`command.json` of a stored run: what `replay` needs to run the application again.

The file has only the signature of the command line, which stays in the user's own state folder (see `private_state`).
A stored run may come from anybody, so the whole file is signed too. Without that signature, a command runs only if the
user asks for it.
"""

import base64
import json
import re
from pathlib import Path
from typing import Any, NamedTuple

from fencepost.harness.runtime.command_secrets import secrets_in_command
from fencepost.harness.runtime.private_state import keep_command, kept_command, signature_of
from fencepost.harness.tools.applications.deployment.planned_faults import faults_from_json, faults_to_json
from fencepost.harness.tools.applications.deployment.script import script_from_json, script_to_json
from fencepost.harness.tools.applications.effects.expected import effects_from_json
from fencepost.harness.tools.applications.processes.output_tail import without_secrets
from fencepost.harness.tools.applications.running.plan import RunCase
from fencepost.harness.tools.applications.sweep.input_cases import UNUSUAL
from fencepost.harness.tools.applications.virtual.preparation import Prepared
from fencepost.harness.wire.codec.batches import ClientRecord
from fencepost.harness.wire.spec import Topic
from fencepost.histories.errors import InputError
from fencepost.histories.store import COMMAND, read_json

#: Format 2 added scripts, and 3 to 5 the effects that runs without faults have shown. Those have the command line.
_FORMAT, _LAST_WITH_LINE = 6, 5
#: Only a case of a library's sweep has slashes in the name of its run. The store replaces them.
_NAME = re.compile(r"(sweep/(producer|consumer|pipeline)/[\w:-]+/)?[^/\\]+")


class CommandLine(NamedTuple):
    """The arguments of `fencepost`, and the directory in which it was started."""

    arguments: list[str]
    directory: str


class StoredCommand(NamedTuple):
    """What a replay needs to run the application again.

    line: None if it is not kept, or not for this user.
    sources: the digest of the application's source files.
    run: its seed and its faults.
    prepared: the topics and records that the setup had made.
    """

    line: CommandLine | None
    sources: str
    run: RunCase
    prepared: Prepared | None


def may_store(arguments: list[str]) -> bool:
    """Return whether the command line has no recognised secret. One that has is kept nowhere."""
    return not secrets_in_command(arguments, {}) and all(without_secrets(word) == word for word in arguments)


def write_command(command: StoredCommand, path: Path) -> None:
    """Write and sign `command.json`. Raises OSError."""
    run, prepared = command.run, command.prepared
    content: dict[str, Any] = {
        "format": _FORMAT,
        "line": command.line and keep_command(command.line._asdict()),
        "sources": command.sources,
        "name": run.name,
        "seed": run.seed,
        "faults": faults_to_json(run.faults),
        "instances": run.instances,
        "baseline": run.baseline,
        "only": run.only,
        "committing": run.committing,
        "reading": run.reading,
    }
    if run.script:
        content["script"] = script_to_json(run.script)
    if run.effects is not None and run.effects.consumers:
        content["effects"] = run.effects
    if prepared is None:
        content |= {"topics": None, "records": None}
    else:
        topics = [[topic.name, topic.partitions, topic.replication_factor, topic.configs] for topic in prepared.topics]
        content |= {"topics": topics, "records": prepared.records}
    # Sign what a reader will get, in which bytes are Base64.
    content = json.loads(json.dumps(content, default=lambda data: base64.b64encode(data).decode()))
    path.write_text(json.dumps({"signature": signature_of(content, creates_key=True), **content}) + "\n")


def read_command(run_directory: Path) -> tuple[StoredCommand, bool] | None:
    """Return a run's command and whether this user has stored it, or None if it has none. Raises InputError."""
    if not (path := run_directory / COMMAND).is_file():
        return None
    data = read_json(path)
    try:
        signature = data.pop("signature")
        if data["format"] not in range(1, _FORMAT + 1):
            raise InputError(
                f"{path}: format {data['format']!r:.20} cannot be read; this Fencepost reads 1 to {_FORMAT}"
            )
        is_own = signature is not None and signature == signature_of(data)
        line = data if data["format"] <= _LAST_WITH_LINE else kept_command(data["line"])
        command = _command_of(data, None if line is None else _line_of(line))
    except AttributeError, KeyError, TypeError, ValueError:
        raise InputError(f"{path}: the stored command is damaged; delete this file to replay without it") from None
    return command, is_own


def _line_of(data: dict[str, Any]) -> CommandLine:
    arguments, directory = data["arguments"], data["directory"]
    if (
        not isinstance(arguments, list)
        or not arguments
        or any(type(argument) is not str for argument in (*arguments, directory))
    ):
        raise TypeError
    return CommandLine(arguments, directory)


def _command_of(data: dict[str, Any], line: CommandLine | None) -> StoredCommand:
    """Parse the content of `command.json`.

    Raises one of several errors if the data is not what `write_command` writes.
    """
    if type(data["sources"]) is not str or not _NAME.fullmatch(data["name"]):
        raise TypeError
    baseline = data["baseline"] and {
        topic: [(_bytes(key), _bytes(value)) for key, value in records] for topic, records in data["baseline"].items()
    }
    faults = faults_from_json(data["faults"])
    run = RunCase(data["name"], abs(int(data["seed"])), faults, int(data["instances"]), baseline)
    run = run._replace(only=[abs(int(instance)) for instance in data.get("only", ())])
    run = run._replace(committing=list(map(str, data.get("committing", ()))))
    run = run._replace(reading=list(map(str, data.get("reading", ()))))
    if "script" in data:
        run = run._replace(script=script_from_json(data["script"], UNUSUAL))
    if "effects" in data:
        run = run._replace(effects=effects_from_json(data["effects"]))
    prepared = None
    if data["topics"] is not None:
        records = [
            (topic, int(index), [_record(*record) for record in share]) for topic, index, share in data["records"]
        ]
        prepared = Prepared([Topic(*topic_data) for topic_data in data["topics"]], records)
    return StoredCommand(line, data["sources"], run, prepared)


def _record(offset_delta: int, timestamp_ms: int, key: str | None, value: str | None, headers: Any) -> ClientRecord:
    pairs = tuple((base64.b64decode(name), _bytes(content)) for name, content in headers)
    return ClientRecord(int(offset_delta), int(timestamp_ms), _bytes(key), _bytes(value), pairs)


def _bytes(text: str | None) -> bytes | None:
    return None if text is None else base64.b64decode(text)
