"""Hypothesis strategies for what the clients of a simulated Kafka cluster do in a user's test.

A workload is a list of operations, which the test passes to `cluster.run`. An operation is a dict such as `{"at_us":
1010000, "client": 0, "f": "produce", "topic": "orders", ...}`: its start in virtual time, its client, its *function*
`f`, and that function's fields. `key` names its object: a topic, a partition or a transactional id.

The fields are not drawn one by one. `_variants` lists a few ready-made sets of fields for each function, the simplest
first, and Hypothesis samples from that list. So an operation shrinks to a simpler and earlier one of a lower-numbered
client, and a workload to fewer operations.

`framed` then adds what the checkers need around any workload: the creation of its topics, writes after the faults that
show whether the cluster has recovered, and final reads that show whether anything was lost.
"""

from collections.abc import Iterable, Sequence
from functools import cache
from itertools import product
from operator import itemgetter
from typing import Any

from hypothesis import strategies as st

from fencepost.harness.property.defaults import BEGIN_US, TOPICS, GeneratedCluster, partition_names
from fencepost.harness.property.strategies.clusters import marked_spec
from fencepost.harness.property.strategies.random_source import SEEDS, part_of
from fencepost.harness.runtime.frameworks.of_hypothesis import draw_chance
from fencepost.harness.spec.generators.clients import GROUPS, membership, partitions_of
from fencepost.harness.spec.generators.framing import creation_us, framed_from, needed_topics
from fencepost.harness.spec.generators.transactions import PIPELINE, PREFIX
from fencepost.harness.spec.operations.kinds import ASKED_SINGLY, ASKED_TOGETHER, KINDS
from fencepost.harness.spec.operations.reading import read_operation
from fencepost.harness.spec.operations.values import TOPIC_LIST
from fencepost.harness.spec.run_spec import RunSpec
from fencepost.harness.spec.topics import PARTITIONS
from fencepost.histories.errors import InputError
from fencepost.histories.text.suggestions import did_you_mean
from fencepost.histories.values import WrongValueError
from fencepost.histories.workload import Op
from fencepost.model.client.operation import READ_COMMITTED
from fencepost.model.kernel.randomness import Stream
from fencepost.nemesis.core.spellings import python_literal, short_time
from fencepost.nemesis.core.targets import RandomSource

#: Start times are multiples of this.
_AT_US = 10_000
#: The maximum number of operations in a burst, and the time between them.
_BURST, _BURST_GAP_US = 20, 20_000
#: The maximum number of transactions in a burst.
_TRANSACTION_BURST = 3
#: About so many operations make a steady load.
_STEADY_OPERATIONS = 30
#: The chance that a new workload of `transactions` is such a load.
_STEADY_SHARE = 0.8
#: The default for the maximum number of bursts in a workload.
_BURSTS = 10
#: The functions that can be generated, the simplest first.
FUNCTIONS = (
    "produce",
    "poll",
    "commit-offsets",
    "fetch-offsets",
    "subscribe",
    "describe-topics",
    "describe-config",
    "alter-config",
    "elect-leader",
    "reassign",
)
#: The default mix. As in most applications, most operations are writes.
USUAL = (*("produce",) * 15, *("poll",) * 4, *("commit-offsets",) * 3, *FUNCTIONS)
#: The mix of `transactions`. "transform" is a `txn` of a worker that copies the first topic to `OUTPUT`.
TRANSACTIONAL = ("txn", "txn", "txn", "transform", "transform", "produce", "poll", "fetch-offsets")
OUTPUT = "results"
#: A step of a transaction: wait for 200 ms. Other steps are ["send", topic, partition], ["poll"], ["flush"],
#: ["offsets"] to send the consumer's offsets, and ["lose-group", how] to drop out of the consumer group.
_PAUSE = ["pause", 200_000]
#: How a transaction ends. Half of them commit.
_ENDS = ("commit", "abort", "commit", "crash")


class ClientOperation(dict[str, Any]):
    """One operation of a workload, as in `spec.json`. Hypothesis prints it on one line, with a time such as "1.5s"."""

    def _repr_pretty_(self, printer: Any, cycle: bool) -> None:
        fields = dict(self)
        when = {"at": short_time(fields.pop("at_us"))} if "at_us" in fields else {}
        printer.text(python_literal(when | fields))


@st.composite
def operations(
    draw: st.DrawFn,
    clients: int | None = None,
    brokers: int | None = None,
    duration: str | None = None,
    topics: Sequence[str] = TOPICS,
    functions: Sequence[str] = USUAL,
) -> ClientOperation:
    """Generate one operation of one client.

    clients, brokers: their numbers; by default the cluster's.
    duration: the run's fault period, such as "4s"; by default the cluster's.
    topics: the topics' names.
    functions: the functions to choose from. Repeat a name to make it more frequent.
    """
    spec = marked_spec(None, GeneratedCluster(None, brokers, clients, duration))
    steps = max(1, (spec.duration_us - BEGIN_US) // _AT_US)
    at_us = BEGIN_US + _AT_US * draw(st.integers(0, steps - 1))
    return draw(operation_at(at_us, spec.shape.clients, spec.shape.brokers, topics, functions))


@st.composite
def operation_at(
    draw: st.DrawFn, at_us: int, clients: int, brokers: int, topics: Sequence[str], functions: Sequence[str]
) -> ClientOperation:
    """Generate one operation at a given time.

    It always uses two draws, because Hypothesis shrinks by deleting only short runs of draws.
    """
    check_topics(topics)
    f, fields = draw(st.sampled_from(_templates(tuple(functions), brokers, tuple(topics))))
    return _operation(at_us, draw(st.integers(0, clients - 1)), f, fields)


def steady_load(
    rng: RandomSource, spec: RunSpec, topics: Sequence[str], functions: Sequence[str]
) -> list[ClientOperation]:
    """Return random operations at even distances, throughout the spec's fault period."""
    check_topics(topics)
    templates = _templates(tuple(functions), spec.shape.brokers, tuple(topics))
    gap_us = _AT_US * max(1, spec.duration_us // _STEADY_OPERATIONS // _AT_US)
    times_us = range(BEGIN_US, spec.duration_us, gap_us)
    return [_operation(at_us, rng.below(spec.shape.clients), *_lasting(rng, templates)) for at_us in times_us]


def _lasting(rng: RandomSource, templates: Sequence[tuple[str, dict[str, Any]]]) -> tuple[str, dict[str, Any]]:
    """Choose an operation. Most transactions wait before they end, because faults seldom meet one that is prompt."""
    f, fields = rng.choice(templates)
    if "steps" in fields and _PAUSE not in fields["steps"] and rng.chance(3, 4):
        fields = {**fields, "steps": [*fields["steps"], _PAUSE]}
    return f, fields


def _operation(at_us: int, client: int, f: str, fields: dict[str, Any]) -> ClientOperation:
    if f in ("poll", "commit-offsets", "subscribe") or (f == "txn" and "topics" in fields):
        # It uses the client's consumer, whose group and group.instance.id follow from the client's number.
        fields = {**membership(client).to_data(), **fields}
    if f == "txn":
        # Each client has its own transactional id, unless the variant names a shared one.
        fields = {"key": f"{PREFIX}-{client}", **fields}
    elif f == "transform":
        f = "txn"
        fields = {"key": f"{PREFIX}-worker-{client}", **fields}
    if f in (*ASKED_TOGETHER, *ASKED_SINGLY):
        # A hand-written ("asked") operation must achieve something, or the run has tested too little. A generated one
        # may fail, for example because it meets a fault.
        fields = {**fields, "asked": False}
    return ClientOperation(read_operation({"at_us": at_us, "client": client, "f": f, **fields}, "the strategy"))


def check_topics(topics: Sequence[str]) -> None:
    """Raise InputError unless `topics` is a list of topic names. A string would give a topic for each letter."""
    try:
        TOPIC_LIST.read(topics)
    except WrongValueError:
        raise InputError(f"topics is {topics!r:.60}; it must be {TOPIC_LIST.allowed}") from None


def _examples(f: str, field: str) -> tuple[Any, ...]:
    """Return the declared sample values of an operation's field, such as (-1, 1, 0) for acks."""
    return KINDS[f].fields[field].examples


@st.composite
def workloads(
    draw: st.DrawFn,
    clients: int | None = None,
    brokers: int | None = None,
    duration: str | None = None,
    topics: Sequence[str] = TOPICS,
    functions: Sequence[str] = USUAL,
    max_size: int = _BURSTS,
) -> list[ClientOperation]:
    """Generate a workload: up to `max_size` bursts of one operation each, in time order.

    `operations` documents the other arguments.
    """
    one = operations(clients, brokers, duration, topics, functions)
    parts = draw(st.lists(bursts(one), max_size=max_size))
    return sorted([operation for part in parts for operation in part], key=itemgetter("at_us"))


@st.composite
def transactions(
    draw: st.DrawFn,
    clients: int | None = None,
    duration: str | None = None,
    topics: Sequence[str] = TOPICS,
    max_size: int | None = None,
) -> list[ClientOperation]:
    """Generate a workload of transactions, workers of an exactly-once pipeline, and plain writes and reads.

    It is `workloads` with the functions `TRANSACTIONAL`, which `faults_and_workloads` accepts too. Without `max_size`,
    most examples are instead a steady load, so that a fault at any time meets open transactions.
    """
    if max_size is None and draw_chance(_STEADY_SHARE):
        spec = marked_spec(None, GeneratedCluster(None, None, clients, duration))
        return draw(part_of(steady_load(Stream(draw(SEEDS), "transactions"), spec, topics, TRANSACTIONAL)))
    return draw(workloads(clients, None, duration, topics, TRANSACTIONAL, _BURSTS if max_size is None else max_size))


@st.composite
def bursts(draw: st.DrawFn, operation: st.SearchStrategy[ClientOperation]) -> list[ClientOperation]:
    """Repeat one operation in quick succession. Writes rotate through the partitions."""
    first, size = draw(operation), draw(st.integers(1, _BURST))
    if first["f"] == "txn":
        size = min(size, _TRANSACTION_BURST)
    burst = []
    for place in range(size):
        one = ClientOperation({**first, "at_us": first["at_us"] + place * _BURST_GAP_US})
        if first["f"] == "produce":
            one["partition"] = (first["partition"] + place) % PARTITIONS
        burst.append(one)
    return burst


def framed(workload: Iterable[dict[str, Any]], spec: RunSpec, topics: Sequence[str] = ()) -> list[dict[str, Any]]:
    """Return the workload with topic creation before it, and late writes and final reads after it.

    spec: the run's spec; its own workload is ignored.
    topics: are created even if no operation uses them.
    Raises InputError for an operation that is too late to run.
    """
    given = [Op.from_data(operation) for operation in workload]
    topics = tuple(
        dict.fromkeys([*TOPICS, *topics, *(topic for operation in given for topic in needed_topics(operation))])
    )
    return [operation.to_data() for operation in framed_from(creation_us(given, spec), given, topics, spec)]


@cache
def _templates(functions: tuple[str, ...], brokers: int, topics: tuple[str, ...]) -> list[tuple[str, dict[str, Any]]]:
    """List the operations to sample from, as (function, fields). A function that is named twice is more frequent."""
    variants = _variants(brokers, topics)
    for f in functions:
        if f not in variants:
            raise InputError(f"functions: {f!r:.60} cannot be generated; {did_you_mean(f, variants)}")
    longest = max(len(variants[f]) for f in functions)
    # Each function gets the same number of entries, regardless of its number of variants.
    return [(f, variants[f][place % len(variants[f])]) for place in range(longest) for f in functions]


def _variants(brokers: int, topics: tuple[str, ...]) -> dict[str, list[dict[str, Any]]]:
    """Return the possible fields of each function, the simplest first."""
    names = partition_names(topics)
    consumer = [{"topics": list(topics)}]
    return {
        "produce": _writes(topics),
        "poll": consumer,
        "commit-offsets": consumer,
        "subscribe": consumer,
        "txn": _transactions(topics),
        "transform": _transforms(topics[0]),
        "fetch-offsets": [
            {"group": group, "partitions": partitions_of(topics), "require_stable": stable}
            for stable in _examples("fetch-offsets", "require_stable")
            for group in GROUPS
        ],
        "describe-topics": [{}],
        "describe-config": [{"key": topic} for topic in topics],
        "alter-config": [
            {"key": topic, "name": "retention.ms", "value": str(days * 86_400_000)}
            for days in (1, 2, 3)
            for topic in topics
        ],
        "elect-leader": [
            {"key": name, "election_type": kind}
            for kind in _examples("elect-leader", "election_type")
            for name in names
        ],
        "reassign": [{"key": name, "replicas": order} for order in _assignments(brokers) for name in names],
    }


def _writes(topics: tuple[str, ...]) -> list[dict[str, Any]]:
    """Return the possible fields of a `produce`. Writes with acks=all, which must not be lost, come four times."""
    durable = [{"acks": -1, "idempotent": idempotent} for idempotent in _examples("produce", "idempotent")]
    weak = [{"acks": acks, "idempotent": False} for acks in _examples("produce", "acks") if acks != -1]
    choices = product(durable * 4 + weak, _examples("produce", "count"), topics, range(PARTITIONS))
    return [
        {"topic": topic, "partition": index, "count": count, **settings} for settings, count, topic, index in choices
    ]


def _assignments(brokers: int) -> list[list[int]]:
    """Return lists of two and of three consecutive brokers. A single replica may lose records in a power loss."""
    ring = list(range(1, brokers + 1)) * 2
    sizes = sorted({min(2, brokers), min(3, brokers)})
    return [ring[first : first + size] for size in sizes for first in range(brokers)]


def _transforms(topic: str) -> list[dict[str, Any]]:
    """Return the transactions that a consume-transform-produce worker can make.

    The worker is prompt, pauses, pauses after it has sent its offsets, or has left its group.
    """
    common = {"group": PIPELINE, "topics": [topic], "output": OUTPUT, "isolation_level": READ_COMMITTED}
    kinds: list[list[Any]] = [[], [_PAUSE], [["offsets"], _PAUSE], [["lose-group", "leave"], _PAUSE]]
    return [{"steps": steps, "end": end, **common} for end in _ENDS for steps in kinds]


def _transactions(topics: tuple[str, ...]) -> list[dict[str, Any]]:
    """Return the kinds of `txn`, the simplest first. All clients share one of the ids, and so fence each other."""
    first, last = ["send", topics[0], 0], ["send", topics[-1], 1]
    polls = {"topics": list(topics), "isolation_level": READ_COMMITTED}
    kinds: list[dict[str, Any]] = [
        {"steps": [first]},
        {"steps": [first, last]},
        {"steps": [first, ["flush"], last]},
        {"steps": []},
        {"steps": [first, _PAUSE, last]},
        {"steps": [first, ["poll"], last], **polls},
        {"steps": [first, ["send-too-large", topics[0], 0]]},
        {"steps": [first, _PAUSE, last], "key": PREFIX},
        {"steps": [first, ["pause", 1_000_000], last], "timeout_us": 300_000, "key": f"{PREFIX}-slow"},
    ]
    return [{**kind, "end": end} for end in _ENDS for kind in kinds]
