"""A sequence for ZooKeeper mode in which a controller is replaced during a request.

The checks of the controller's epoch are exercised only if a request is in flight at that moment, so the sequence causes
the requests itself.
"""

from fencepost.nemesis.core.fault_timing import FaultTiming
from fencepost.nemesis.core.faults import Fault
from fencepost.nemesis.core.targets import RandomSource
from fencepost.nemesis.sequences.kraft import ACTIVE, hit_by


def replaced_controller(rng: RandomSource, timing: FaultTiming, partition: str, at_us: int) -> list[Fault]:
    """A broker's session expires and it registers again, which gives a slow controller much to write and send.

    Meanwhile /controller is deleted. The old controller's requests arrive after those of the new one.
    """
    session_us = timing.session_timeout_us
    deposed = f"deposed at work {at_us}"
    delay_us = rng.between(session_us // 30, session_us // 15)
    deleted_us = at_us + rng.between(delay_us // 2, delay_us * 5 // 2)
    return [
        Fault("slow-controller", delay_us * 6, at_us, None, ACTIVE, delay_us=delay_us, name=deposed),
        Fault("expire-session", 0, at_us + 1, None, {"role": "broker", "but": deposed}),
        Fault(
            "hold",
            delay_us * 4,
            rng.between(at_us + 1, deleted_us),
            None,
            hit_by(deposed),
            others="brokers",
            direction="out",
        ),
        Fault("delete-controller", 0, deleted_us),
    ]
