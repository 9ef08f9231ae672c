"""Checks that offsets and records match one to one: inconsistent-offsets and duplicate.

These are checks of Jepsen's Kafka workload. `view.logs` has what all sends and polls show of each partition. Its
`offsets` and `values` are parallel lists: each known offset, and the values seen there, each with the first
operation that saw it (its witness). `positions` maps a value to its indexes in these lists. `view.resent` has the
sends of each value that was sent more than once.
"""

from collections.abc import Iterator

from fencepost.checkers.anomalies.logs.view import LogView
from fencepost.checkers.anomalies.report import Anomaly
from fencepost.checkers.linearizability.counterexample import plain_value
from fencepost.histories.event import FAIL
from fencepost.histories.text.notation import literal


def inconsistent_offsets(view: LogView) -> Iterator[Anomaly]:
    """Find inconsistent-offsets: two values were seen at one offset of a log."""
    for key, log in view.logs.items():
        for offset, values in zip(log.offsets, log.values, strict=True):
            if len(values) > 1:
                seen = "; ".join([f"{literal(value)} by {witness.words()}" for value, witness in values.items()])
                yield Anomaly(
                    "inconsistent-offsets",
                    f"different values were seen at offset {offset} of log {key}: {seen}",
                    tuple([witness.number for witness in values.values()]),
                    {"key": key, "offset": offset, "values": plain_value(tuple(values))},
                )


def duplicates(view: LogView) -> Iterator[Anomaly]:
    """Find duplicate: a value is at more offsets of its log than it was sent.

    Polling one offset twice is a nonmonotonic-poll, not a duplicate. The offset of a failed send does not count.
    """
    for key, log in view.logs.items():
        for value, positions in log.positions.items():
            sends = [send for send in view.resent.get(key, {}).get(value, ()) if send.type != FAIL]
            if len(positions) > max(1, len(sends)):
                offsets = [log.offsets[position] for position in positions]
                witnesses = [log.values[position][value] for position in positions]
                yield Anomaly(
                    "duplicate",
                    f"{literal(value)} lies at {len(offsets)} offsets of log {key}: "
                    + "; ".join(
                        [f"{offset} by {witness.words()}" for offset, witness in zip(offsets, witnesses, strict=True)]
                    ),
                    tuple([witness.number for witness in witnesses]),
                    {"key": key, "value": plain_value(value), "offsets": offsets},
                )
