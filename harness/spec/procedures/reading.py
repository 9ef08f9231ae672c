"""Reads the steps of a procedure from a schedule or a stored spec. Each function raises InputError."""

import re
from collections.abc import Mapping
from dataclasses import replace
from enum import StrEnum
from typing import Any

from fencepost.harness.spec.procedures.nemesis import fault_of, target_of
from fencepost.histories.errors import InputError
from fencepost.histories.text.suggestions import did_you_mean
from fencepost.histories.values import BOOLEAN, LIST, OBJECT, TEXT, WHOLE_NUMBERS, FieldReader, whole
from fencepost.model.configuration.checked import read_server_properties, read_topic_properties
from fencepost.model.configuration.checked_zookeeper import read_zookeeper_properties
from fencepost.model.configuration.cluster.precedence import MIN_ISR
from fencepost.model.configuration.features import (
    CHANGEABLE,
    FEATURES,
    LEVEL_NAMES,
    LOWEST_SIMULATED,
    METADATA_VERSION,
    metadata_level,
)
from fencepost.model.configuration.known import (
    is_known_to_brokers,
    known_zookeeper_names,
    server_fields,
    zookeeper_fields,
)
from fencepost.model.configuration.properties_file import Property
from fencepost.model.configuration.releases import named_release
from fencepost.model.configuration.startup import is_only_checked
from fencepost.model.procedures import settings as names
from fencepost.model.procedures.nodes import CLUSTER_ID_ZNODE
from fencepost.model.procedures.steps import (
    ABOVE_QUORUM,
    RELEASE,
    Action,
    Changes,
    Condition,
    Files,
    Group,
    NodeRole,
    Procedure,
    ProcedureStep,
)
from fencepost.model.zk_controller import znodes
from fencepost.nemesis.core.spellings import stored_times
from fencepost.nemesis.core.targets import ROLES as TARGET_ROLES
from fencepost.nemesis.kinds import KINDS
from fencepost.nemesis.kinds.administration import AdministrationKind

MOST_STEPS = 200
#: The faults of administration that are one request. A step of that name has the same fields.
_REQUESTS = {Action(name): kind for name, kind in KINDS.items() if isinstance(kind, AdministrationKind)}
#: Other names of steps, mostly those of the faults of administration.
_SYNONYMS: dict[str, dict[str, str]] = {
    "add-controller": {"do": Action.ADD_VOTER},
    "remove-controller": {"do": Action.REMOVE_VOTER},
    "unregister": {"do": Action.UNREGISTER_BROKER},
    "add-broker": {"do": Action.ADD, "as": NodeRole.BROKER},
}
#: An action -> the fields that it needs, and those that it may have.
_FIELDS: dict[Action, tuple[tuple[str, ...], tuple[str, ...]]] = {
    **dict.fromkeys(Action, (("node",), ())),
    Action.START: (("node",), ("settings", "until", RELEASE)),
    Action.RESTART: (("node",), ("settings", "until", RELEASE)),
    Action.ADD: (("node", "as"), ("settings", "until", "initial_voters", RELEASE)),
    Action.FORMAT: (("node",), ("settings", "initial_voters", "files", RELEASE)),
    Action.WIPE: (("node",), ("files",)),
    Action.RESTORE: (("node",), ("from", "files")),
    Action.UPGRADE_FEATURE: (("feature",), ("level",)),
    Action.DOWNGRADE_FEATURE: (("feature", "level"), ()),
    Action.STOP_QUORUM: ((), ()),
    Action.SET_ZNODE: (("path", "value"), ()),
    Action.DELETE_ZNODE: (("path",), ()),
    Action.WAIT: ((), ("until", "for", "for_us")),
    **{action: (kind.needs, kind.may) for action, kind in _REQUESTS.items()},
}
_IDS = r"\d{1,9}(?:@[\w.:\[\]-]+)?(?:, ?\d{1,9}(?:@[\w.:\[\]-]+)?)*"
_PATH = r"(?:/[\w.<>-]+)+"
#: A setting of a node's membership -> the pattern of its values, and an example.
_VALUES = {
    names.ROLES: ("broker|controller|broker, ?controller|controller, ?broker", '"broker"'),
    names.NODE_ID: (r"\d{1,9}", "4"),
    names.CLUSTER_ID: (r"[\w+/=-]{1,60}", '"another"'),
    names.MIGRATION: ("true|false", "true"),
    names.VOTERS: (f"{_IDS}|{names.ALL_CONTROLLERS}", 'the node ids "101,102", or "controllers"'),
    names.BOOTSTRAP_SERVERS: (f"{_IDS}|{names.ALL_CONTROLLERS}", 'the node ids "101,102", or "controllers"'),
    names.CONNECT: (
        f"(?:{_IDS}|{names.ALL_ZOOKEEPERS})(?:{_PATH}|/)?",
        'the node ids "201,202/chroot", or "zookeepers"',
    ),
    names.SERVERS: (f"{_IDS}|{names.ALL_ZOOKEEPERS}", 'the node ids "201,202", or "zookeepers"'),
}
#: The znodes that a step can set -> the pattern of their text, or the fields of their JSON.
_ZNODES: dict[str, str | tuple[str, ...]] = {
    znodes.CONTROLLER_EPOCH: rf"\d{{1,9}}|{ABOVE_QUORUM}",
    CLUSTER_ID_ZNODE: _VALUES[names.CLUSTER_ID][0],
    znodes.CONTROLLER: znodes.ControllerZnode._fields,
    znodes.MIGRATION: znodes.MigrationZnode._fields,
    f"{znodes.TOPICS}/TOPIC/partitions/N/state": ("leader", "leader_epoch", "controller_epoch", "isr"),
}


def is_procedure(data: Any) -> bool:
    """Return whether the content of a schedule's file has steps."""
    return isinstance(data, dict) and (isinstance(data.get("steps"), list) or isinstance(data.get("procedure"), dict))


def is_of_zookeeper(setting: str) -> bool:
    """Return whether a setting is one of a ZooKeeper server."""
    is_known = setting in known_zookeeper_names() and "." not in setting
    return is_known or setting == names.SERVERS or setting in zookeeper_fields()


def stored_procedure(data: Any, where: str) -> Procedure:
    """Read the field `procedure` of a spec."""
    reader, steps = FieldReader(data, where, "the procedure"), StepReader(where, is_stored=True)
    procedure = Procedure(steps.read(reader.take("steps", LIST)))
    is_before_3_8 = reader.take("checks_stored_voters", BOOLEAN, False)  # as 0.5.0 stored it
    procedure = replace(
        procedure,
        nodes=steps.nodes(reader.take("nodes", OBJECT, {})),
        cluster_id=reader.take("cluster_id", TEXT, procedure.cluster_id),
        chroot=reader.take("chroot", TEXT, ""),
        other_release=reader.take("other_release", TEXT, "3.7" if is_before_3_8 else ""),
        varies_starts=reader.take("varies_starts", BOOLEAN, False),
        load_period_us=reader.take("load_period_us", whole(0), 0),
        writable_topics=tuple(map(str, reader.take("writable_topics", LIST, []))),
        untested=tuple(map(str, reader.take("untested", LIST, []))),
    )
    if level := reader.take("metadata_version", whole(0), 0):
        procedure = replace(procedure, metadata_version=read_metadata_level(level, f"{where}: metadata_version"))
    reader.finish()
    return procedure


class StepReader:
    """Reads and checks the steps of a procedure.

    is_stored: the steps are those of a spec, which can have the folders of a planned change.
    minimum: the cluster's min.insync.replicas before the first step, for which a step can write "current".
    not_modelled: the settings that were dropped, because they have no effect here and may hold a secret.
    """

    def __init__(self, source: str, is_stored: bool = False, minimum: int | None = None) -> None:
        self._source, self._is_stored, self._minimum = source, is_stored, minimum
        self.not_modelled: dict[str, list[str | None]] = {}

    def read(self, steps: list[Any]) -> tuple[ProcedureStep, ...]:
        """Return the steps of the field `steps`."""
        if not 0 < len(steps) <= MOST_STEPS:
            raise InputError(f"{self._source}: steps has {len(steps)} entries; give 1 to {MOST_STEPS}")
        return tuple(self._step(data, f"{self._source}: step {number}") for number, data in enumerate(steps, 1))

    def nodes(self, data: Mapping[str, Any]) -> dict[int, Changes]:
        """Return the own settings of each node."""
        for name in data:
            if not re.fullmatch(r"[0-9]{1,9}", name):
                raise InputError(f"{self._source}: nodes has the key {name!r:.60}; it must be a node id")
        return {int(name): self._settings(settings, f"{self._source}: node {name}") for name, settings in data.items()}

    def _step(self, data: Any, where: str) -> ProcedureStep:
        if not isinstance(data, dict) or "do" not in data:
            raise InputError(f'{where}: must be an object with "do", such as {{"do": "restart", "node": 1}}')
        data = {**data, **_SYNONYMS.get(str(data["do"]), {})}
        if "target" in data and "node" not in data:
            data["node"] = data.pop("target")
        action = _named(Action, data["do"], f"{where}: do")
        _check_fields(action, data, where)
        if action in _REQUESTS:
            return _request(action, data, where)
        if "feature" in data:
            return _feature_step(action, data, where)
        settings = self._settings(data.get("settings", {}), where)
        if RELEASE in data:
            settings = {**settings, RELEASE: _release(data[RELEASE], where)}
        nodes = _nodes(data["node"], where) if "node" in data else ()
        reader = FieldReader(stored_times(data, {"for": "for_us"}, where), where, "the step")
        step = ProcedureStep(
            action,
            nodes=nodes or (),
            target=data["node"] if nodes is None else "",
            settings=settings,
            role=_named(NodeRole, data["as"], f"{where}: as") if "as" in data else None,
            until=_named(Condition, data["until"], f"{where}: until") if "until" in data else None,
            duration_us=reader.take("for_us", whole(1), 0),
            initial_voters=tuple(reader.take("initial_voters", WHOLE_NUMBERS, [])),
            files=_named(Files, data["files"], f"{where}: files") if "files" in data else None,
            source=reader.take("from", whole(0), None),
            path=reader.take("path", TEXT, ""),
        )
        if action is Action.WAIT and bool(step.until) == bool(step.duration_us):
            raise InputError(f'{where}: wait needs either "until" or "for"')
        if "path" in data and not re.fullmatch(_PATH, step.path):
            raise InputError(
                f"{where}: path is {step.path!r:.60}; it must be a znode below the chroot, such as /controller"
            )
        return replace(step, value=_znode_value(step.path, data["value"], where)) if "value" in data else step

    def _settings(self, data: Any, where: str) -> Changes:
        if not isinstance(data, dict):
            raise InputError(f'{where}: settings must be an object, such as {{"min.insync.replicas": 2}}')
        changes: dict[str, str | None] = {}
        for written, value in data.items():
            name, text = names.NODE_ID if written == "broker.id" else written, setting_text(value)
            if name in _VALUES and text and not re.fullmatch(_VALUES[name][0], text, re.ASCII):
                raise InputError(f"{where}: {name} is {text!r:.60}; give a value such as {_VALUES[name][1]}")
            if name in CHANGEABLE:
                raise InputError(f"{where}: {name} is a feature, and no setting; use the step upgrade-feature")
            if name == RELEASE:
                changes[name] = _release(value, where)
            elif (name, text) == (MIN_ISR, "current") and self._minimum:
                changes[name] = str(self._minimum)
            elif name in _VALUES or (self._is_stored and is_only_checked(name)) or _is_kept(name, text, where):
                changes[name] = text
            else:
                self.not_modelled.setdefault(name, []).append(text)
        return changes


def _release(value: Any, where: str) -> str:
    if not isinstance(value, str) or not re.fullmatch(r"\d\.\d{1,2}(\.\d{1,2})?", value, re.ASCII):
        raise InputError(f'{where}: release is {value!r:.60}; give a text such as "4.1.1"')
    named_release(value, "kraft", f"{where}: release")
    return value if value.count(".") == 2 else f"{value}.0"


def read_metadata_level(value: Any, where: str) -> int:
    """Return the level of a metadata.version that can be simulated."""
    level = metadata_level(str(value)) if type(value) in (str, int) else None
    if level is None or level < LOWEST_SIMULATED:
        known = f'"{LEVEL_NAMES[LOWEST_SIMULATED]}" to "{LEVEL_NAMES[max(LEVEL_NAMES)]}"'
        raise InputError(f"{where} is {value!r:.60}; the simulated levels of {METADATA_VERSION} are {known}")
    return level


def _feature_step(action: Action, data: Mapping[str, Any], where: str) -> ProcedureStep:
    feature, level = data["feature"], data.get("level")
    if feature not in FEATURES:
        raise InputError(f"{where}: feature is {feature!r:.60}; {did_you_mean(str(feature), FEATURES)}")
    if feature not in CHANGEABLE:
        raise InputError(f"{where}: a change of {feature} is not simulated; try it with `real kafka --upgrade-to`")
    if "level" in data and feature == METADATA_VERSION:
        level = read_metadata_level(level, f"{where}: level")
    elif "level" in data and (type(level) is not int or level not in (0, 1)):
        raise InputError(f"{where}: level is {level!r:.60}; {feature} can be 0 or 1")
    return ProcedureStep(action, feature=feature, level=level)


def setting_text(value: Any) -> str | None:
    """Return a JSON value as a properties file has it."""
    if isinstance(value, list):
        return ",".join(map(str, value))
    return None if value is None else str(value).lower() if isinstance(value, bool) else str(value)


def _is_kept(name: str, text: str | None, where: str) -> bool:
    if name in ("log.dirs", "log.dir", "metadata.log.dir", "dataDir", "dataLogDir"):
        raise InputError(f"{where}: {name} is not modelled in a step; for a new, empty folder use the step format")
    if re.fullmatch(r"server\.\d+", name):
        raise InputError(f'{where}: {name}: give the whole list instead, such as "servers": "201,202,203"')
    if text is None and (is_of_zookeeper(name) or is_known_to_brokers(name) or name in server_fields()):
        return name in server_fields() or name in zookeeper_fields() or is_only_checked(name)
    properties = [Property(name, text or "", where)]
    if is_of_zookeeper(name):
        return name in read_zookeeper_properties(properties, typed=True).modelled
    return name in read_server_properties(properties).modelled or is_only_checked(name)


def _named[SomeName: StrEnum](kind: type[SomeName], value: Any, where: str) -> SomeName:
    if value not in list(kind):
        raise InputError(f"{where} is {value!r:.60}; {did_you_mean(str(value), list(map(str, kind)))}")
    return kind(value)


def _check_fields(action: Action, data: Mapping[str, Any], where: str) -> None:
    needed, optional = _FIELDS[action]
    known = ("do", "comment", *needed, *optional)
    for name in data:
        if name not in known:
            raise InputError(f"{where}: {action} has no field {name!r:.60}; {did_you_mean(name, known)}")
    for name in needed:
        if name not in data:
            raise InputError(f'{where}: {action} needs the field "{name}"')


def _request(action: Action, data: Mapping[str, Any], where: str) -> ProcedureStep:
    step = ProcedureStep(action, request={name: value for name, value in data.items() if name not in ("do", "comment")})
    if (setting := fault_of(step, where).setting) is not None:
        name, _, value = setting.partition("=")
        read_topic_properties([Property(name, value, f"{where}: setting")])
    return step


def _nodes(value: Any, where: str) -> tuple[int, ...] | Group | None:
    """Read the field `node`. Return None if it is the target of a fault, such as "leader orders-0"."""
    node_ids = [value] if type(value) is int else value
    if node_ids and isinstance(node_ids, list | tuple) and all(type(node) is int for node in node_ids):
        return tuple(dict.fromkeys(node_ids))
    if value in list(Group):
        return Group(value)
    if not isinstance(value, str) or not set(value.lower().split()[:1]) & {*TARGET_ROLES, "active", "standby"}:
        choices = f'an id, a list of ids, a target such as "leader orders-0", or one of {", ".join(Group)}'
        raise InputError(f"{where}: node is {value!r:.60}; give {choices}")
    target_of(value, f"{where}: node")
    return None


def _znode_value(path: str, value: Any, where: str) -> str | Mapping[str, Any]:
    form = _ZNODES.get(re.sub(r"[^/]+/partitions/\d+", "TOPIC/partitions/N", path))
    if form is None:
        raise InputError(f"{where}: {path} cannot be set; use one of {', '.join(_ZNODES)}")
    if isinstance(form, str):
        if not re.fullmatch(form, str(value), re.ASCII):
            raise InputError(f"{where}: value is {value!r:.60}; give a number for an epoch, or a word for an id")
        return str(value)
    reader = FieldReader(value, where, "value")
    fields = {name: reader.take(name, WHOLE_NUMBERS if name == "isr" else whole(-1), None) for name in form}
    reader.finish()
    if not value:
        raise InputError(f"{where}: value is empty; give some of {', '.join(form)}")
    return {name: number for name, number in fields.items() if number is not None}
