"""Generates `history-format.md`."""

import io
import re
from collections.abc import Mapping, Sequence
from types import NoneType, UnionType
from typing import Any, Literal, Union, get_args, get_origin, is_typeddict

from docs.generate.markdown import names_in_code, page, table
from fencepost.histories.event import Event
from fencepost.histories.history import FORMAT, write_history
from fencepost.histories.vocabulary import (
    APPLICATION_OPERATIONS,
    ENSEMBLE_OPERATIONS,
    MARKS,
    OPERATIONS,
    SECTIONS,
    AppRequest,
    Injected,
    KafkaOperation,
    ZnodeOperation,
)
from fencepost.histories.vocabulary.declaration import Declared, Field

_JSON_TYPES = {NoneType: "null", Any: "any", int: "integer", str: "string", bool: "boolean"}
_HEADER = """\
- `format`; `mode`, `seed`, `profile` as in the spec.
- `claims`: the kind and the subject of each [claim](output.md#claims). A header that has them
  must have every field for its kind of run.
- `controllers`, `brokers`, `voters`, `clients`, `zookeepers`: node ids.
- `properties`, `topic_config`: the configuration in Kafka's names and units.
- `timing`: its timeouts in microseconds.
- `times_divided_by`: the factor by which the times in `properties` and `timing` were shortened.
- `consumer_config`: the properties of consumers before Kafka 0.9.
- `producer_properties`: `acks` and the given settings, if configured.
- `transactions`: true if clients use them.
- `plugins`: the `file`, `digest` and `changes` of each plugin. `calls_of_changes` counts the calls of their methods,
  and `different_answers` those that differed from Kafka. `history_changed_by` has the other changes that made a
  difference, and `plugin_gaps` what the extra runs have found against VALID.
  `plugin_faults` has the positions of their faults' parts. With `is_one_of_many`, another run may test these.
  `waived_rules` are those that the changes break on purpose, and `private_overrides` their methods that are not public.
- `user_rules`: the `name`, `statement`, `file` and `digest` of each rule of the user, as in the spec.
- `application`: the `pipelines`, `allow` and `gaps` of `fencepost exec`.
- `observations`: those that can occur. A checker applies only if its inputs are among them.
- `late_answers`: how many requests a server answered after their senders had given up.
- `stale_requests`: how many requests between servers came with an old epoch. Most refusals are not events,
  so `refused_requests` counts them by the kind of epoch.
- `doubted_rules`: those that broke only with a flaw that no real server has shown. `is_flaw_confirmed` says whether the
  run passed once the flaw that its violations name was repaired.
- `excuses`: whether losses by design are tolerated.
- `recovery_us`: the time limits for the recovery of connections, quorum, brokers, replicas, groups and clients.
- `api_timeout_us`: the clients' read timeout.
- `scheduled_faults`, `scheduled_operations`: their numbers. A valid run begins at least one of each.
- `has_final_reads`: a valid run begins at least one.
- `final_reads`, `final_offsets`: the partitions, and the offsets of each group, that clients will read at the end.
- `operations`: the kinds in the workload. `begun_operations` has how many of each the clients began.
- `named_faults`: the kinds that a valid run must inject. `fired_faults` has the positions of those whose time came.
- `requested_faults`: the positions of the faults that a valid run must inject.
- `until_points`: the position and the point of each hand-written fault with an `until`.
- `asked_operations`: what [hand-written operations](operations.md#operations-that-test-nothing) must test.
  `asked_acks` has their `acks` other than -1, and `asked_entries` those that must each take effect.
  `service_operations` counts the operations that were added.
- `optional_writes`: a run may be valid although no produce succeeded.
- `keeps_producers`: no produce asks for a new producer, which would first look up the leader.
- `largest_record_bytes`: on whole Kafka, the largest value that a produce sends. Without it, any may be too large.
- `clients_ended_us`: on whole Kafka, when the clients were ended. Their groups are not checked afterwards.
- `asked`, `beyond`: the kinds with that [flag](schedules.md#faults), if any.
- `gaps`: on real clusters, what went wrong with the run itself; any entry prevents VALID, as do
  `simulated_violations` and `expects_failure`. With an entry in `doubts`, not even the violations count.
  `virtual_time` marks whole Kafka. If `recovery_checked` is false, the recovery rules report no violation."""


def render() -> str:
    return page(
        "History format",
        "`history.jsonl` is JSON Lines in ASCII, with sorted names and no spaces. Unset fields are omitted. This is "
        f"format {FORMAT}, which [later versions read](compatibility.md).",
        'The first line is `{"header":{...}}`. The events follow in order. The last line is '
        '`{"end":{"events":n,"digest":"...","header_digest":"..."}}`; without it the history is unfinished. The '
        "digest is the SHA-256 of the event lines, including newlines. `header_digest` is optional, and shows edits of "
        "the header.",
        "## Header",
        _HEADER,
        "## Events",
        "The first four fields are required. Numbers are integers.",
        "\n".join(f"- `{name}`: {text}" for name, text in re.findall(r"(?m)^ *(\w+): (.*)", Event.__doc__ or "")),
        "An `info` is an indeterminate result, and its process id is never used again. If a retry succeeds, its "
        "`ok` has the number of `unanswered` attempts, which can still take effect. Here a client writes a "
        "record, its leader is killed, and another broker takes over:",
        _example(),
        "The tables below list the fields of each event's `value`, and as `epochs.NAME` those of its `epochs`.",
        "## Operations",
        "`records` lists record ids. In a client's answers, `node` is the broker and `offset` its metadata offset. "
        "`entry` numbers an operation of `asked_entries`.",
        _entries(OPERATIONS, KafkaOperation),
        "## Operations on ZooKeeper",
        _describe(ZnodeOperation),
        _entries(ENSEMBLE_OPERATIONS, ZnodeOperation),
        "## Requests of applications",
        _describe(AppRequest),
        _entries(APPLICATION_OPERATIONS, AppRequest),
        "## Faults",
        _describe(Injected),
        "## Phases",
        "These events have the type `fault` too.",
        _entries(MARKS),
        "## Observations",
        "End offsets are exclusive; after a truncation `end_offset` is the new end. A partition is named "
        "`topic-index`, and `topic_id` distinguishes topics of the same name. A zxid is `epoch << 32 | counter`. "
        "`error` is set if a request was refused.",
        *(f"### {title}\n\n{_entries(section)}" for title, section in SECTIONS.items()),
    )


def _example() -> str:
    """Return some events as the writer of histories writes them."""
    write = {"acks": -1, "idempotent": False, "records": ["p0-0"]}
    kill = {"duration_us": 4_000_000, "fault": 0, "nodes": [2]}
    log = {"end_offset": 1, "epoch_start_offset": 1, "high_watermark": 1, "isr": [3, 1], "min_isr": 2}
    log |= {"replicas": [2, 3, 1], "topic_id": "orders@b13d55e97cac288d"}
    epochs = {"leader_epoch": 1, "partition_epoch": 1}
    events = [
        Event(0, 4_500_000, "invoke", "produce", process=0, key="orders-0", value=write),
        Event(1, 4_513_316, "ok", "produce", process=0, key="orders-0", value={**write, "base_offset": 0}),
        Event(2, 5_000_968, "fault", "kill", node=2, value=kill),
        Event(3, 5_993_289, "observe", "leader-start", node=3, key="orders-0", value=log, epochs=epochs),
    ]
    file = io.StringIO()
    write_history(file, {}, events)
    return "\n".join(["```json", *file.getvalue().splitlines()[1:-1], "```"])


def _entries(events: Mapping[str, type[Declared]], common: type[Declared] = Declared) -> str:
    return "\n\n".join(f"**`{f}`**: {_describe(one, common)}" for f, one in events.items())


def _describe(event: type[Declared], common: type[Declared] = Declared) -> str:
    """Return the event's docstring and key, and a table of the fields that `common` does not have."""
    text = " ".join((event.__doc__ or "").split()) + (f" Key: {event.KEY}." if event.KEY else "")
    rows = [_row(field) for attribute, field in event.FIELDS.items() if attribute not in common.FIELDS]
    return f"{text}\n\n{table(('Field', 'Type', 'Present'), rows)}" if rows else text


def _row(field: Field) -> tuple[str, str, str]:
    kind = "integer" if field.is_epoch else _type(field.type)
    return (
        f"`{'epochs.' * field.is_epoch}{field.name}`",
        (kind.removesuffix(" or null") if field.is_optional else kind)
        + "; the node's own measurement" * field.is_measured,
        "sometimes" if field.is_optional else "always",
    )


def _type(annotation: Any) -> str:
    origin, parts = get_origin(annotation), get_args(annotation)
    if is_typeddict(annotation):
        return f"object with {names_in_code(annotation.__annotations__)}"
    if origin is Literal:
        return " or ".join(f"`{part}`" for part in parts)
    if origin in (Union, UnionType):
        return " or ".join(map(_type, parts))
    if origin is tuple and ... not in parts:
        return f"\\[{', '.join(map(_type, parts))}\\]"
    if origin in (Sequence, tuple):
        return f"list of {_type(parts[0])}"
    if origin in (Mapping, dict):
        return "object" if parts[1] is Any else f"map to {_type(parts[1])}"
    return _JSON_TYPES.get(annotation) or annotation.__name__
