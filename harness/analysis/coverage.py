"""The coverage of a run: injected faults, protocol events and error codes, counted from its history."""

from collections.abc import Iterable, Sequence
from dataclasses import dataclass, field
from typing import Any

from fencepost.harness.analysis.skips import reason_class
from fencepost.histories.event import FAULT, INVOKE, OBSERVE, Event
from fencepost.histories.fault_traits import Trait, has_trait
from fencepost.histories.plurals import count
from fencepost.histories.vocabulary import MARKS


@dataclass(slots=True)
class Coverage:
    """Counts for one run, or summed over many. Keys are in the order of their first occurrence.

    observations: by the name of the protocol event (see `fencepost.histories.vocabulary`).
    skips: skipped faults by kind and reason, such as "kill: the node is down already".
    migrations: by final state, such as "finalised" or "rolled back (roll-back)".
    """

    faults: dict[str, int] = field(default_factory=dict)
    skips: dict[str, int] = field(default_factory=dict)
    fail_overs: int = 0
    isr_changes: int = 0
    leader_changes: int = 0
    operations: dict[str, int] = field(default_factory=dict)
    errors: dict[str, int] = field(default_factory=dict)
    observations: dict[str, int] = field(default_factory=dict)
    migrations: dict[str, int] = field(default_factory=dict)

    def add(self, other: "Coverage") -> None:
        """Add another run's counts."""
        for mine, theirs in (
            (self.faults, other.faults),
            (self.operations, other.operations),
            (self.errors, other.errors),
            (self.observations, other.observations),
            (self.skips, other.skips),
            (self.migrations, other.migrations),
        ):
            for name, number in theirs.items():
                mine[name] = mine.get(name, 0) + number
        self.fail_overs += other.fail_overs
        self.isr_changes += other.isr_changes
        self.leader_changes += other.leader_changes

    def to_data(self) -> dict[str, Any]:
        """Return the counts as JSON data with sorted keys."""
        return {
            "faults": dict(sorted(self.faults.items())),
            "faults_skipped": sum(self.skips.values()),
            "skips": dict(sorted(self.skips.items())),
            "controller_fail_overs": self.fail_overs,
            "isr_changes": self.isr_changes,
            "leader_changes": self.leader_changes,
            "operations": dict(sorted(self.operations.items())),
            "errors": dict(sorted(self.errors.items())),
            "observations": dict(sorted(self.observations.items())),
            **({"migrations": dict(sorted(self.migrations.items()))} if self.migrations else {}),
        }


def never_reached(
    reached: dict[str, Any], known_faults: Sequence[str], known_errors: Sequence[str], known_branches: Sequence[str]
) -> dict[str, list[str]]:
    """Return the kinds of fault, protocol events (`branches`) and error codes that the coverage does not have."""
    return {
        "faults": [name for name in known_faults if name not in reached["faults"]],
        "branches": [name for name in known_branches if name not in reached["observations"]],
        "errors": [name for name in known_errors if name not in reached["errors"]],
    }


def coverage_words(
    reached: dict[str, Any], known_faults: Sequence[str], known_errors: Sequence[str], known_branches: Sequence[str]
) -> list[str]:
    """Format a campaign's coverage: two lines of counts, then lists of what never occurred."""
    missing, untaken, unmet = never_reached(reached, known_faults, known_errors, known_branches).values()
    faults = [name for name in reached["faults"] if name in known_faults]
    lines = [
        f"{len(faults)} of {len(known_faults)} kinds of fault, "
        f"{count(reached['controller_fail_overs'], 'controller failover')}, "
        f"{count(reached['leader_changes'], 'leader change')}, {count(reached['isr_changes'], 'ISR change')}",
        f"{len(known_branches) - len(untaken)} of {len(known_branches)} protocol events, "
        f"{len(known_errors) - len(unmet)} of {len(known_errors)} error codes",
    ]
    for what, names in (
        ("faults never injected", missing),
        ("protocol events never seen", untaken),
        ("error codes never seen", unmet),
    ):
        if names:
            lines.append(f"{what}: {', '.join(names)}")
    return lines


def coverage(events: Iterable[Event]) -> Coverage:
    """Count the events of one run."""
    reached = Coverage()
    claims = 0
    #: For real clusters: the epochs in which the quorum had a leader, and each partition's latest epoch and ISR.
    quorum: dict[int, None] = {}
    partitions: dict[str | None, tuple[int, list[int]]] = {}
    for event in events:
        if event.type == FAULT:
            if event.f == "quiet-end" and "operator" in (event.value or {}):
                reached.migrations[_end_of_migration(event.value, reached.faults)] = 1
            if event.f in MARKS:
                continue
            if event.error is not None:
                name = f"{event.f}: {reason_class(event.error)}"
                reached.skips[name] = reached.skips.get(name, 0) + 1
                continue
            reached.faults[event.f] = reached.faults.get(event.f, 0) + 1
            continue
        if event.error is not None:
            reached.errors[event.error] = reached.errors.get(event.error, 0) + 1
        if event.type == OBSERVE:
            reached.observations[event.f] = reached.observations.get(event.f, 0) + 1
        if event.f == "controller-claimed":
            claims += 1
        elif event.f == "isr-changed":
            reached.isr_changes += 1
        elif event.f == "leader-start":
            reached.leader_changes += 1
        elif event.f == "raft-state" and event.value["state"] == "leader":
            quorum[(event.epochs or {})["leader_epoch"]] = None
        elif event.f == "leader-seen":
            now = (event.epochs or {})["leader_epoch"], event.value["isr"]
            before = partitions.get(event.key, now)
            if now[0] >= before[0]:
                reached.leader_changes += now[0] > before[0]
                reached.isr_changes += now[1] != before[1]
                partitions[event.key] = now
        elif event.process is not None and event.type != INVOKE:
            outcome = f"{event.f} {event.type}"
            reached.operations[outcome] = reached.operations.get(outcome, 0) + 1
    reached.fail_overs = max(0, (claims or len(quorum)) - 1)
    return reached


def _end_of_migration(state: dict[str, Any], faults: Iterable[str]) -> str:
    """Return the final state of a migration, with the reason if it did not reach KRaft mode."""
    operator = state["operator"]
    if operator["next"] is not None:
        down = [name for name, node in state["nodes"].items() if not node["running"] and not node.get("removed")]
        return f"stuck at {operator['next']}" + (f" (down: {', '.join(down)})" if down else "")
    if operator.get("rolls_back"):
        return f"rolled back ({', '.join(kind for kind in faults if has_trait(kind, Trait.ROLLS_BACK_MIGRATION))})"
    return "finalised"
