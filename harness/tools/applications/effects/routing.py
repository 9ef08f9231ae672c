"""Finds out why a place has only some inputs in the runs without faults."""

from collections.abc import Callable, Sequence

from fencepost.harness.tools.applications.effects.expected import Effect
from fencepost.harness.tools.applications.effects.places import Kind, kind_of
from fencepost.harness.tools.applications.effects.traces import Traces

#: So many keys must share their partition and their fate with another, or the key itself may decide.
_FEWEST_NEIGHBOURS = 4


def is_decided_by_reader(effect: Effect, controls: Sequence[Traces]) -> bool:
    """Return whether the partition of an input, or the member that read it, decides whether it reaches a place."""
    neighbours = 0
    for traces in controls:
        reached = effect.reached(traces)
        fates: dict[tuple[str, str, int], set[bool]] = {}
        keys = set()
        for number, (record, *_) in traces.given(effect.consumer.source).items():
            if not (deliveries := traces.deliveries.get(record.batch)):
                continue
            own = [delivery for delivery in deliveries if delivery.service == effect.consumer.service]
            if not own and number not in reached:
                return True
            last = (own or deliveries)[-1]
            fates.setdefault((last.partition, last.service, last.connection), set()).add(number in reached)
            keys.add(record.key or number)
        if any(len(own_fates) > 1 for own_fates in fates.values()):
            return False
        neighbours = max(neighbours, len(keys) - len(fates))
    return neighbours >= _FEWEST_NEIGHBOURS


def alternatives_of(effect: Effect, others: Sequence[Effect], controls: Sequence[Traces]) -> list[Effect]:
    """Return the `others` that together have exactly the inputs which an effect's place lacks; or none."""
    given = {(run, number) for run, traces in enumerate(controls) for number in traces.given(effect.consumer.source)}

    def inputs_at(candidate: Effect) -> set[tuple[int, int]]:
        return given & {(run, number) for run, traces in enumerate(controls) for number in candidate.reached(traces)}

    left = given - inputs_at(effect)
    chosen = []
    for other in sorted(others, key=lambda other: -len(inputs_at(other))):
        if (inputs := inputs_at(other)) and inputs <= left:
            left -= inputs
            chosen.append(other)
    return [] if left else chosen


def can_forget(place: str) -> bool:
    """Return whether a service can replace or delete what it has written to a place."""
    return kind_of(place) not in (Kind.TOPIC, Kind.CALLS, Kind.QUERIES)


def keeps_last_of_each_key(effect: Effect, traces: Traces) -> bool:
    """Return whether a place keeps exactly one input of each key, as an upsert does.

    That input must be from the last batch with this key. It need not be the last one in that batch, because the service
    may process a batch in the wrong order.
    """
    given = traces.given(effect.consumer.source)
    reached = effect.reached(traces).keys() & given
    keys = traces.by_key(effect.consumer.source)
    has_replaced = False
    for numbers in keys:
        kept = reached.intersection(numbers)
        last_batch = given[numbers[-1]][-1].batch
        if len(kept) != 1 or given[min(kept)][-1].batch != last_batch:
            return False
        has_replaced |= given[numbers[0]][0].batch != last_batch
    return can_forget(effect.place) and has_replaced and len(reached) == len(keys)


def dropped_inputs(effect: Effect, traces: Traces, is_other_end: Callable[[str], bool]) -> set[int]:
    """Return the inputs that reach neither an effect's place, nor another end that takes only some inputs."""
    given = traces.given(effect.consumer.source).keys()
    ends = [traces.at(place) for place in traces.places if place != effect.place and is_other_end(place)]
    return set(given).difference(effect.reached(traces), *(end for end in ends if not given <= end.keys()))


def could_filter(effect: Effect, traces: Traces, dropped: set[int]) -> bool:
    """Return whether each dropped input differs from all that have reached a place, apart from its id."""
    contents = {
        number: str((record.context, record.fields)).replace(str(number), "")
        for number, (record, *_) in traces.given(effect.consumer.source).items()
    }
    return {contents[number] for number in dropped}.isdisjoint(map(contents.get, effect.reached(traces)))
