"""The shrinking passes. Each makes one aspect of a failing run smaller or simpler. They repeat until none helps.

A pass proposes changed fields of the run's spec. `shrinker.accepts` runs the changed spec, and keeps it as
`shrinker.spec` if it still breaks the same rule. `minimise` finds a short sublist that is still accepted.

A fault starts at a time (`at_us`), or at a trigger (`at_point`): a failpoint, or the start or end of another fault. One
that `remains` is permanent. `shrinker.best` is the result of the last accepted run. Its `injected` maps the index of
each fault that was injected to its time and node.
"""

from collections.abc import Callable, Collection, Iterator, Sequence
from dataclasses import replace
from itertools import pairwise, takewhile
from operator import attrgetter
from typing import Any

from fencepost.harness.judging.shrinking.minimise import minimise
from fencepost.harness.judging.shrinking.shrinker import Shrinker
from fencepost.harness.judging.shrinking.steps import drop_steps
from fencepost.harness.spec.configuration import config_of
from fencepost.harness.spec.generated_cluster import GENERATED
from fencepost.harness.spec.shape_checks import reports_rebalances
from fencepost.histories.partition_names import topic_of
from fencepost.histories.text.durations import SECOND_US
from fencepost.histories.transaction_steps import Pause, Poll, Send, TransactionStep
from fencepost.histories.workload import Op
from fencepost.nemesis.core.events import FAULT_BEGAN, FAULT_ENDED, SENT, SENT_NEW, SENT_RARE
from fencepost.nemesis.core.faults import Fault, Trigger, at_time, triggered
from fencepost.nemesis.core.fields import FIELDS
from fencepost.nemesis.core.targets import is_partition
from fencepost.nemesis.kinds import KINDS
from fencepost.nemesis.schedule.reading import referred_to

type _Pass = Callable[[Shrinker], None]

#: The number of seeds to try for each candidate, once a single seed makes no more progress.
_SEEDS_TRIED = 3
#: With more faults than this, it takes too many runs to find the needed ones by halving.
_DENSE_FAULTS = 8
#: How many of the likeliest faults are then tried alone.
_LIKELY_FAULTS = (2, 6, 18)
#: The run is divided into this many parts to find out how much of its beginning can be removed.
_PARTS = 8
#: By this time, whole Kafka has created the first topics.
_TOPICS_EXIST_US = 2 * SECOND_US
#: The gap that `close_gaps` leaves between two start times, and how many of the longest gaps it tries.
_SHORT_GAP_US, _GAPS_TRIED = 300_000, 3
#: The fields of a shape that count the servers with the metadata, by mode.
_QUORUMS = {"kraft": ("controllers",), "zk": ("zookeepers",), "migration": ("controllers", "zookeepers")}
#: Optional fields of a fault; the fault is simpler without them.
_EXTRAS = ("delay_us", "direction", "until", "name")
#: The fields of a transaction that matter only if it polls.
_CONSUMER_FIELDS = ("group", "topics", "instance", "isolation_level")
#: Numeric fields of a fault, which are rounded to one significant digit.
_QUANTITIES = tuple(name for name, field in FIELDS.items() if isinstance(field.examples[0], int))


def shrink(shrinker: Shrinker) -> None:
    """Repeat the passes until a round has removed nothing, also with other seeds, or the budget is used up."""
    spec, is_costly = shrinker.spec, shrinker.spec.abilities.is_costly
    passes: Sequence[_Pass] = [step for step, if_costly in _PASSES if if_costly in (None, is_costly)]
    passes = passes if spec.procedure is None else _PASSES_OF_PROCEDURES
    removing = [step for step in passes if step in _REMOVING and not is_costly]
    while _gains(shrinker, passes, 1) or _gains(shrinker, removing, _SEEDS_TRIED):
        pass


def _gains(shrinker: Shrinker, passes: Sequence[_Pass], seeds: int) -> bool:
    """Run each pass once, with so many seeds for each candidate. Return whether the failure has become smaller."""
    shrinker.seeds, before = seeds, shrinker.size
    for shrinking_pass in passes:
        if shrinker.seconds_left:
            shrinking_pass(shrinker)
    return shrinker.size != before


def keep_related_faults(shrinker: Shrinker) -> None:
    """In a dense schedule, try only the few likeliest causes among its faults; then more, and all that are related."""
    schedule, related = shrinker.spec.schedule, shrinker.best.related
    if len(schedule) <= _DENSE_FAULTS:
        return
    sizes = [*(size for size in _LIKELY_FAULTS if size < len(related)), len(related)]
    kept = (_with_prerequisites(schedule, related[:size]) for size in sizes)
    shrinker.first_accepted({"faults": faults} for faults in kept if len(faults) < len(schedule))


def _with_prerequisites(schedule: Sequence[Fault], positions: Sequence[int]) -> list[Fault]:
    """Return these faults, and those that they wait for or take their targets from."""
    kept = referred_to(schedule, positions)
    return [fault for position, fault in enumerate(schedule) if position in kept]


def drop_all_faults(shrinker: Shrinker) -> None:
    """Try no faults at all. Many mistakes need none, and halving would take many runs to show that."""
    if shrinker.spec.schedule:
        shrinker.accepts(faults=[])


def drop_sized_writes(shrinker: Shrinker) -> None:
    """Try whole Kafka without the writes of `--rate`."""
    if any(operation.sizes for operation in shrinker.spec.operations):
        shrinker.accepts(workload=[operation for operation in shrinker.spec.operations if not operation.sizes])


def keep_the_subject(shrinker: Shrinker) -> None:
    """Try only the operations on the violation's topics and groups; then also those that write their input."""
    operations = shrinker.spec.operations
    subject = shrinker.best.subject
    own = [operation for operation in operations if subject & _objects_of(operation)]
    used = subject.union(*map(_objects_of, own))
    workloads = (
        [
            operation
            for operation in operations
            if _objects_of(operation) & (used if operation.f in preparing else subject)
        ]
        for preparing in (("create-topic",), ("create-topic", "produce"))
    )
    shrinker.first_accepted({"workload": workload} for workload in workloads if len(workload) < len(operations))


def _objects_of(operation: Op) -> set[str]:
    """Return the topics, groups and transactional ids that an operation names."""
    key = operation.key
    names = {key, key.rpartition(":")[2], operation.topic, operation.group, operation.output, *operation.topics}
    names.update(step.topic for step in operation.steps if isinstance(step, Send))
    names.update(topic for topic, _ in operation.partitions)
    names.update(topic for topic, _, _ in operation.offsets)
    if is_partition(key):
        names.add(topic_of(key))
    return names - {""}


def name_messages(shrinker: Shrinker) -> None:
    """Make each fault at `sent:new` or `sent:rare` name the type of message that triggered it.

    Otherwise removing any other message would move the fault.
    """
    for position, fault in enumerate(shrinker.spec.schedule):
        best = shrinker.best
        if fault.at_point is not None and fault.at_point.point in (SENT_NEW, SENT_RARE) and position in best.messages:
            time_us, sender = best.injected[position]
            first = Trigger(SENT + best.messages[position], after=fault.at_point.after)
            exact = replace(first, from_us=time_us, on={"role": "node", "id": sender})
            schedule = best.spec.schedule
            shrinker.first_accepted(
                {"faults": [*schedule[:position], triggered(fault, trigger), *schedule[position + 1 :]]}
                for trigger in (first, exact)
            )


def drop_after_violation(shrinker: Shrinker) -> None:
    """Remove the faults that were not injected before the violation, and the operations and time after it."""
    best = shrinker.best
    spec = best.spec
    faults = [fault for position, fault in enumerate(spec.schedule) if position in best.injected]
    workload = [operation for operation in spec.operations if operation.at_us <= best.end_us]
    ends_us = [(fault.at_us or 0) + fault.duration_us for fault in faults] + [operation.at_us for operation in workload]
    # A run that was not stopped at the violation failed in the final checks, and needs all that is left.
    until_us = best.end_us if best.detected_early else max(ends_us, default=0)
    whole_seconds_us = max(SECOND_US, -(-until_us // SECOND_US) * SECOND_US)
    fewer = {"faults": faults, "workload": workload}
    shorter = {"duration_us": min(whole_seconds_us, spec.duration_us)}
    changes: Sequence[dict[str, Any]] = (fewer | shorter, fewer, shorter)
    if (len(faults), len(workload)) == (len(spec.schedule), len(spec.operations)):
        changes = changes[-1:] if whole_seconds_us < spec.duration_us else ()
    shrinker.first_accepted(changes)


def fix_times(shrinker: Shrinker) -> None:
    """Give each fault of a causal chain the time at which it was injected, so that it needs no other fault."""
    injected = shrinker.best.injected
    faults = [
        _at_fixed_time(fault, *injected[position]) if position in injected else fault
        for position, fault in enumerate(shrinker.spec.schedule)
    ]
    if tuple(faults) != shrinker.spec.schedule:
        shrinker.accepts(faults=faults)


def _at_fixed_time(fault: Fault, time_us: int, node: int | None) -> Fault:
    """Return the fault at this time and node, if it waits for another fault's beginning or end."""
    if fault.at_point is None or fault.at_point.point not in (FAULT_BEGAN, FAULT_ENDED):
        return fault
    if fault.other and fault.other.get("role") in ("here", "peer"):
        return fault  # only the first of its two nodes is known
    # These targets mean the node at which the trigger fired, or its peer. Without a trigger they need an id.
    is_relative = fault.target.get("role") in ("here", "peer")
    return at_time(replace(fault, target={"role": "node", "id": node}) if is_relative else fault, time_us)


def drop_the_beginning(shrinker: Shrinker) -> None:
    """Remove as long a period as possible after the first topics are created, with everything that starts in it."""
    first = takewhile(lambda operation: operation.f.startswith("create-"), shrinker.spec.operations)
    from_us = max((operation.at_us for operation in first), default=0) + 1
    for parts in range(_PARTS - 1, 0, -1):
        by_us = (shrinker.best.end_us - from_us) * parts // _PARTS
        if by_us > 0 and shrinker.accepts(
            faults=_without(shrinker.spec.schedule, from_us, by_us),
            workload=_without(shrinker.spec.operations, from_us, by_us),
        ):
            return


def _without[Timed: (Fault, Op)](entries: Sequence[Timed], from_us: int, by_us: int) -> list[Timed]:
    """Drop the faults or operations that start in a period, and move the later ones earlier by its length."""
    kept: list[Timed] = []
    for entry in entries:
        if entry.at_us is None or entry.at_us >= from_us + by_us:
            kept.append(_earlier(entry, by_us))
        elif entry.at_us < from_us:
            kept.append(entry)
    return kept


def _earlier[Timed: (Fault, Op)](entry: Timed, by_us: int) -> Timed:
    if isinstance(entry, Op):
        times = vars(entry.only("at_us", "latest_us", "until_output_after_us"))
        moved: dict[str, Any] = {name: max(0, time_us - by_us) for name, time_us in times.items() if time_us}
        return entry | Op(**moved)
    begin_us = max(0, entry.begin_us - by_us)
    return triggered(entry, replace(entry.at_point, from_us=begin_us)) if entry.at_point else at_time(entry, begin_us)


def shorten_fault_period(shrinker: Shrinker) -> None:
    """End the fault period after its last fault and operation. Then remove as much of its beginning as possible."""

    def without(from_us: int, by_us: int) -> dict[str, Any]:
        spec = shrinker.spec
        faults, workload = _without(spec.schedule, from_us, by_us), _without(spec.operations, from_us, by_us)
        return {"faults": faults, "workload": workload, "duration_us": spec.duration_us - by_us}

    spec = shrinker.spec
    ends_us = [fault.begin_us + fault.duration_us for fault in spec.schedule]
    ends_us += [operation.at_us for operation in spec.operations if operation.at_us < spec.duration_us]
    end_us = (max(ends_us, default=0) // SECOND_US + 1) * SECOND_US
    if end_us < spec.duration_us:
        shrinker.accepts(**without(end_us, spec.duration_us - end_us))
    seconds = (shrinker.spec.duration_us - _TOPICS_EXIST_US) // SECOND_US
    lengths = dict.fromkeys(seconds * parts // 4 for parts in (3, 2, 1))
    shrinker.first_accepted(without(_TOPICS_EXIST_US, length * SECOND_US) for length in lengths if length > 0)


def make_steady(shrinker: Shrinker) -> None:
    """Replace random latencies by constant ones."""
    if not shrinker.spec.steady:
        shrinker.accepts(steady=True)


def drop_generated_settings(shrinker: Shrinker) -> None:
    """Remove the generated cluster settings that the failure does not need."""
    spec = shrinker.spec
    generated = [name for name, source in spec.sources.items() if source == GENERATED]

    def store_policy(names: Sequence[str]) -> dict[str, Any]:
        return {
            field: {
                name: value for name, value in getattr(spec, field).items() if name in names or name not in generated
            }
            for field in ("properties", "consumer_properties", "producer_properties", "zookeeper_properties", "sources")
        }

    minimise(generated, lambda lists: shrinker.first_accepted(map(store_policy, lists)))


def drop_faults(shrinker: Shrinker) -> None:
    """Remove as many faults as possible."""
    minimise(shrinker.spec.schedule, lambda lists: shrinker.first_accepted({"faults": faults} for faults in lists))


def drop_operations(shrinker: Shrinker) -> None:
    """Remove all operations of one kind, pipeline, topic or client; then as many others as possible."""
    for part_of in map(attrgetter, ("f", "output", "topic", "client")):
        for value in sorted(set(map(part_of, shrinker.spec.operations)) - {""}):
            rest = [operation for operation in shrinker.spec.operations if part_of(operation) != value]
            shrinker.accepts(workload=rest)
    for key in sorted({operation.key for operation in shrinker.spec.operations if operation.f == "txn"}):
        shrinker.accepts(workload=[operation for operation in shrinker.spec.operations if operation.key != key])
    minimise(
        shrinker.spec.operations,
        lambda lists: shrinker.first_accepted({"workload": workload} for workload in lists),
    )


def close_gaps(shrinker: Shrinker) -> None:
    """Shorten the periods in which no fault or operation starts, the longest first."""
    while shrinker.seconds_left:
        faults_us = [fault.at_us or 0 for fault in shrinker.spec.schedule]
        times = sorted({0, *faults_us, *(operation.at_us for operation in shrinker.spec.operations)})
        gaps = [(later - earlier, later) for earlier, later in pairwise(times)]
        if not any(_close(shrinker, gap_us, after_us) for gap_us, after_us in sorted(gaps, reverse=True)[:_GAPS_TRIED]):
            return


def _close(shrinker: Shrinker, gap_us: int, from_us: int) -> bool:
    """Try to move everything from `from_us` on earlier, by nearly the whole gap before it or by half of it."""

    def earlier[Timed: (Fault, Op)](entries: Sequence[Timed], by_us: int) -> list[Timed]:
        return [_earlier(entry, by_us) if (entry.at_us or 0) >= from_us else entry for entry in entries]

    if gap_us <= 2 * _SHORT_GAP_US:
        return False
    return any(
        shrinker.accepts(
            faults=earlier(shrinker.spec.schedule, by_us), workload=earlier(shrinker.spec.operations, by_us)
        )
        for by_us in (gap_us - _SHORT_GAP_US, gap_us // 2)
    )


def drop_nodes(shrinker: Shrinker) -> None:
    """Remove idle clients; then brokers, controllers and ZooKeeper servers, one at a time."""
    used = sorted({operation.client for operation in shrinker.spec.operations})
    if len(used) < shrinker.spec.shape.clients:
        workload = [operation | Op(client=used.index(operation.client)) for operation in shrinker.spec.operations]
        shape = replace(shrinker.spec.shape, clients=max(1, len(used)))
        shrinker.accepts(shape=shape, workload=workload)
    if shrinker.spec.shape.node_racks() or shrinker.spec.assignments:
        return  # racks and assignments refer to the nodes
    for name in ("brokers", *_QUORUMS[shrinker.spec.mode]):
        while getattr(shrinker.spec.shape, name) > 1:
            shape = replace(shrinker.spec.shape, **{name: getattr(shrinker.spec.shape, name) - 1})
            if not shrinker.accepts(shape=shape):
                break


def drop_nodes_in_any_timing(shrinker: Shrinker) -> None:
    """Like `drop_nodes`, with several seeds. With a node less, real Kafka places all replicas again."""
    seeds, shrinker.seeds = shrinker.seeds, _SEEDS_TRIED
    drop_nodes(shrinker)
    shrinker.seeds = seeds


def simplify_faults(shrinker: Shrinker) -> None:
    """Try a milder kind, no optional fields, the first hit of a failpoint, shorter durations and round numbers."""
    for position in range(len(shrinker.spec.schedule)):
        if position >= len(shrinker.spec.schedule):
            break  # a fault lost its name, which removed the faults that referred to it

        def change(changed: Fault, position: int = position) -> bool:
            faults = list(shrinker.spec.schedule)
            faults[position] = changed
            return shrinker.accepts(faults=faults)

        def current(position: int = position) -> Fault:
            return shrinker.spec.schedule[position]

        _simplify_fault(current, change, shrinker.kinds)


def _milder_kinds(kind: str) -> Iterator[str]:
    """Yield the kinds that may take the place of this one, the mildest last."""
    while (milder := KINDS[kind].milder) is not None:
        yield (kind := milder)


def _simplify_fault(current: Callable[[], Fault], change: Callable[[Fault], bool], kinds: Collection[str]) -> None:
    def simplify(**fields: Any) -> bool:
        simpler = replace(current(), **fields)
        return simpler != current() and change(simpler)

    for milder in [kind for kind in _milder_kinds(current().kind) if kind in kinds]:
        takes = (*KINDS[milder].needs, *KINDS[milder].may, *KINDS[milder].ignores)
        if not simplify(kind=milder, **dict.fromkeys(name for name in FIELDS if name not in takes)):
            break
    if current().remains:
        simplify(remains=None, duration_us=SECOND_US)
    for name in _EXTRAS:
        simplify(**{name: None})
    if (trigger := current().at_point) is not None:
        simplify(at_point=Trigger(trigger.point))
    while current().duration_us > 1000:
        if not simplify(duration_us=_rounded(current().duration_us // 2)):
            break
    simplify(duration_us=_rounded(current().duration_us))
    if (at_us := current().at_us) is not None:
        simplify(at_us=_rounded(at_us))
    for name in _QUANTITIES:
        if type(quantity := getattr(current(), name)) is int:
            simplify(**{name: _to_one_digit(quantity)})


def simplify_operations(shrinker: Shrinker) -> None:
    """Try fewer batches, single records and round times."""
    for position in range(len(shrinker.spec.operations)):
        for simpler in _simpler_fields(shrinker.spec.operations[position]):
            workload = list(shrinker.spec.operations)
            workload[position] |= simpler
            shrinker.accepts(workload=workload)


def _simpler_fields(operation: Op) -> Iterator[Op]:
    yield from (Op(batches=batches) for batches in (2, 1) if batches < operation.batches)
    if operation.linger_us != _rounded(operation.linger_us):
        yield Op(linger_us=_rounded(operation.linger_us))
    if operation.count > 1:
        yield Op(count=1)
    if operation.at_us != _rounded(operation.at_us):
        yield Op(at_us=_rounded(operation.at_us))


def simplify_transactions(shrinker: Shrinker) -> None:
    """Try fewer steps, single records, round pauses, the default timeout, one attempt and a commit."""
    for position in range(len(shrinker.spec.operations)):
        _simplify_transaction(shrinker, position)


def _simplify_transaction(shrinker: Shrinker, position: int) -> None:
    def current() -> Op:
        return shrinker.spec.operations[position]

    def having(operation: Op) -> dict[str, Any]:
        workload = shrinker.spec.operations
        return {"workload": [*workload[:position], operation, *workload[position + 1 :]]}

    if current().f != "txn":
        return
    minimise(
        current().steps,
        lambda lists: shrinker.first_accepted(having(current() | Op(steps=steps)) for steps in lists),
    )
    before = list(current().steps)
    steps = [_simpler_step(step) for step in before]
    if steps != before:
        shrinker.accepts(**having(current() | Op(steps=steps)))
    # The fields of each group are removed together.
    optional_groups: list[tuple[str, ...]] = [("timeout_us",), ("attempts",), ("end",)]
    polls = current().output or Poll() in steps
    if not polls:
        optional_groups.append(_CONSUMER_FIELDS)
    for names in optional_groups:
        if (simpler := current().without(*names)) != current():
            shrinker.accepts(**having(simpler))


def _simpler_step(step: TransactionStep) -> TransactionStep:
    if isinstance(step, Pause):
        return Pause(_to_one_digit(step.time_us))
    return replace(step, count=1) if isinstance(step, Send) else step


def simplify_members(shrinker: Shrinker) -> None:
    """Try consumers with fewer topics, and without restarts, pauses and settings of their own."""
    if not reports_rebalances(config_of(shrinker.spec), shrinker.spec.operations):
        return
    for topic in sorted({topic for operation in shrinker.spec.operations for topic in operation.topics}):
        workload = [
            operation | Op(topics=[other for other in operation.topics if other != topic] or operation.topics)
            if operation.topics
            else operation
            for operation in shrinker.spec.operations
        ]
        if tuple(workload) != shrinker.spec.operations:
            shrinker.accepts(workload=workload)
    for name in ("protocol", "assignor", "auto_commit", "by_regex", "restart", "busy_us"):
        for position in range(len(shrinker.spec.operations)):
            workload = list(shrinker.spec.operations)
            if workload[position].group and (simpler := workload[position].without(name)) != workload[position]:
                workload[position] = simpler
                shrinker.accepts(workload=workload)


def _to_one_digit(number: int) -> int:
    """Round towards zero to one significant digit: 1234 -> 1000, -25 -> -20."""
    step = int("1".ljust(len(str(abs(number))), "0"))
    return abs(number) // step * step * (1 if number > 0 else -1)


def _rounded(time_us: int) -> int:
    """Round down to a tenth of a second, or a shorter time to one significant digit."""
    step = 100_000
    while step > 1 and time_us < step:
        step //= 10
    return time_us // step * step


#: The first passes remove the load and the time after the violation, which makes each later run cheaper. Beside each
#: pass: whether it is only for costly runs, only for cheap ones, or (None) for both.
_PASSES = (
    (drop_after_violation, None),
    (drop_sized_writes, True),
    (keep_the_subject, None),
    (drop_all_faults, None),
    (keep_related_faults, None),
    (fix_times, None),
    (drop_the_beginning, False),
    (make_steady, False),
    (drop_generated_settings, False),
    (drop_faults, None),
    (name_messages, False),
    (shorten_fault_period, True),
    (drop_nodes_in_any_timing, True),
    (drop_operations, None),
    (close_gaps, False),
    (drop_nodes, False),
    (drop_generated_settings, True),  # it needs many runs
    (simplify_faults, None),
    (simplify_transactions, False),
    (simplify_operations, False),
    (simplify_members, False),
)
#: These are worth further seeds: without a part, all later random choices differ.
_REMOVING = (drop_faults, drop_steps, drop_operations, drop_nodes)
#: The steps name the nodes and decide the length, and only the whole workload shows that the cluster works.
_PASSES_OF_PROCEDURES = (drop_all_faults, drop_faults, drop_steps, simplify_faults)
