"""The shrinking passes. Each makes one aspect of a failing run smaller or simpler. They repeat until none helps.

A pass proposes changed fields of the run's spec. `shrinker.accepts` runs the changed spec, and keeps it as
`shrinker.spec` if it still breaks the same rule. `minimise` finds a short sublist that is still accepted. A record is a
fault or an operation, as a dict.

A fault starts at a time (`at_us`), or at a trigger (`at_point`): a failpoint, or the start or end of another fault. One
that `remains` is permanent. `shrinker.best` is the result of the last accepted run. Its `injected` maps the index of
each fault that was injected to its time and node.
"""

from collections.abc import Callable, Sequence
from dataclasses import replace
from itertools import pairwise, takewhile
from typing import Any

from fencepost.harness.search.shrinking.minimise import minimise
from fencepost.harness.search.shrinking.shrinker import Shrinker
from fencepost.harness.simulation.generated_cluster import GENERATED
from fencepost.harness.simulation.spec import config_of
from fencepost.harness.simulation.spec_checks import reports_rebalances
from fencepost.model.client.groups.membership import SETTING_FIELDS
from fencepost.nemesis.core.events import FAULT_BEGAN, FAULT_ENDED
from fencepost.nemesis.core.fields import FIELDS
from fencepost.nemesis.kinds import KINDS

Record = dict[str, Any]

_SECOND_US = 1_000_000
#: The number of seeds to try for each candidate, once a single seed makes no more progress.
_SEEDS_TRIED = 3
#: The run is divided into this many parts to find out how much of its beginning can be removed.
_PARTS = 8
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
    """Run all passes until none makes the failure smaller, or the budget is used up."""
    for seeds in (1, _SEEDS_TRIED):
        shrinker.seeds = seeds
        before = None
        while before != shrinker.spec and shrinker.seconds_left:
            before = shrinker.spec
            for one in _PASSES:
                one(shrinker)


def drop_after_violation(shrinker: Shrinker) -> None:
    """Remove the faults that were not injected before the violation, and the operations and time after it."""
    best = shrinker.best
    spec = best.spec
    faults = [fault for place, fault in enumerate(spec.faults or ()) if place in best.injected]
    workload = [operation for operation in spec.workload or () if operation["at_us"] <= best.end_us]
    shrinker.accepts(faults=faults, workload=workload)
    ends_us = [record.get("at_us", 0) + record.get("duration_us", 0) for record in [*faults, *workload]]
    # A run that was not stopped at the violation failed in the final checks, and needs all that is left.
    until_us = best.end_us if best.detected_early else max(ends_us, default=0)
    whole_seconds_us = max(_SECOND_US, -(-until_us // _SECOND_US) * _SECOND_US)
    if whole_seconds_us < spec.duration_us:
        shrinker.accepts(duration_us=whole_seconds_us)


def fix_times(shrinker: Shrinker) -> None:
    """Give each fault of a causal chain the time at which it was injected, so that it needs no other fault."""
    injected = shrinker.best.injected
    faults = [
        _at_fixed_time(fault, *injected[place]) if place in injected else fault
        for place, fault in enumerate(shrinker.spec.faults or ())
    ]
    if faults != shrinker.spec.faults:
        shrinker.accepts(faults=faults)


def _at_fixed_time(fault: Record, time_us: int, node: int | None) -> Record:
    """Return the fault at this time and node, if it waits for another fault's beginning or end."""
    if fault.get("at_point", {}).get("point") not in (FAULT_BEGAN, FAULT_ENDED):
        return fault
    # These targets mean the node at which the trigger fired, or its peer. Without a trigger they need an id.
    is_relative = fault.get("target", {}).get("role") in ("here", "peer")
    return {
        **{name: value for name, value in fault.items() if name != "at_point"},
        "at_us": time_us,
        **({"target": {"role": "node", "id": node}} if is_relative else {}),
    }


def drop_the_beginning(shrinker: Shrinker) -> None:
    """Remove as long a period as possible after the first topics are created, with everything that starts in it."""
    first = takewhile(lambda operation: operation["f"].startswith("create-"), shrinker.spec.workload or ())
    from_us = max((operation["at_us"] for operation in first), default=0) + 1
    for parts in range(_PARTS - 1, 0, -1):
        by_us = (shrinker.best.end_us - from_us) * parts // _PARTS
        if by_us > 0 and shrinker.accepts(
            faults=_without(shrinker.spec.faults, from_us, by_us),
            workload=_without(shrinker.spec.workload, from_us, by_us),
        ):
            return


def _without(records: list[Record] | None, from_us: int, by_us: int) -> list[Record]:
    """Drop the records that start in a period, and move the later ones earlier by its length."""
    kept: list[Record] = []
    for record in records or ():
        if "at_us" not in record:
            point = record["at_point"]
            kept.append({**record, "at_point": {**point, "from_us": max(0, point["from_us"] - by_us)}})
        elif record["at_us"] < from_us:
            kept.append(record)
        elif record["at_us"] >= from_us + by_us:
            kept.append({**record, "at_us": record["at_us"] - by_us})
    return kept


def make_steady(shrinker: Shrinker) -> None:
    """Replace random latencies by constant ones."""
    if not shrinker.spec.steady:
        shrinker.accepts(steady=True)


def drop_generated_settings(shrinker: Shrinker) -> None:
    """Remove the generated cluster settings that the failure does not need."""
    spec = shrinker.spec
    generated = [name for name, source in spec.sources.items() if source == GENERATED]

    def keeping(names: Sequence[str]) -> dict[str, Any]:
        return {
            field: {
                name: value for name, value in getattr(spec, field).items() if name in names or name not in generated
            }
            for field in ("properties", "consumer_properties", "producer_properties", "zookeeper_properties", "sources")
        }

    minimise(generated, lambda lists: shrinker.first_accepted(map(keeping, lists)))


def drop_faults(shrinker: Shrinker) -> None:
    """Remove as many faults as possible."""
    minimise(shrinker.spec.faults or (), lambda lists: shrinker.first_accepted({"faults": faults} for faults in lists))


def drop_operations(shrinker: Shrinker) -> None:
    """Remove all operations of one kind, pipeline, topic or client; then as many others as possible."""
    for field in ("f", "output", "topic", "client"):
        for value in sorted({operation[field] for operation in shrinker.spec.workload or () if field in operation}):
            rest = [operation for operation in shrinker.spec.workload or () if operation.get(field) != value]
            shrinker.accepts(workload=rest)
    for key in sorted({operation["key"] for operation in shrinker.spec.workload or () if operation["f"] == "txn"}):
        shrinker.accepts(workload=[each for each in shrinker.spec.workload or () if each.get("key") != key])
    minimise(
        shrinker.spec.workload or (),
        lambda lists: shrinker.first_accepted({"workload": workload} for workload in lists),
    )


def close_gaps(shrinker: Shrinker) -> None:
    """Shorten the periods in which no fault or operation starts, the longest first."""
    while shrinker.seconds_left:
        records = [*(shrinker.spec.faults or ()), *(shrinker.spec.workload or ())]
        times = sorted({0, *(record["at_us"] for record in records if "at_us" in record)})
        gaps = [(later - earlier, later) for earlier, later in pairwise(times)]
        if not any(_close(shrinker, gap_us, after_us) for gap_us, after_us in sorted(gaps, reverse=True)[:_GAPS_TRIED]):
            return


def _close(shrinker: Shrinker, gap_us: int, from_us: int) -> bool:
    """Try to move everything from `from_us` on earlier, by nearly the whole gap before it or by half of it."""

    def earlier(records: list[Record] | None, by_us: int) -> list[Record]:
        return [
            {**record, "at_us": record["at_us"] - by_us} if record.get("at_us", 0) >= from_us else record
            for record in records or ()
        ]

    if gap_us <= 2 * _SHORT_GAP_US:
        return False
    return any(
        shrinker.accepts(faults=earlier(shrinker.spec.faults, by_us), workload=earlier(shrinker.spec.workload, by_us))
        for by_us in (gap_us - _SHORT_GAP_US, gap_us // 2)
    )


def drop_nodes(shrinker: Shrinker) -> None:
    """Remove idle clients; then brokers, controllers and ZooKeeper servers, one at a time."""
    used = sorted({operation["client"] for operation in shrinker.spec.workload or ()})
    if len(used) < shrinker.spec.shape.clients:
        workload = [
            {**operation, "client": used.index(operation["client"])} for operation in shrinker.spec.workload or ()
        ]
        shape = replace(shrinker.spec.shape, clients=max(1, len(used)))
        shrinker.accepts(shape=shape, workload=workload)
    if shrinker.spec.shape.node_racks() or shrinker.spec.assignments:
        return  # racks and assignments refer to the nodes
    for name in ("brokers", *_QUORUMS[shrinker.spec.mode]):
        while getattr(shrinker.spec.shape, name) > 1:
            shape = replace(shrinker.spec.shape, **{name: getattr(shrinker.spec.shape, name) - 1})
            if not shrinker.accepts(shape=shape):
                break


def simplify_faults(shrinker: Shrinker) -> None:
    """Try a milder kind, no optional fields, the first hit of a failpoint, shorter durations and round numbers."""
    for place in range(len(shrinker.spec.faults or ())):
        if place >= len(shrinker.spec.faults or ()):
            break  # a fault lost its name, which removed the faults that referred to it

        def change(changed: Record, place: int = place) -> bool:
            faults = list(shrinker.spec.faults or ())
            faults[place] = changed
            return shrinker.accepts(faults=faults)

        _simplify_fault(lambda place=place: (shrinker.spec.faults or [])[place], change)  # type: ignore[misc]


def _simplify_fault(current: Callable[[], Record], change: Callable[[Record], bool]) -> None:
    while (milder := KINDS[current()["kind"]].milder) is not None:
        if not change(_as_kind(current(), milder)):
            break
    if "remains" in current():
        change({**{key: value for key, value in current().items() if key != "remains"}, "duration_us": _SECOND_US})
    for name in _EXTRAS:
        if name in current():
            change({key: value for key, value in current().items() if key != name})
    trigger = current().get("at_point")
    if trigger is not None and trigger != {"point": trigger["point"], "count": 1, "from_us": 0}:
        change({**current(), "at_point": {"point": trigger["point"], "count": 1, "from_us": 0}})
    while current()["duration_us"] > 1000:
        if not change({**current(), "duration_us": _rounded(current()["duration_us"] // 2)}):
            break
    for name in ("duration_us", "at_us"):
        if current().get(name, 0) != _rounded(current().get(name, 0)):
            change({**current(), name: _rounded(current()[name])})
    for name in _QUANTITIES:
        if name in current() and current()[name] != _to_one_digit(current()[name]):
            change({**current(), name: _to_one_digit(current()[name])})


def _as_kind(fault: Record, kind: str) -> Record:
    """Convert a fault to another kind, keeping the fields that this kind accepts."""
    takes = (*KINDS[kind].needs, *KINDS[kind].may, *KINDS[kind].ignores)
    return {name: value for name, value in {**fault, "kind": kind}.items() if name not in FIELDS or name in takes}


def simplify_operations(shrinker: Shrinker) -> None:
    """Try fewer batches, single records and round times."""
    for place in range(len(shrinker.spec.workload or ())):
        for name, simpler in (
            ("batches", lambda _: 2),
            ("batches", lambda _: 1),
            ("linger_us", _rounded),
            ("count", lambda _: 1),
            ("at_us", _rounded),
        ):
            workload = list(shrinker.spec.workload or ())
            operation = workload[place]
            if name in operation and operation[name] != simpler(operation[name]):
                workload[place] = {**operation, name: simpler(operation[name])}
                shrinker.accepts(workload=workload)


def simplify_transactions(shrinker: Shrinker) -> None:
    """Try fewer steps, single records, round pauses, the default timeout, one attempt and a commit."""
    for place in range(len(shrinker.spec.workload or ())):
        _simplify_transaction(shrinker, place)


def _simplify_transaction(shrinker: Shrinker, place: int) -> None:
    def current() -> Record:
        return (shrinker.spec.workload or [])[place]

    def having(operation: Record) -> dict[str, Any]:
        workload = shrinker.spec.workload or []
        return {"workload": [*workload[:place], operation, *workload[place + 1 :]]}

    if current()["f"] != "txn":
        return
    minimise(
        current().get("steps", []),
        lambda lists: shrinker.first_accepted(having({**current(), "steps": steps}) for steps in lists),
    )
    before = current().get("steps", [])
    steps = [_simpler_step(step) for step in before]
    if steps != before:
        shrinker.accepts(**having({**current(), "steps": steps}))
    # The fields of each group are removed together.
    optional_groups: list[tuple[str, ...]] = [("timeout_us",), ("attempts",), ("end",)]
    polls = "output" in current() or ["poll"] in steps
    if not polls:
        optional_groups.append(_CONSUMER_FIELDS)
    for names in optional_groups:
        if current().keys() & names:
            shrinker.accepts(**having({name: value for name, value in current().items() if name not in names}))


def _simpler_step(step: list[Any]) -> list[Any]:
    """Round a pause. Other steps keep two arguments, so ["send", topic, partition, count] loses its count."""
    name, *arguments = step
    return [name, _to_one_digit(arguments[0])] if name == "pause" else [name, *arguments[:2]]


def simplify_members(shrinker: Shrinker) -> None:
    """Try consumers with fewer topics, and without restarts, pauses and settings of their own."""
    if not reports_rebalances(config_of(shrinker.spec), shrinker.spec.workload):
        return
    for topic in sorted({topic for operation in shrinker.spec.workload or () for topic in operation.get("topics", ())}):
        workload = [
            {**one, "topics": [other for other in one["topics"] if other != topic] or one["topics"]}
            if "topics" in one
            else one
            for one in shrinker.spec.workload or ()
        ]
        if workload != shrinker.spec.workload:
            shrinker.accepts(workload=workload)
    for name in (*SETTING_FIELDS, "restart", "busy_us"):
        for place in range(len(shrinker.spec.workload or ())):
            workload = list(shrinker.spec.workload or ())
            if name in workload[place] and "group" in workload[place]:
                workload[place] = {field: value for field, value in workload[place].items() if field != name}
                shrinker.accepts(workload=workload)


def _to_one_digit(number: int) -> int:
    """1234 -> 1000, -25 -> -20."""
    step = int("1".ljust(len(str(abs(number))), "0"))
    return abs(number) // step * step * (1 if number > 0 else -1)


def _rounded(time_us: int) -> int:
    """Round down to a tenth of a second, or a shorter time to one significant digit."""
    step = 100_000
    while step > 1 and time_us < step:
        step //= 10
    return time_us // step * step


_PASSES = (
    *(drop_after_violation, fix_times, drop_the_beginning, make_steady, drop_generated_settings),
    *(drop_faults, drop_operations, close_gaps, drop_nodes),
    *(simplify_faults, simplify_transactions, simplify_operations, simplify_members),
)
