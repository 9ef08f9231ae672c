"""Generates `history-format.md`."""

import re
from collections.abc import Iterable

from docs.generate.markdown import page
from fencepost.histories.event import Event
from fencepost.histories.history import FORMAT
from fencepost.histories.vocabulary import APPLICATION_OPERATIONS, ENSEMBLE_OPERATIONS, MARKS, OPERATIONS
from fencepost.histories.vocabulary.observations import SECTIONS, Observation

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
        _bullets(re.findall(r"^ *(\w+): (.*)", Event.__doc__ or "", re.MULTILINE)),
        "`info` means an indeterminate result; that process id is never used again. Below, brackets after a name say "
        "what its `key` is. Braces list the fields of `value`, and parentheses those of `epochs`. `a→b` is an object "
        "that maps a to b.",
        "## Operations",
        "`records` lists record ids. In a client's answers, `node` is the broker and `offset` its metadata offset.",
        _bullets(OPERATIONS.items()),
        "In mode `zookeeper` the key is a znode, and `ok` has (session, version, zxid, owner) where known:",
        _bullets(ENSEMBLE_OPERATIONS.items()),
        "Each request of a real application is an operation, with {instance, connection, client_id, broker}:",
        _bullets(APPLICATION_OPERATIONS.items()),
        "## Faults",
        "`f` is the kind. `value` has the fault's fields, its position as `fault`, and the `nodes` that it hit. Three "
        "other names mark phases:",
        _bullets(MARKS.items()),
        "## Observations",
        "End offsets are exclusive; after a truncation `end_offset` is the new end. A partition is named "
        "`topic-index`, and `topic_id` distinguishes topics of the same name. A zxid is `epoch << 32 | counter`. "
        "`error` is set if a request was refused.",
        *(
            f"### {title}\n\n{_bullets((name, _describe(one)) for name, one in section.items())}"
            for title, section in SECTIONS.items()
        ),
    )


def _bullets(items: Iterable[tuple[str, str]]) -> str:
    return "\n".join(_bullet(name, text) for name, text in items)


def _bullet(name: str, text: str) -> str:
    """Return one entry, with the sentence "Key: ..." of its text moved behind the name."""
    key = re.search(r"Key: ([\w :]+)\.(?: |$)", text)
    if key is None:
        return f"- `{name}`: {text}"
    rest = text.replace(key[0], "", 1).strip()
    return f"- `{name}` [{key[1]}]" + (f": {rest}" if rest else "")


def _describe(observation: Observation) -> str:
    key, value, epochs = observation.key, observation.value, observation.epochs
    parts = (
        observation.meaning,
        key and f"Key: {key}.",
        value and f"{{{value}}}",
        epochs and f"({epochs})",
        observation.details,
    )
    return " ".join(filter(None, parts))
