"""Checks and converts the arguments of `LiveCluster`. All functions raise InputError."""

import re
import secrets
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import replace
from pathlib import Path
from typing import Any

from fencepost.checkers.kafka.application.checker import ALLOWANCES
from fencepost.harness.application.deployment.checking_commands import CheckingCommands
from fencepost.harness.application.deployment.course import Course, Outputs
from fencepost.harness.runtime.shell import ShellCommand
from fencepost.harness.simulation.spec import RunSpec, check_shape
from fencepost.harness.wire.contents import ContentSpec
from fencepost.harness.wire.spec import WIRE_PROPERTIES, Topic
from fencepost.histories.durations import read_duration
from fencepost.histories.errors import InputError
from fencepost.histories.fault_traits import Trait, has_trait
from fencepost.histories.plurals import count
from fencepost.model.bugs.catalogue import composer_with
from fencepost.model.configuration.checked import GivenProperties, classify_file
from fencepost.model.configuration.known import RELEASES
from fencepost.model.configuration.properties_file import PropertyError, read_properties_file
from fencepost.nemesis.core.targets import is_topic

SYNTAX = "KIND [TARGET] [FIELD=VALUE ...] [for DURATION]"
#: The duration of a fault that lasts until it is healed.
_UNTIL_HEALED = "24h"
#: A file has no ACLs, so its authorizer would refuse all clients.
_AUTHORIZATION = ("authorizer.class.name", "super.users", "allow.everyone.if.no.acl.found")
_LONGEST_S = 365 * 86_400


def read_broker_file(path: Path | str | None, mode: str) -> tuple[dict[str, str], list[str]]:
    """Return the settings of a broker's file that the cluster uses, and remarks."""
    if path is None:
        return {}, []
    given = classify_file(read_properties_file(Path(path)), "broker", RELEASES[0 if mode == "zk" else -1])
    if given.errors:
        raise PropertyError(*given.errors)
    return used_settings(given, str(path))


def used_settings(given: GivenProperties, path: str) -> tuple[dict[str, str], list[str]]:
    """Like `read_broker_file`, for a file that has been read."""
    used = {name: value for name, value in given.modelled.items() if name not in _AUTHORIZATION}
    used |= {
        name: item.value
        for name, item in given.items.items()
        if name in WIRE_PROPERTIES and not given.is_resolved(item)
    }
    if not used:
        raise InputError(f"{path}: it has no property that the simulated cluster uses; give a server.properties file")
    unused = [name for name in given.items if name not in used and name not in given.plugins]
    unused += [count(len(given.plugins), "unknown name")] * bool(given.plugins)
    return used, [*given.remarks, *[f"{path}: not used: {', '.join(unused)}"] * bool(unused)]


def several(given: Iterable[str]) -> Sequence[str]:
    """Return a list, also for a single text."""
    return [given] if isinstance(given, str) else list(given)


def as_texts(settings: Mapping[str, object] | None) -> dict[str, str]:
    """Return settings with their values as a properties file has them."""
    return {
        name: str(value).lower() if isinstance(value, bool) else str(value) for name, value in (settings or {}).items()
    }


def read_topics(topics: Iterable[str] | Mapping[str, int], topic_config: Mapping[str, object] | None) -> list[Topic]:
    """Read texts as for `--topic`, or a mapping from names to partitions. Raises InputError."""
    texts = [f"{name}:{number}" for name, number in topics.items()] if isinstance(topics, Mapping) else several(topics)
    configs = as_texts(topic_config)
    return [read_topic_argument(text, configs) for text in texts]


def read_topic_argument(text: str, configs: dict[str, str]) -> Topic:
    """Read `NAME[:PARTITIONS[:REPLICAS]]`."""
    name, *numbers = text.split(":")
    if len(numbers) > 2 or not all(number.isascii() and number.isdecimal() and len(number) < 10 for number in numbers):
        raise InputError(f"topic {text!r:.60}: write NAME, NAME:PARTITIONS or NAME:PARTITIONS:REPLICAS")
    partitions, replicas = (*map(int, numbers), -1, -1)[:2]
    return Topic(name, partitions, replicas, configs)


def read_time_us(name: str, given: str | float) -> int:
    """Read a time such as "30s", or a number of seconds."""
    seconds = read_duration(given) / 1_000_000 if isinstance(given, str) else given
    if not isinstance(seconds, int | float) or not 0 < seconds <= _LONGEST_S:
        raise InputError(f"{name} {given!r:.60}: it must be a time above 0 and within a year, such as 30s")
    return round(seconds * 1_000_000)


def read_pipeline(text: str) -> list[str]:
    """Read `INPUTS:OUTPUTS`. A side is topics with commas between them, or empty for the ids that a command prints."""
    sides = [[topic.strip() for topic in side.split(",")] if side else [] for side in text.split(":")]
    topics = [topic for side in sides for topic in side]
    if len(sides) != 2 or not topics or not all(map(is_topic, topics)) or len(set(topics)) < len(topics):
        raise InputError(
            f"pipeline {text!r:.60}: write INPUT:OUTPUT with different topics, such as orders:invoices or "
            "orders:invoices,orders.dlq"
        )
    return [",".join(side) for side in sides]


def read_allowances(allow: Iterable[str]) -> list[str]:
    """Read names such as `duplicates` and `duplicates:TOPIC`."""
    names = [name.strip() for text in several(allow) for name in text.split(",")]
    for name in names:
        kind, colon, topic = name.partition(":")
        if kind not in ALLOWANCES or (colon and not is_topic(topic)):
            raise InputError(
                f"allow {name!r:.60}: it must be one of {', '.join(ALLOWANCES)}; add :TOPIC to limit it to one topic"
            )
    return names


def read_course(
    pipelines: Iterable[str],
    expect: str,
    baseline: Outputs | None,
    allow: Iterable[str],
    recover_within: str | float | None,
) -> Course:
    """Read what is expected of the application. Raises InputError."""
    sides, allowances = list(map(read_pipeline, several(pipelines))), read_allowances(allow)
    within_us = None if recover_within is None else read_time_us("--recover-within", recover_within)
    return Course(sides, expect, baseline, allowances, within_us)


def read_commands(
    verify: str | None, input_ids: str | None, output_ids: str | None, timeout: str | float, variables: dict[str, str]
) -> CheckingCommands:
    """Read the command lines that check the application. Raises InputError."""

    def shell(option: str, text: str | None) -> ShellCommand | None:
        return None if text is None else ShellCommand(option, text)

    return CheckingCommands(
        shell("--verify", verify),
        shell("--input-ids", input_ids),
        shell("--output-ids", output_ids),
        read_time_us("--timeout", timeout) / 1_000_000,
        variables,
    )


def checked_run(run: RunSpec, bugs: Iterable[str]) -> RunSpec:
    """Return the spec with these known bugs. Raises InputError if its shape or a bug does not fit."""
    check_shape(run.shape, "the cluster")
    composer_with(names := tuple(several(bugs)), run.mode)
    return replace(run, bugs=names)


def contents_of(course: Course, key: str) -> ContentSpec:
    """Return what the history says about the records: hashes with a new salt, and more for the pipelines' topics."""
    related = (topic for pipeline in course.pipelines for side in pipeline for topic in side.split(","))
    return ContentSpec(secrets.token_hex(16), key, tuple(filter(None, related)), has_bodies=True)


def check_combination(course: Course, commands: CheckingCommands) -> None:
    """Refuse pipelines, expectations and commands that do not fit together."""
    for side, option, command, example in (
        (0, "--input-ids", commands.input_ids, ":events"),
        (1, "--output-ids", commands.output_ids, "orders:"),
    ):
        open_ended = [":".join(pipeline) for pipeline in course.pipelines if not pipeline[side]]
        if open_ended and command is None:
            raise InputError(f"pipeline {open_ended[0]}: name a topic on both sides, or give {option} COMMAND")
        if command is not None and len(open_ended) != 1:
            raise InputError(
                f"{option}: it needs exactly one pipeline with that side empty, such as --pipeline {example}"
            )
    if course.expect not in ("each", "baseline", "final"):
        raise InputError(f"expect {course.expect!r:.60}: it must be each, baseline or final")
    if course.expect != "each" and not course.pipelines:
        raise InputError(f"--expect {course.expect}: use it with --pipeline, which names the outputs to compare")
    if course.expect == "final" and commands.output_ids is not None:
        raise InputError(
            "--expect final: it compares the values of keys, and --output-ids prints only ids; use --verify"
        )
    if course.expect == "each" and course.baseline is not None:
        raise InputError("baseline: use it with expect='baseline' or expect='final'")


def typed_fault(line: str) -> dict[str, Any]:
    """Read a line such as `kill leader orders-0 for 5s` as a fault of a schedule file that begins at once."""
    kind, *words = line.split() or [""]
    if not kind:
        raise InputError(f"a fault is written {SYNTAX}")
    fault: dict[str, Any] = {"kind": kind, "at": "0s"}
    if words[-2:-1] == ["for"]:
        *words, _, fault["duration"] = words
    elif not has_trait(kind, Trait.INSTANT):
        fault["duration"] = _UNTIL_HEALED
    if has_trait(kind, Trait.MEETS_REQUESTS):
        words = _named_words(words)
    if target := [word for word in words if "=" not in word]:
        fault["target"] = f"node {target[-1]}" if re.fullmatch(r"(broker )?\d+", " ".join(target)) else " ".join(target)
    for name, _, value in (word.partition("=") for word in words if "=" in word):
        fault[name] = _value(name, value)
    return fault


def _named_words(words: list[str]) -> list[str]:
    """Turn `Produce with ERROR on TARGET` into `request=Produce error=ERROR TARGET`."""
    line = re.sub(r"^(\w+) with (\w+)", r"request=\1 error=\2", " ".join(words))
    line = re.sub(r"^([A-Z]\w*)(?= |$)", r"request=\1", line)
    return [word for word in line.split() if word != "on"]


def _value(name: str, text: str) -> Any:
    if name == "replicas" and re.fullmatch(r"\d{1,9}(,\d{1,9})*", text):
        return list(map(int, text.split(",")))
    if name == "other" and text.isdecimal():
        return f"node {text}"
    return (
        int(text)
        if re.fullmatch(r"-?\d{1,18}", text) and name != "topic"
        else ({"true": True, "false": False}.get(text, text))
    )
