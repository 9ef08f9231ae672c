"""The coverage of a run: injected faults, protocol events and error codes, counted from its history.

A campaign of many runs adds these up and lists what never occurred, so that the user sees what a passing result has
not tested. A history has three kinds of event: faults, observations from inside the nodes, and client operations.
"""

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any

from fencepost.harness.results.analysis.fault_roles import faults_by_role
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import FAIL, FAULT, INFO, INVOKE, OBSERVE, OK, Event
from fencepost.histories.fault_traits import Trait, has_trait
from fencepost.histories.header import Header
from fencepost.histories.overridden_settings import OverriddenSetting
from fencepost.histories.recorder import SkipReason
from fencepost.histories.text.plurals import count

_TRANSACTIONS = {OK: "transactions_committed", FAIL: "transactions_aborted", INFO: "transactions_indeterminate"}


_COUNTS = ("faults", "operations", "errors", "observations", "skips", "migrations", "upgrades", "checked")


@dataclass(slots=True)
class Coverage:
    """Counts for one run, or summed over many. Keys are in the order of their first occurrence.

    observations: by the name of the protocol event (see `fencepost.histories.vocabulary`).
    skips: skipped faults by kind and reason, such as "kill: the node is down already".
    migrations: by final state, such as "finalised" or "rolled back (roll-back)".
    upgrades: likewise, such as "finished" or "stopped in the phase brokers". Any procedure counts as one.
    checked: the acknowledged records and offset commits of Fencepost's own clients, and their transactions by result.
    fault_roles: kind of fault -> role of the node that it hit -> number. Only a campaign's page shows it.
    overridden: the user's settings that did not apply in some run, each with what the first such run had.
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
    upgrades: dict[str, int] = field(default_factory=dict)
    checked: dict[str, int] = field(default_factory=dict)
    fault_roles: dict[str, dict[str, int]] = field(default_factory=dict)
    overridden: tuple[OverriddenSetting, ...] = ()

    def add(self, other: Coverage) -> None:
        """Add another run's counts."""
        for counts in _COUNTS:
            for name, number in getattr(other, counts).items():
                _count(getattr(self, counts), name, number)
        for kind, by_role in other.fault_roles.items():
            for role, number in by_role.items():
                _count(self.fault_roles.setdefault(kind, {}), role, number)
        known = {(setting.name, setting.source) for setting in self.overridden}
        self.overridden += tuple(setting for setting in other.overridden if (setting.name, setting.source) not in known)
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
            "checked": dict(sorted(self.checked.items())),
            **({"migrations": dict(sorted(self.migrations.items()))} if self.migrations else {}),
            **({"upgrades": dict(sorted(self.upgrades.items()))} if self.upgrades else {}),
            **({"overridden": [setting._asdict() for setting in self.overridden]} if self.overridden else {}),
        }

    @classmethod
    def from_data(cls, data: Mapping[str, Any]) -> Coverage:
        """Read the result of `to_data`; an earlier release has fewer counts. Raises TypeError or ValueError."""
        coverage = cls()
        for counts in _COUNTS:
            setattr(coverage, counts, dict(data.get(counts, {})))
        coverage.overridden = tuple(OverriddenSetting(**setting) for setting in data.get("overridden", ()))
        coverage.fail_overs = data.get("controller_fail_overs", 0)
        coverage.isr_changes, coverage.leader_changes = data.get("isr_changes", 0), data.get("leader_changes", 0)
        return coverage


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
        f"{count(reached['controller_fail_overs'], 'new controller epoch')}, "
        f"{count(reached['leader_changes'], 'leader change')}, {count(reached['isr_changes'], 'ISR change')}",
        f"{len(known_branches) - len(untaken)} of {len(known_branches)} protocol events, "
        f"{len(known_errors) - len(unmet)} of {len(known_errors)} error codes",
    ]
    never = {"faults never injected": missing, "protocol events never seen": untaken, "error codes never seen": unmet}
    return lines + [f"{what}: {', '.join(names)}" for what, names in never.items() if names]


def _count(counts: dict[str, int], name: str, number: int = 1) -> None:
    counts[name] = counts.get(name, 0) + number


def coverage(events: Sequence[Event], header: Header | None = None) -> Coverage:
    """Count the events of one run. The roles that its faults hit are known only with the header."""
    reached, elections = Coverage(fault_roles={} if header is None else faults_by_role(header, events)), set()
    #: For real clusters: each partition's latest report.
    seen: dict[str, ev.LeaderSeen] = {}
    for event in events:
        if event.type == FAULT:
            # The run's last event has the state of the simulated operator, if one migrated the cluster to KRaft.
            if isinstance(event, ev.QuietEnd) and event.operator is not None:
                reached.migrations[_end_of_migration(event, event.operator, reached.faults)] = 1
            elif isinstance(event, ev.Injected) and event.error is None:
                _count(reached.faults, event.f)
            elif event.error is not None:
                reason = event.error.general if isinstance(event.error, SkipReason) else event.error
                _count(reached.skips, f"{event.f}: {reason}")
            continue
        if event.error is not None:
            _count(reached.errors, event.error)
        if event.type == OBSERVE:
            _count(reached.observations, event.f)
            if isinstance(event, ev.RaftState) and event.state == "leader":
                elections.add(event.leader_epoch)
            elif isinstance(event, ev.LeaderSeen):
                before = seen.get(event.key, event)
                if event.leader_epoch < before.leader_epoch:
                    continue  # a broker with stale metadata
                if event.leader_epoch > before.leader_epoch:
                    reached.leader_changes += 1
                if event.isr != before.isr:
                    reached.isr_changes += 1
                seen[event.key] = event
        elif event.process is not None and event.type != INVOKE:
            _count(reached.operations, f"{event.f} {event.type}")
            _count_checked(reached.checked, event)
    reached.overridden = () if header is None else tuple(map(OverriddenSetting._make, header.overridden_settings))
    if header is not None and (end := _end_of_upgrade(header, events)) is not None:
        reached.upgrades[end] = 1
    # Simulated nodes record these changes themselves. `F` is an event's name.
    reached.isr_changes += reached.observations.get(ev.IsrChanged.F, 0)
    reached.leader_changes += reached.observations.get(ev.LeaderStart.F, 0)
    # The first controller is no failover. Without events of controllers, count the Raft elections.
    reached.fail_overs = max(0, reached.observations.get(ev.ControllerClaimed.F, len(elections)) - 1)
    return reached


def _count_checked(checked: dict[str, int], completion: Event) -> None:
    if isinstance(completion, ev.Txn):
        _count(checked, _TRANSACTIONS[completion.type])
        _count(checked, "records", len(completion.sends) if completion.type == OK else 0)
    elif completion.type == OK and isinstance(completion, ev.Produce) and completion.acks:
        _count(checked, "records", len(completion.records))
    elif completion.type == OK and isinstance(completion, ev.CommitOffsets):
        _count(checked, "offset_commits")


def checked_words(checked: Mapping[str, int]) -> str:
    """Format `Coverage.checked`: "412 records, 30 offset commits, 9 transactions (7 committed, 2 aborted)".

    If no record was written, it gives the `fetched_records`.
    """
    written, fetched = checked.get("records", 0), checked.get("fetched_records", 0)
    records = count(fetched, "fetched record") if fetched and not written else count(written, "record")
    words = [records, count(checked.get("offset_commits", 0), "offset commit")]
    ends = {name.removeprefix("transactions_"): checked.get(name, 0) for name in _TRANSACTIONS.values()}
    if total := sum(ends.values()):
        shown = [f"{number:,} {end}" for end, number in ends.items() if number or end != "indeterminate"]
        words.append(f"{count(total, 'transaction')} ({', '.join(shown)})")
    return ", ".join(words)


def _end_of_upgrade(header: Header, events: Sequence[Event]) -> str | None:
    """Return how far a run's upgrade came, or None if it had none. In the model, an upgrade is a procedure."""
    if header.upgrade_to is not None:
        last = next((event.phase for event in reversed(events) if isinstance(event, ev.UpgradePhase)), "before")
        return {"before": "not begun", "after": "finished"}.get(last, f"stopped in the phase {last}")
    if not header.steps:
        return None
    done = next((event.done for event in reversed(events) if isinstance(event, ev.ProcedureEnded)), None)
    if done is None:
        return "not finished"
    return "finished" if done == len(header.steps) else f"stopped at step {done + 1} of {len(header.steps)}"


def _end_of_migration(end: ev.QuietEnd, operator: Mapping[str, Any], faults: Iterable[str]) -> str:
    """Return the final state of a migration, with the reason if it did not reach KRaft mode."""
    if operator["next"] is not None:
        down = [name for name, node in end.nodes.items() if not node["running"] and not node.get("removed")]
        return f"stuck at {operator['next']}" + (f" (down: {', '.join(down)})" if down else "")
    if operator.get("rolls_back"):
        return f"rolled back ({', '.join(kind for kind in faults if has_trait(kind, Trait.ROLLS_BACK_MIGRATION))})"
    return "finalised"
