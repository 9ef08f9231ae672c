"""The steady writer: it writes to each partition in turn, while a written fault or an operator's step may do harm.

Random writes can miss the one broker that is damaged, or the seconds in which a deposed leader still leads.
"""

from collections.abc import Sequence

from fencepost.harness.spec.generators.clients import Operations, one_write
from fencepost.harness.spec.timing import Phases
from fencepost.model.configuration.modelled import KafkaConfig
from fencepost.nemesis.core.faults import Fault

#: So many rounds fit into a broker's session, and so one fits into the pause between two steps of a procedure.
_ROUNDS_PER_SESSION = 4


def rounds_us(config: KafkaConfig, times: Phases, until_us: int) -> range:
    """Return when each round begins, from the start of the load on."""
    round_us = min(config.broker_session_timeout_us // _ROUNDS_PER_SESSION + 1, times.heal_us // 4)
    return range(times.faults_us * 6 // 10, until_us, round_us)


def steady_writes(partitions: Sequence[tuple[str, int]], clients: Sequence[int], rounds: range) -> Operations:
    """Return one write to each partition in each round, evenly spread over the round. The clients take turns."""
    return [
        one_write(at_us + rounds.step * place // len(partitions), clients[(number + place) % len(clients)], *partition)
        for number, at_us in enumerate(rounds)
        for place, partition in enumerate(partitions)
    ]


def during(faults: Sequence[Fault], writes: Operations, config: KafkaConfig, times: Phases) -> Operations:
    """Return the writes that may meet one of the faults, or the session after it, before the heal."""
    spans_us = [(fault.begin_us, _latest_end_us(fault, times) + config.broker_session_timeout_us) for fault in faults]
    return [
        write
        for write in writes
        if write.at_us < times.heal_us and any(begin_us <= write.at_us < end_us for begin_us, end_us in spans_us)
    ]


def _latest_end_us(fault: Fault, times: Phases) -> int:
    is_known = fault.at_us is not None and fault.is_plain and not fault.remains
    return fault.begin_us + fault.duration_us if is_known else times.heal_us
