"""`command.json` of a stored run: what `replay` needs to run the application again.

A stored run may come from anybody, and its command may do anything. So the file is signed with a key that only this
user has, and the command of a file without that signature runs only if the user asks for it.
"""

import base64
import contextlib
import hmac
import json
import os
import re
import secrets
import tempfile
from pathlib import Path
from typing import Any, NamedTuple

from fencepost.harness.application.deployment.planned_faults import faults_from_json, faults_to_json
from fencepost.harness.application.deployment.script import script_from_json, script_to_json
from fencepost.harness.application.effects.expected import effects_from_json
from fencepost.harness.application.processes.output_tail import without_secrets
from fencepost.harness.application.running.plan import RunCase
from fencepost.harness.application.sweep.input_cases import UNUSUAL
from fencepost.harness.application.virtual.preparation import Prepared
from fencepost.harness.runtime.command_secrets import secrets_in_command
from fencepost.harness.wire.codec.batches import ClientRecord
from fencepost.harness.wire.spec import Topic
from fencepost.histories.errors import InputError
from fencepost.histories.store import COMMAND, read_json

#: A run with a script has the second format, because a reader of the first would repeat it without.
_FORMAT, _SCRIPTED_FORMAT = 1, 2
#: Likewise for one with the effects that runs without faults have shown. Format 3 lacks the numbers of each input, and
#: format 4 the values that depend on its order.
_EFFECTS_FORMAT = 5
_KEY_BYTES = 32
#: Only a case of a library's sweep has slashes in the name of its run. The store replaces them.
_NAME = re.compile(r"(sweep/(producer|consumer|pipeline)/[\w:-]+/)?[^/\\]+")


class StoredCommand(NamedTuple):
    """What `command.json` keeps, so that a replay can run the application again.

    arguments: those of `fencepost`.
    directory: where it was started.
    sources: the digest of the application's source files.
    run: its seed and its faults.
    prepared: the topics and records that the setup had made.
    """

    arguments: list[str]
    directory: str
    sources: str
    run: RunCase
    prepared: Prepared | None


def may_store(arguments: list[str]) -> bool:
    """Return whether the command line has nothing that looks like a password or a token."""
    return not secrets_in_command(arguments, {}) and all(without_secrets(word) == word for word in arguments)


def write_command(command: StoredCommand, path: Path) -> None:
    """Write and sign `command.json`. Raises OSError."""
    run, prepared = command.run, command.prepared
    content: dict[str, Any] = {
        "format": _SCRIPTED_FORMAT if run.script else _FORMAT,
        "arguments": command.arguments,
        "directory": command.directory,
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
        content |= {"format": _EFFECTS_FORMAT, "effects": run.effects}
    if prepared is None:
        content |= {"topics": None, "records": None}
    else:
        topics = [[topic.name, topic.partitions, topic.replication_factor, topic.configs] for topic in prepared.topics]
        content |= {"topics": topics, "records": prepared.records}
    # Sign what a reader will get, in which bytes are Base64.
    content = json.loads(json.dumps(content, default=lambda data: base64.b64encode(data).decode()))
    path.write_text(json.dumps({"signature": _signature(content, _key(creates=True)), **content}) + "\n")


def read_command(run_directory: Path) -> tuple[StoredCommand, bool] | None:
    """Return a run's command and whether this user has stored it, or None if it has none. Raises InputError."""
    if not (path := run_directory / COMMAND).is_file():
        return None
    data = read_json(path)
    try:
        signature = data.pop("signature")
        if data["format"] not in range(_FORMAT, _EFFECTS_FORMAT + 1):
            raise InputError(
                f"{path}: format {data['format']!r:.20} cannot be read; this Fencepost reads 1 to {_EFFECTS_FORMAT}"
            )
        command = _command_of(data)
    except (AttributeError, KeyError, TypeError, ValueError):
        raise InputError(f"{path}: the stored command is damaged; delete this file to replay without it") from None
    expected_signature = _signature(data, _key(creates=False))
    return command, expected_signature is not None and signature == expected_signature


def _command_of(data: dict[str, Any]) -> StoredCommand:
    """Parse the content of `command.json`.

    Raises one of several errors if the data is not what `write_command` writes.
    """
    if not isinstance(data["arguments"], list) or not data["arguments"]:
        raise TypeError
    texts = [*data["arguments"], data["directory"], data["sources"], data["name"]]
    if any(type(text) is not str for text in texts) or not _NAME.fullmatch(data["name"]):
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
    return StoredCommand(list(data["arguments"]), data["directory"], data["sources"], run, prepared)


def _record(offset_delta: int, timestamp_ms: int, key: str | None, value: str | None, headers: Any) -> ClientRecord:
    pairs = tuple((base64.b64decode(name), _bytes(content)) for name, content in headers)
    return ClientRecord(int(offset_delta), int(timestamp_ms), _bytes(key), _bytes(value), pairs)


def _bytes(text: str | None) -> bytes | None:
    return None if text is None else base64.b64decode(text)


def _signature(content: dict[str, Any], key: bytes | None) -> str | None:
    return hmac.new(key, json.dumps(content).encode(), "sha256").hexdigest() if key else None


def _key(creates: bool) -> bytes | None:
    """Return the key with which this user's stored commands are signed, or None if there is none."""
    with contextlib.suppress(OSError, RuntimeError):
        state = os.environ.get("XDG_STATE_HOME", "")
        path = Path(state if os.path.isabs(state) else Path.home() / ".local/state", "fencepost", "replay-key")
        if creates and not path.exists():
            path.parent.mkdir(0o700, parents=True, exist_ok=True)
            # Several processes may get here at once. The first link wins.
            with (
                tempfile.NamedTemporaryFile(dir=path.parent, buffering=0) as file,
                contextlib.suppress(FileExistsError),
            ):
                file.write(secrets.token_bytes(_KEY_BYTES))
                os.link(file.name, path)
        return key if len(key := path.read_bytes()) == _KEY_BYTES else None
    return None
