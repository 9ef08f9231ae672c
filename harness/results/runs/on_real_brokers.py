"""Decides whether real brokers can confirm a simulated failure, and names the command that tries it."""

import shlex
from collections.abc import Iterable, Sequence
from dataclasses import replace
from pathlib import Path
from typing import NamedTuple

from fencepost.checkers.core.findings import Violation
from fencepost.checkers.kafka.registers.rules import ACKNOWLEDGED, LINEARIZABLE
from fencepost.checkers.suite.checker_set import run_checkers
from fencepost.checkers.suite.registry import WHOLE_KAFKA_RULES
from fencepost.harness.java.class_paths import is_before
from fencepost.harness.java.kafka_code.choice import is_version
from fencepost.harness.results.runs.fingerprint import written_by
from fencepost.harness.results.runs.loading import stored_report
from fencepost.harness.results.runs.replay import SAME, model_of, stored_spec
from fencepost.harness.results.violations.reported import ReportedViolation
from fencepost.harness.runtime.text.words import joined
from fencepost.harness.simulation.execution import Execution
from fencepost.harness.spec.as_released import as_released, exact_release
from fencepost.harness.spec.obstacles.virtual_obstacles import virtual_obstacles, without_obstacles
from fencepost.harness.spec.plugins.plugin import plugin_options
from fencepost.harness.spec.reading import failure_in_data
from fencepost.harness.spec.run_spec import RunSpec
from fencepost.harness.spec.schedules.bug_reproductions import without_bugs
from fencepost.harness.spec.schedules.schedule_file import GivenSchedule
from fencepost.histories import vocabulary as ev
from fencepost.histories.errors import InputError
from fencepost.histories.event import Event
from fencepost.histories.group_partitions import ABSOLUTE
from fencepost.histories.history import read_history
from fencepost.histories.store import FAILURE, HISTORY, RESULTS, SPEC, run_file
from fencepost.model.bugs.catalogue import all_bugs
from fencepost.model.configuration.known import RELEASES

#: The oldest release that runs in virtual time.
OLDEST_RELEASE = "3.9"
_WITH_ZOOKEEPER = ("3.9.1", "3.9.0")
#: Real runs check these only for the creation, deletion and settings of topics.
_ONLY_OF_TOPICS = (ACKNOWLEDGED.name, LINEARIZABLE.name)


class Failure(NamedTuple):
    """What a real run is to confirm: a failure that breaks one of `rules`, with the known `bugs` switched on.

    Both are empty for a schedule that is not known to fail.
    """

    rules: Sequence[str] = ()
    bugs: Sequence[str] = ()

    def lacked_by(self, release: str) -> list[str]:
        """Return those of the known bugs that a release does not have."""
        known = all_bugs()
        return [bug for bug in self.bugs if bug in known and not known[bug].releases.includes(release)]

    def missing_in(self, release: str, rehearsed: Sequence[str], checked: Sequence[str]) -> str | None:
        """Return why a real run of a release cannot confirm it, nor what its own simulation breaks. None if it can.

        rehearsed: the rules that the simulation of that release breaks.
        checked: those of them that the real run would find.
        """
        if lacked := self.lacked_by(release):
            return f"this run cannot confirm the failure: it needs {joined(lacked)}, which Kafka {release} lacks"
        if self.rules and not set(self.rules) & set(rehearsed):
            return (
                f"this run cannot confirm the failure: simulated as Kafka {release} with real clients' settings, "
                f"the schedule does not break {' or '.join(self.rules)}"
            )
        if rehearsed and not checked:
            rules = joined([f"{name} for such a change" if name in _ONLY_OF_TOPICS else name for name in rehearsed])
            return f"the simulation of Kafka {release} breaks {rules}, which a real run does not check"
        return None


def checked_rules(violations: Iterable[Violation | ReportedViolation], events: Sequence[Event]) -> list[str]:
    """Return the rules of those simulated violations that whole Kafka would find."""
    of_topics = {event.index for event in events if _changes_topic(event)}
    found = (
        violation
        for violation in violations
        if violation.rule not in _ONLY_OF_TOPICS or of_topics.intersection(violation.events[-1:])
    )
    return list(dict.fromkeys(str(violation.rule) for violation in found if violation.rule in WHOLE_KAFKA_RULES))


def _changes_topic(event: Event) -> bool:
    """Whether the event requests or commits the creation, the deletion or a setting of a topic."""
    if isinstance(event, ev.MetadataApplied):
        return any(
            kind in ("TopicRecord", "RemoveTopicRecord")
            or (kind, fields.get("resource_type")) == ("ConfigRecord", "topic")
            for _, kind, fields in event.records
        )
    return isinstance(event, ev.CreateTopic | ev.DeleteTopic | ev.AlterConfig)


def stored_rules(run_directory: Path) -> list[str]:
    """Return the rules that a stored run has broken. Raises InputError."""
    return list(dict.fromkeys(violation.rule for violation in stored_report(run_directory).violations))


def run_directory_of(schedule: GivenSchedule) -> Path | None:
    """Return the stored run that has a schedule as its spec, if there is one."""
    path = Path(schedule.source)
    return path.parent if path.name == SPEC and path.with_name(RESULTS).is_file() else None


def failure_of(schedule: GivenSchedule) -> Failure:
    """Return the failure of a stored run, or else that of the known bugs in a spec. Raises InputError."""
    bugs = [bug for bug in schedule.data.get("bugs") or () if isinstance(bug, str)]
    if (directory := run_directory_of(schedule)) is not None:
        return Failure(rules, bugs) if (rules := stored_rules(directory)) else Failure()
    if (stored := failure_in_data(schedule.data.get(FAILURE), schedule.source)) is not None:
        return Failure(stored.rules, bugs)
    return Failure([rule for bug in bugs if bug in all_bugs() for rule in all_bugs()[bug].rules], bugs)


def is_failure_lost(run_directory: Path) -> bool:
    """Return whether another version of the model has stored a failure that this one is not known to show.

    That costs a simulation. A run that needs code which is not stored, such as a plugin, cannot be simulated.
    Raises InputError.
    """
    report, spec = stored_report(run_directory), stored_spec(run_directory)
    if not report.violations or spec.abilities.has_real_servers or model_of(report) == SAME:
        return False
    return _is_not_shown(spec, [violation.rule for violation in report.violations])


def is_copied_failure_lost(spec: RunSpec, schedule: GivenSchedule) -> bool:
    """Like `is_failure_lost`, for the model's spec in a file that has no run beside it."""
    stored = failure_in_data(schedule.data.get(FAILURE), schedule.source)
    return stored is not None and stored.model != written_by().model and _is_not_shown(spec, stored.rules)


def _is_not_shown(spec: RunSpec, rules: Iterable[str]) -> bool:
    if spec.plugins or spec.kafka_code:
        return True
    return {str(violation.rule) for violation in _simulation_of(spec)[1]}.isdisjoint(rules)


class Simulated(NamedTuple):
    """A failure, as far as whole Kafka can follow it.

    spec: without known bugs and without Kafka's classes. left_out: the parts that it has lost.
    events, rules: the history of its simulation, and the rules that this breaks.
    checked: those of the rules that whole Kafka would find broken.
    """

    spec: RunSpec
    left_out: Sequence[str]
    events: Sequence[Event]
    rules: Sequence[str]
    checked: Sequence[str] = ()


def release_for(spec: RunSpec) -> str:
    """Return the release that a failure's run has simulated, or else the newest one that has its known bugs."""
    if spec.release is not None or spec.flaws is not None:
        return exact_release(spec)
    newer = [f"{name}.0" for name in reversed(RELEASES) if spec.mode == "kraft" and not is_before(name, "4")]
    releases, known = [*newer, *_WITH_ZOOKEEPER], all_bugs()
    having = (
        release
        for release in releases
        if all(known[bug].releases.includes(release) for bug in spec.bugs if bug in known)
    )
    return next(having, releases[0])


def simulated_failure(spec: RunSpec, release: str, failure: Failure, run_directory: Path | None) -> Simulated:
    """Simulate a failure's spec as a release with its known flaws. Raises InputError.

    What whole Kafka cannot follow is left out, if the failure remains. Otherwise the result still has obstacles.
    run_directory: that of a stored run. With `--kafka-code`, its history stands in for the simulation.
    """
    spec = replace(without_bugs(spec), coordinator_hash=ABSOLUTE).with_release(release)
    for bug in (all_bugs()[name] for name in failure.bugs if name in all_bugs()):
        if not bug.patches and bug.releases.includes(release):  # its settings are all that it needs
            spec = replace(spec, properties={**dict(bug.kafka_config), **spec.properties})
    obstacles = virtual_obstacles(spec)
    if spec.kafka_code is not None:
        stored = [] if run_directory is None else list(read_history(run_file(run_directory, HISTORY)).events)
        reported = () if run_directory is None else stored_report(run_directory).violations
        checked = checked_rules(reported, stored)
        return Simulated(replace(spec, kafka_code=None), (), stored, failure.rules, checked)
    possible = without_obstacles(spec)
    if virtual_obstacles(possible):
        return Simulated(spec, (), (), ())
    events, violations = _simulation_of(as_released(possible))
    rules = list(dict.fromkeys(str(violation.rule) for violation in violations))
    if obstacles and set(rules).isdisjoint(failure.rules):
        return Simulated(spec, (), (), ())
    return Simulated(possible, obstacles, events, rules, checked_rules(violations, events))


def real_command(run_directory: Path, shown: str | None = None) -> str | None:
    """Return the command, or None if whole Kafka cannot follow the run, or cannot confirm its failure.

    shown: the directory as the command is to name it.
    """
    try:
        if stored_report(run_directory).application is not None:
            return None
        spec = stored_spec(run_directory)
        failure, release = Failure(stored_rules(run_directory), spec.bugs), release_for(spec)
        if (
            spec.workload is None
            or spec.mode == "migration"
            or spec.abilities.has_real_servers
            or is_before(release, OLDEST_RELEASE)
        ):
            return None
        if spec.kafka_code is not None and not is_version(spec.kafka_code.build.name):
            return None
        if not failure.rules or failure.lacked_by(release):
            return None
        simulated = simulated_failure(spec, release, failure, run_directory)
        if virtual_obstacles(simulated.spec) or failure.missing_in(release, simulated.rules, simulated.checked):
            return None
    except InputError:
        return None
    run = shlex.quote(shown or str(run_directory))
    return f"fencepost run --real-kafka --schedule {run}{plugin_options(spec.plugins)}"


def _simulation_of(spec: RunSpec) -> tuple[Sequence[Event], list[Violation]]:
    execution = Execution(spec)
    try:
        execution.run_to_end()
    except Exception:  # a crash of the model confirms nothing, and must not hide the stored run's result
        return (), []
    results = run_checkers(execution.header, execution.recorder.events)
    return execution.recorder.events, [violation for result in results for violation in result.violations]
