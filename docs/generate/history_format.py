"""Generates `history-format.md`."""

import re
from collections.abc import Mapping, Sequence
from types import NoneType, UnionType
from typing import Any, Literal, Union, get_args, get_origin, is_typeddict

from docs.generate.markdown import page
from fencepost.histories.event import Event
from fencepost.histories.history import FORMAT
from fencepost.histories.vocabulary import (
    APPLICATION_OPERATIONS,
    ENSEMBLE_OPERATIONS,
    MARKS,
    OPERATIONS,
    SECTIONS,
    AppRequest,
    Injected,
    ZnodeOperation,
)
from fencepost.histories.vocabulary.declaration import Declared, Field

_HEADER = """\
- `format`; `mode`, `seed`, `profile` as in the spec.
- `controllers`, `brokers`, `voters`, `clients`, `zookeepers`: node ids.
- `properties`, `topic_config`: the configuration in Kafka's names and units.
- `timing`: its timeouts in microseconds.
- `times_divided_by`: the factor by which the times in `properties` and `timing` were shortened.
- `consumer_config`: the properties of consumers before Kafka 0.9.
- `producer_properties`: `acks`, if configured.
- `transactions`: true if clients use them.
- `application`: the `pipelines`, `allow` and `gaps` of `fencepost exec`.
- `observations`: those that can occur. A checker applies only if its inputs are among them.
- `excuses`: whether expected losses are tolerated.
- `recovery_us`: the time limits for the recovery of connections, quorum, brokers, replicas, groups and clients.
  Without it, recovery during faults is not checked.
- `api_timeout_us`: the clients' read timeout.
- `scheduled_faults`, `scheduled_operations`: their numbers. A valid run begins at least one of each.
- `has_final_reads`: a valid run begins at least one.
- `requested_faults`: the positions of the faults that a valid run must inject.
- `until_points`: the position and the point of each hand-written fault with an `until`.
- `asked_operations`: what [hand-written operations](operations.md#operations-that-test-nothing) must test.
  `asked_acks` has their `acks` other than -1. `service_operations` counts the operations that were added.
- `optional_writes`: a run may be valid although no produce succeeded.
- `asked`, `beyond`: the kinds with that [flag](schedules.md#faults), if any.
- `gaps`: on real clusters, what went wrong with the run itself; any entry prevents VALID. If `recovery_checked` is
  false, the recovery rules report no violation."""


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
        "`info` means an indeterminate result; that process id is never used again. Below, brackets after a name say "
        "what its `key` is. Braces list the fields of `value`, and parentheses those of `epochs`. `?` marks a field "
        "that may be absent. A field without a type is an integer, `[a]` is a list, and `a→b` is an object that maps a "
        "to b.",
        "## Operations",
        "`records` lists record ids. In a client's answers, `node` is the broker and `offset` its metadata offset.",
        _bullets(OPERATIONS),
        _describe(ZnodeOperation),
        _bullets(ENSEMBLE_OPERATIONS, ZnodeOperation),
        _describe(AppRequest),
        _bullets(APPLICATION_OPERATIONS, AppRequest),
        "## Faults",
        _describe(Injected),
        "These names mark phases:",
        _bullets(MARKS),
        "## Observations",
        "End offsets are exclusive; after a truncation `end_offset` is the new end. A partition is named "
        "`topic-index`, and `topic_id` distinguishes topics of the same name. A zxid is `epoch << 32 | counter`. "
        "`error` is set if a request was refused.",
        *(f"### {title}\n\n{_bullets(section)}" for title, section in SECTIONS.items()),
    )


def _bullets(events: Mapping[str, type[Declared]], common: type[Declared] = Declared) -> str:
    return "\n".join(f"- `{f}`{one.KEY and f' [{one.KEY}]'}: {_describe(one, common)}" for f, one in events.items())


def _describe(event: type[Declared], common: type[Declared] = Declared) -> str:
    """Return the event's docstring, with the fields that `common` does not have after its first paragraph."""
    fields = [field for attribute, field in event.FIELDS.items() if attribute not in common.FIELDS]
    value = ", ".join(_field(field) for field in fields if not field.is_epoch)
    epochs = ", ".join(_field(field) for field in fields if field.is_epoch)
    details = (event.__doc__ or "").partition("\n\n")[2].split()
    return " ".join(filter(None, (event.meaning(), value and f"{{{value}}}", epochs and f"({epochs})", *details)))


def _field(field: Field) -> str:
    kind = "int" if field.is_epoch else _type(field.type)
    if field.is_optional:
        kind = kind.removesuffix("/null")
    return field.name + "?" * field.is_optional + ("" if kind == "int" else f": {kind}")


def _type(annotation: Any) -> str:
    origin, parts = get_origin(annotation), get_args(annotation)
    if is_typeddict(annotation):
        return f"{{{', '.join(annotation.__annotations__)}}}"
    if origin is Literal:
        return "/".join(parts)
    if origin in (Union, UnionType):
        return "/".join(map(_type, parts))
    if origin in (Sequence, tuple):
        return f"[{','.join(map(_type, parts))}]"
    if origin in (Mapping, dict):
        return "object" if parts[1] is Any else "→".join(map(_type, parts))
    return {NoneType: "null", Any: "any"}.get(annotation) or annotation.__name__
