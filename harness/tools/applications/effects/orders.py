"""Says whether a consumer gets its input in a fixed order, and for which inputs of a run that order has held.

Kafka fixes the order within a partition, and nothing else. A running balance over one partition is therefore the same
in each correct run, but one over two partitions, or over HTTP requests, is not.
"""

from collections.abc import Collection, Mapping, Sequence
from itertools import pairwise

from fencepost.harness.tools.applications.effects.places import Kind
from fencepost.harness.tools.applications.effects.traces import REQUESTS, Traces

#: By partition, the input of each record in log order.
Order = Mapping[str, Sequence[int]]
#: Stands for a record that belongs to no input.
_NO_INPUT = -1


def order_of(traces: Traces, source: str) -> dict[str, list[int]]:
    """Return the order of the records that consumers have fetched from a topic. Requests have none."""
    if source == REQUESTS:
        return {}
    order: dict[str, list[int]] = {}
    for record in traces.new.get(Kind.TOPIC.place(source), ()):
        if partition := traces.partition_of(record):
            order.setdefault(partition, []).append(min(traces.owners(record), default=_NO_INPUT))
    return order


def in_same_order(usual: Order, own: Order, gaps: Collection[int] = ()) -> set[int]:
    """Return the inputs that have the usual records before them in their partition, and none of the `gaps`."""
    same, others = set[int](), set[int]()
    for partition, numbers in own.items():
        length = 0
        for number, usual_number in zip(numbers, usual.get(partition, ()), strict=False):
            if number != usual_number or number in gaps:
                break
            length += 1
        same.update(numbers[:length])
        others.update(numbers[length:])
    return same - others


def may_be_fixed(first: Traces, source: str) -> bool:
    """Return whether a repetition of a run could show which values follow from the order within a partition."""
    partitions = len(order_of(first, source))
    return partitions == 1 or (partitions > 1 and _switches(first, source) >= 2 * partitions)


def is_fixed(first: Traces, repeated: Traces, source: str) -> bool:
    """Return whether a value on which two runs agree follows from the order within a partition.

    The runs must agree on that order. They must also have mixed their partitions differently, or a value that depends
    on the order between those would agree by accident.
    """
    order = order_of(first, source)
    is_mixed_otherwise = len(order) == 1 or _switches(first, source) >= 2 * _switches(repeated, source)
    return order == order_of(repeated, source) and is_mixed_otherwise


def _switches(traces: Traces, source: str) -> int:
    """Count how often a batch came from another partition than the one before, for the service with the fewest."""
    batches = {record.batch for record in traces.new.get(Kind.TOPIC.place(source), ())}
    arrivals: dict[str, list[tuple[int, str]]] = {}
    for batch in batches & traces.deliveries.keys():
        for delivery in traces.deliveries[batch]:
            arrivals.setdefault(delivery.service, []).append((delivery.event, delivery.partition))
    return min(
        (sum(order != other for (_, order), (_, other) in pairwise(sorted(own))) for own in arrivals.values()),
        default=0,
    )
