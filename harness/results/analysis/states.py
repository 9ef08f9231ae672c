"""The abstract protocol states that a run reached. `--guide coverage` looks for rare ones.

A state is a short string without ids, times or offsets. So two runs that did the same to different nodes reach the same
states. Examples:

- `produce fail NOT_LEADER_OR_FOLLOWER`: the result of a client operation, or the error of an internal request.
- `raft-state follower > candidate`: a state transition, or two consecutive events of one partition, group or node.
- `alter-partition behind in leader_epoch`: an epoch that is lower than an earlier one of the same key.
- `raft-state candidate 1 leader 2`: the number of nodes in each role, unless there is just one leader.
- `isr 1 without its leader`: the size of an ISR, and whether the broker that reports it is a member.
"""

from collections import Counter
from collections.abc import Iterable

from fencepost.harness.results.analysis.history_index import RECORD_TRAFFIC, ROUTINE, state_of
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import FAULT, INVOKE, OBSERVE, Event

#: Frequent events, which are left out of sequences.
_COMMON = {name for name in ROUTINE if not name.startswith("zk-")} | RECORD_TRAFFIC
_COMMON |= {"metadata-write", "group-member-expired", "member-epoch-sent"}
_ROLES = ("leader", "candidate", "prospective")


class States:
    """Collects the abstract protocol states of one history, in the order of their first occurrence."""

    def __init__(self) -> None:
        self.reached: dict[str, None] = {}
        self._last_of_key: dict[str, tuple[str, int | None]] = {}
        self._last_of_node: dict[int, str] = {}
        self._state_of_node: dict[tuple[str, int], str] = {}
        self._highest_epoch: dict[str, int] = {}

    def feed(self, event: Event) -> None:
        if event.type == OBSERVE:
            self._observed(event)
        elif event.type not in (INVOKE, FAULT):
            self._reach(f"{event.f} {event.type} {event.error or ''}".rstrip())

    def _observed(self, event: Event) -> None:
        if event.error is not None:
            self._reach(f"{event.f} {event.error}")
        if event.epochs is not None:
            self._add_epochs(event.f, event.key, event.epochs)
        if event.node is not None and (state := state_of(event)) is not None:
            self._add_transition(event.f, event.node, state)
        if isinstance(event, ev.IsrChanged):
            self._reach(f"isr {len(event.isr)}{'' if event.node in event.isr else ' without its leader'}")
        if event.f in _COMMON:
            return
        what = f"{event.f} {event.error}" if event.error else event.f
        if event.key is not None:
            if event.key in self._last_of_key:
                before, by = self._last_of_key[event.key]
                self._reach(f"{before} > {what}{'' if by == event.node else ' elsewhere'}")
            self._last_of_key[event.key] = what, event.node
        if event.node is not None:
            if event.key is None and event.node in self._last_of_node:
                self._reach(f"{self._last_of_node[event.node]} > {what}")
            self._last_of_node[event.node] = what

    def _add_epochs(self, f: str, key: str | None, epochs: dict[str, int]) -> None:
        for name, epoch in epochs.items():
            if name.startswith(("previous", "current", "known")):
                continue
            of = f"{name}/{key}"
            highest = self._highest_epoch.get(of, epoch)
            if epoch < highest and f not in _COMMON:
                self._reach(f"{f} behind in {name}")
            self._highest_epoch[of] = max(highest, epoch)

    def _add_transition(self, f: str, node: int, state: str) -> None:
        before = self._state_of_node.get((f, node))
        self._state_of_node[f, node] = state
        if before is not None:
            self._reach(f"{f} {before} > {state}")
        counts = Counter(held for (kind, _), held in self._state_of_node.items() if kind == f and held in _ROLES)
        if counts != {"leader": 1}:
            self._reach(f"{f} " + " ".join(f"{held} {count}" for held, count in sorted(counts.items())))

    def _reach(self, state: str) -> None:
        self.reached.setdefault(state)


def states(events: Iterable[Event]) -> tuple[str, ...]:
    """Return the states that a run, or a part of one, reached."""
    reached = States()
    for event in events:
        reached.feed(event)
    return tuple(reached.reached)
