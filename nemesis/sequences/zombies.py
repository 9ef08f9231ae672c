"""Zombies of ZooKeeper mode: a controller that is replaced in the middle of its work, or its addressee is.

Every fence of that mode stands against one of the two. A fence is tried only if there is work under way at that moment,
so these stories make the work themselves, and they open the run: later there is often no controller to replace.
"""

from fencepost.nemesis.core.fault_timing import FaultTiming
from fencepost.nemesis.core.faults import Fault
from fencepost.nemesis.core.targets import RandomSource
from fencepost.nemesis.sequences.kraft import ACTIVE, struck


def generate_zombies(draws: RandomSource, rhythm: FaultTiming) -> list[Fault]:
    """The opening of every other run."""
    if draws.chance(1, 2):
        return []
    faults: list[Fault] = []
    at_us = rhythm.begin_us + draws.between(0, rhythm.session_timeout_us // 2)
    for story in (deposed_at_work, replaced_addressee, deposed_at_work, deposed_at_work):
        if at_us < rhythm.end_us:
            faults += story(draws, rhythm, at_us)
            at_us += rhythm.session_timeout_us // 2
    return faults


def deposed_at_work(draws: RandomSource, rhythm: FaultTiming, at_us: int) -> list[Fault]:
    """A broker's session ends and it registers again, which gives a slow controller much to write and to tell.
    /controller is deleted meanwhile, and the old controller's orders arrive after those of the new one."""
    session_us = rhythm.session_timeout_us
    deposed = f"deposed at work {at_us}"
    delay_us = draws.between(session_us // 30, session_us // 15)
    deleted_us = at_us + draws.between(delay_us // 2, delay_us * 5 // 2)
    return [
        Fault("slow-controller", delay_us * 6, at_us, None, ACTIVE, delay_us=delay_us, name=deposed),
        Fault("expire-session", 0, at_us + 1, None, {"role": "broker", "but": deposed}),
        Fault("hold", delay_us * 4, draws.between(at_us + 1, deleted_us), None, struck(deposed), others="brokers",
              direction="out"),
        Fault("delete-controller", 0, deleted_us),
    ]


def replaced_addressee(draws: RandomSource, rhythm: FaultTiming, at_us: int) -> list[Fault]:
    """The orders that follow the end of one broker's session are held up. Another broker registers anew before they
    arrive, and the controller is too slow to take them back."""
    session_us = rhythm.session_timeout_us
    first = f"session ended {at_us}"
    held_us = draws.between(session_us // 4, session_us // 3)
    ordered_us = at_us + held_us // 4
    return [
        Fault("hold", held_us, at_us, None, ACTIVE, others="brokers", direction="out"),
        Fault("expire-session", 0, at_us, None, {"role": "standby-controller"}, name=first),
        Fault("slow-controller", held_us // 2, ordered_us, None, ACTIVE, delay_us=held_us),
        Fault("expire-session", 0, ordered_us, None, {"role": "standby-controller", "but": first}),
    ]
