"""The object behind the pytest fixture `cluster`: it runs a simulated cluster, and asserts that no rule was broken.

A run that is not VALID is put into `context.unread` until the test looks at its verdict. So a test that forgets to
assert still fails.

A failing run is stored before the assertion is raised, so that the replay command in the message works.

Under Hypothesis, one example may test nothing by chance, as when none of its generated faults could be injected. Such
an example is set aside and passes. `defer` counts it, and `note_tested` counts the others; the test fails at its end
if too many were set aside.
"""

import sys
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, replace
from io import StringIO
from typing import Any

import pytest
from hypothesis import currently_in_test_context
from hypothesis.errors import HypothesisException

from fencepost.checkers.core.claims import ClaimKind
from fencepost.checkers.core.conclusion import Conclusion
from fencepost.checkers.core.gaps import GapKind
from fencepost.checkers.core.notes import Note, NoteKind
from fencepost.checkers.core.plugin_claims import PATCH_WORDS, change_words, plugin_gaps
from fencepost.checkers.core.series import OF_GENERATED_EXAMPLES, Series, damaged_share, is_by_chance
from fencepost.checkers.core.verdict import VALID, Verdict
from fencepost.checkers.kafka.run.requested_faults import NO_FAULT_INJECTED, injected_faults
from fencepost.harness.engines.choice import engine_of
from fencepost.harness.judging.acceptance import accepted_flaws
from fencepost.harness.judging.run import Triage, run_with_triage
from fencepost.harness.property.cluster.failed_runs import is_shown, store_failed_run
from fencepost.harness.property.cluster.given_faults import Faults
from fencepost.harness.property.cluster.marker import OPTIONS
from fencepost.harness.property.cluster.run_spec import confirming_properties, expect_workload, spec_of_run
from fencepost.harness.property.cluster.steps import ClusterSteps
from fencepost.harness.property.context import OpenedCluster, context
from fencepost.harness.property.defaults import QUORUM, SIZES, TOPICS, ClusterSettings
from fencepost.harness.property.examples import defer, note_run, note_tested, require, warn, warn_of
from fencepost.harness.property.strategies.clusters import GeneratedFaults
from fencepost.harness.property.strategies.operations import check_topics
from fencepost.harness.property.untraced import untraced
from fencepost.harness.results.analysis.baseline.comparison import BaselineComparison
from fencepost.harness.results.analysis.baseline.words import more_loss_lines
from fencepost.harness.results.analysis.flaw_lines import damage_lines
from fencepost.harness.results.analysis.skips import skipped_faults
from fencepost.harness.results.runs.header_rows import header_rows
from fencepost.harness.results.runs.result import RunResult, cluster_of
from fencepost.harness.results.runs.run_report import report_of
from fencepost.harness.results.terminal.notes import checker_notes
from fencepost.harness.results.terminal.screen import SCREEN_LINES, Screen, Shown, height_of
from fencepost.harness.results.terminal.summary import Summary
from fencepost.harness.results.violations.order import lowest_first
from fencepost.harness.runtime.frameworks.of_hypothesis import after_example
from fencepost.harness.runtime.text.fault_words import schedule_lines
from fencepost.harness.runtime.text.printer import Printer
from fencepost.harness.simulation.plugin_use import attribute_notes
from fencepost.harness.spec.plugins.interrupts import ignoring_breakpoints
from fencepost.harness.spec.plugins.plugin import change_names, changed_words
from fencepost.harness.spec.run_spec import RunSpec, real_releases
from fencepost.histories.errors import InputError, StoreError
from fencepost.histories.event import Event
from fencepost.histories.recorder import event_line
from fencepost.histories.text.flags import Interface, spelled_for
from fencepost.histories.text.plurals import count
from fencepost.model.configuration.effective import SHORTENED
from fencepost.model.configuration.shape import Shape

#: The maximum number of faults and of events in an error message, and the maximum length of their lines.
_SHOWN, _LINE = 8, 200
_OF_FILES = ("properties", "topic_config", "profile")
_ALL_SETTINGS = frozenset(OPTIONS) - {"schedule", "real_kafka"}
#: The subjects that at least one example of a Hypothesis test must test.
_FAULTS, _OPERATIONS, _UNDAMAGED = "faults", "operations", "undamaged objects"
_EMPTY = "the generated schedule was empty; allow more examples, or larger ones"


class ClusterFailure(AssertionError):
    """A run is not valid. The message has the verdict, the violated rules, the causes and the replay command."""


@dataclass(frozen=True, slots=True, repr=False)
class ClusterRun:
    """One checked run of a cluster under test. It is true if `assert_valid` would pass.

    test: the test's id, under which a failing run is stored.
    expects_faults: the schedule was generated, so the test needs an example in which it is not empty.
    by_chance: a state machine chose the steps. One example must test the operations, and one must have a fault.
    """

    _result: RunResult
    test: str
    expects_faults: bool = False
    by_chance: bool = False

    def __bool__(self) -> bool:
        return self._passes()

    def __repr__(self) -> str:
        """The text that pytest prints if `assert cluster.run(...)` fails."""
        why = self._rules or self._result.evidence.reasons
        return f"<{self._result.verdict.upper()} run{self._changes}{': ' if why else ''}{'; '.join(why)}>"

    @property
    def _is_accepted(self) -> bool:
        return any(gap.kind == GapKind.ACCEPTED_FLAW for gap in self._result.acceptance)

    @property
    def _counted(self) -> Conclusion:
        """The verdict for the test. That of an accepted run rests on what has held outside its damage."""
        if not self._is_accepted:
            return self._result.conclusion
        series = Series(by_chance=())
        series.add("unknown", self._result.acceptance, self._result.claims)
        return series.conclude()

    @property
    def _changes(self) -> str:
        spec = self._result.spec
        return "".join(f" of Kafka {release}" for release in real_releases(spec)[:1]) + changed_words(
            spec.plugins, spec.kafka_code
        )

    @property
    def result(self) -> RunResult:
        """The full result."""
        context.unread.discard(self)
        self._watch_for_failure()
        return self._result

    @property
    def verdict(self) -> Verdict:
        """`valid`, `invalid` or `unknown`. Only `valid` is true."""
        return self.result.verdict

    @property
    def events(self) -> tuple[Event, ...]:
        """The run's history."""
        self._look_at_part(shows_verdict=False)
        return tuple(self._result.events)

    @property
    def rules(self) -> list[str]:
        """The violated rules, without duplicates."""
        self._look_at_part(shows_verdict=bool(self._rules))
        return self._rules

    @property
    def _rules(self) -> list[str]:
        broken = (violation.rule for result in self._result.results for violation in result.violations)
        return list(dict.fromkeys(broken))

    def _look_at_part(self, shows_verdict: bool) -> None:
        """Note that the test has read the run's events or rules, which may count as having read its verdict.

        A test fails if it never reads the verdict of a run that is not valid. This read is enough if it reveals why the
        run is not valid (`shows_verdict`), or if the run is a Hypothesis example that is UNKNOWN only by chance.
        """
        self._watch_for_failure()
        is_by_luck = not self._rules and is_by_chance(self._result.gaps, (*OF_GENERATED_EXAMPLES, GapKind.FAULT_MISSED))
        if shows_verdict or (currently_in_test_context() and is_by_luck):
            context.unread.discard(self)

    def _watch_for_failure(self) -> None:
        """Have a later failure of the test show this run's replay command. A state machine does that itself."""
        if self.by_chance or not is_shown() or self._explain in context.on_failure:
            return
        context.on_failure.append(self._explain)
        if currently_in_test_context():
            after_example(lambda: context.explain_failure(sys.exception()))

    def _explain(self, error: BaseException) -> None:
        is_failure = isinstance(error, Exception | pytest.fail.Exception)
        if is_failure and not isinstance(error, ClusterFailure | InputError | HypothesisException):
            error.add_note(f"The test has used this run ({self._result.verdict.upper()}):\n{self.commands()}")

    def commands(self) -> str:
        """Store the run with its report. Return the lines that say how to replay and debug it."""
        from fencepost.harness.results.terminal.output import print_replay_lines, print_report_line

        replay, is_stored = self.replay()
        directory = self._result.run_directory
        if not is_stored or directory is None:
            return f"  {replay}"
        text = StringIO()
        page = Printer(text, context.width)
        print_replay_lines(page, replay, explains=True)
        print_report_line(page, directory, shown=context.store / directory.name)
        return text.getvalue().rstrip()

    def assert_valid(self) -> ClusterRun:
        """Raise ClusterFailure unless the verdict is `valid`. The verdict `unknown` also fails.

        A Hypothesis example does not count if no generated fault was injected, or if its operations tested nothing.
        The test fails if there are too many of those. A run that the marker's `accept` covers passes, unless more than
        half of its checks fell within damage.
        """
        __tracebackhide__ = True
        if not self._passes():
            with untraced(), ignoring_breakpoints():
                words = self._words()
            raise ClusterFailure(words)
        return self

    def _passes(self) -> bool:
        """Return whether the run is valid or is set aside, and count what it has tested."""
        result = self.result
        # A gap is a reason why a run without violations is UNKNOWN. These kinds may be bad luck in one example.
        by_chance = [GapKind.IDLE_WORKLOAD, GapKind.IDLE_RULE, *([GapKind.NO_FAULT] if self._is_generated else [])]
        is_set_aside = currently_in_test_context() and not self.rules and is_by_chance(result.gaps, by_chance)
        counted = self._counted
        if self._is_accepted and currently_in_test_context():
            # An example that fails would be shrunk, so one with too much damage is only left out.
            is_set_aside = is_by_chance(result.acceptance, by_chance)
            if is_set_aside and counted.verdict != VALID:
                defer(_UNDAMAGED, counted.gaps[0].message)
        if counted.verdict == VALID:
            note_tested(_UNDAMAGED)
        elif not is_set_aside:
            # The test fails for this run, so it must not also be blamed for testing nothing.
            self._count(_FAULTS, None)
            self._count(_OPERATIONS, None)
            return False
        if injected_faults(result.events):
            self._count(_FAULTS, None)
        elif self.expects_faults or result.spec.schedule:
            self._count(_FAULTS, NO_FAULT_INJECTED.message if result.spec.schedule else _EMPTY)
        if (
            result.header.asked_operations or result.header.asked_entries
        ):  # hand-written ones, which must achieve something
            idle = [gap.message for gap in result.gaps if gap.kind == GapKind.IDLE_WORKLOAD]
            self._count(_OPERATIONS, idle[0] if idle else None)
        return True

    def _count(self, subject: str, untested: str | None) -> None:
        """Count whether this Hypothesis example has tested a subject: the faults, or the operations.

        untested: why it has not tested the subject, or None.
        """
        if self.by_chance and currently_in_test_context():
            require({subject: untested})
        if untested is None:
            note_tested(subject)
        elif not self.by_chance:
            defer(subject, untested)

    @property
    def notes(self) -> list[str]:
        """What a valid run did not test, and its losses by design, as the command line prints them."""
        result, faults = self._result, self._result.spec.schedule
        if self._is_accepted:
            lines = result.acceptance[0].message, *damage_lines(damaged_share(result.claims))
            return [f"the run is accepted: {'; '.join(lines)}"]
        if result.verdict != VALID:
            return []
        skipped = skipped_faults(faults, result.events, result.spec.duration_us, True)
        return [
            *checker_notes(self.verdict, ((checker.checker, checker.notes) for checker in result.results)),
            *(
                Note.of(NoteKind.FAULT_SKIPPED, skip.kind, f"skipped: {skip.words()}")
                for skip in skipped
                if skip.fault is None or not faults[skip.fault].is_generated
            ),
            *Summary(
                result.claims, tolerated=(loss.reason for checker in result.results for loss in checker.excused)
            ).notes,
            *self._further_notes,
        ]

    @property
    def _further_notes(self) -> list[str]:
        return list(attribute_notes(self._result.spec.plugins))

    @property
    def _is_generated(self) -> bool:
        """Whether no fault is hand-written."""
        return all(fault.is_generated for fault in self.result.spec.schedule)

    def kept(self) -> str:
        """Store the run, and return the command that replays it. Raises StoreError."""
        from fencepost.harness.results.terminal.output import replay_line

        return replay_line(
            str(store_failed_run(self.result, self.test)),
            plugins=self.result.spec.plugins,
            code=self.result.spec.kafka_code,
        )

    def replay(self) -> tuple[str, bool]:
        """Store the run. Return (the replay command, True), or (the error message, False)."""
        try:
            with spelled_for(Interface.TEST):
                return self.kept(), True
        except StoreError as error:
            return str(error), False

    def _about(self) -> dict[str, list[str]]:
        """Describe the run, by labels."""
        spec = self.result.spec
        bugs = f", with {', '.join(spec.bugs)}" if spec.bugs else ""
        sizes = f"{count(len(spec.schedule), 'fault')}, {count(len(spec.workload or ()), 'operation')}"
        return {
            "unknown": [gap.message for gap in self._counted.gaps] if self._is_accepted else [],
            "run": [f"{spec.mode}, seed {spec.seed}{bugs}, {sizes}"],
        }

    def _words(self) -> str:
        """Return the error message: the output of `fencepost run`, plus the violation's events and the faults."""
        from fencepost.harness.results.terminal.output import add_header, add_verdict

        spec, report, commands = self.result.spec, report_of(self.result), self.commands()
        screen = Screen(Printer(text := StringIO(), context.width), in_test=True)
        add_verdict(screen, report)
        if report.violations:
            screen.fit(SCREEN_LINES - height_of(commands.splitlines()))
        elif report.run is not None:
            screen.listed("skipped", [skip.words() for skip in report.run.skipped[:_SHOWN]])
        events = (lowest_first(report.violations)[0].events if report.violations else [])[-_SHOWN:]
        screen.listed("event", [_short(event_line(self.result.events[index])) for index in events], Shown.BACKGROUND)
        add_header(screen, cluster_of(self.result))
        for label, lines in self._about().items():
            screen.listed(label, lines)
        screen.listed("fault", [_short(line) for line in schedule_lines(spec.schedule)[:_SHOWN]])
        screen.show()
        return text.getvalue() + commands


class ClusterUnderTest:
    """A simulated cluster that a test can run any number of times. Each run starts with a new cluster.

    spec: the settings that all runs share.
    given: the marker's arguments that a generated case must leave as the spec has them; by default all.
    accept: the known flaws that do not fail the test, as for `--accept`.
    """

    def __init__(self, spec: RunSpec, given: Iterable[str] = _ALL_SETTINGS, accept: Iterable[str] = ()) -> None:
        # A generated case must not change a cluster that files describe.
        named = frozenset(given)
        has_files = not named.isdisjoint(("cluster_file", "server_properties", "env_file", "zookeeper_properties"))
        self.settings = ClusterSettings(spec, named.union(SIZES, _OF_FILES) if has_files else named, tuple(accept))

    @property
    def spec(self) -> RunSpec:
        """The settings that all runs share."""
        return self.settings.spec

    @spec.setter
    def spec(self, spec: RunSpec) -> None:
        self.settings = ClusterSettings(spec, _ALL_SETTINGS, self.settings.accept)

    def __repr__(self) -> str:
        """The text that Hypothesis prints next to an example."""
        return f"<{running_test()}: a cluster in {self.spec.mode} mode, {count(self.spec.shape.brokers, 'broker')}>"

    def run(
        self,
        faults: Faults | None = None,
        workload: Iterable[dict[str, Any]] | str | None = None,
        *,
        seed: int | None = None,
        shape: Shape | None = None,
        properties: Mapping[str, Any] | None = None,
    ) -> ClusterRun:
        """Run the cluster and check its history.

        faults: lines such as "pause active-controller for 5s", `Fault`s, or dicts as in schedule files; None generates
        them from the seed. The verdict is `unknown` if a hand-written fault cannot be injected.
        workload: the clients' operations, as in schedule files; topic creation and final reads are added. None
        generates them, and so does a name of `--workload`, such as "transactions" or a plugin's workload.
        seed, shape: override the marker's values.
        properties: are merged with the marker's by name. None as a value unsets one.
        Each of the run's notes is a FencepostWarning. Raises InputError for invalid input, such as a fault that
        `fencepost run` rejects.
        """
        spec = spec_of_run(self.settings, faults, workload, running_test(), shape, properties)
        if seed is not None:
            spec = replace(spec, seed=seed)
        test = context.test if seed is None else f"{context.test} seed{seed}"
        return handed_to_test(
            run_for_test(spec, test, isinstance(faults, GeneratedFaults), accept=self.settings.accept)
        )

    def start(self, topics: Sequence[str] = TOPICS) -> SteppedCluster:
        """Start a cluster that the test drives step by step. Its `finish()` returns the checked run.

        topics: each gets two partitions.
        """
        return SteppedCluster(self.settings, topics)


class SteppedCluster(ClusterSteps):
    """One simulated cluster that a test drives step by step. `cluster.start()` returns it, one second after its start.

    Each step takes 10 ms of virtual time. If the test does not call `finish`, the run is checked at the test's end.
    """

    def __init__(self, settings: ClusterSettings, topics: Sequence[str]) -> None:
        check_topics(topics)
        if "schedule" in settings.given:
            raise InputError(f"{running_test()}: the marker's schedule is a whole run; call `cluster.run()` instead")
        # A later step may hit the active controller, and a cluster that the test has seen cannot change.
        has_quorum = "controllers" in settings.open_quorums
        shape = replace(settings.spec.shape, controllers=QUORUM) if has_quorum else settings.spec.shape
        self._base, self.topics = replace(settings.spec, shape=shape), tuple(topics)
        if self._base.profile == SHORTENED:
            warn(f'{running_test()}: timeouts are a tenth of those in the files; profile="kafka-timeouts" keeps them')
        self._begin_steps("duration" in settings.given, skips_faults=False)
        self._test, self._accept = context.test, settings.accept
        self._finished: ClusterRun | None = None
        context.watch(OpenedCluster(self._why_failed))
        context.on_failure.append(self._explain)
        if currently_in_test_context():
            after_example(lambda: context.explain_failure(sys.exception()))

    def finish(self) -> ClusterRun:
        """End all faults, let the cluster recover, and check the whole run. No step can follow."""
        if self._finished is None:
            expect_workload(self._spec(self._heal_us), running_test())
            self._finished = handed_to_test(self._run())
        return self._finished

    def _run(self) -> ClusterRun:
        spec = confirming_properties(self._spec(self._heal_us), self._operations, are_steps=True)
        run = run_for_test(spec, self._test, accept=self._accept)
        self._warn_if_seen_otherwise(run._result.events)
        return run

    def _pass(self, time_us: int) -> None:
        if self._finished is not None:
            raise InputError(f"{running_test()}: the cluster has finished, and takes no more steps; start another one")
        super()._pass(time_us)

    def _explain(self, error: BaseException) -> None:
        """Add the replay command to an error of the test. After `finish`, the run does that."""
        if self._finished is None and is_shown() and isinstance(error, AssertionError | pytest.fail.Exception):
            self._run()._explain(error)

    def _why_failed(self) -> str | None:
        """Check a cluster that the test has not finished. Return the message of its failure, or None."""
        if self._finished is None:
            try:
                self.finish().assert_valid()
            except ClusterFailure as error:
                return f"{error}\nCall finish().assert_valid() to check it in the test."
        return None


def handed_to_test(run: ClusterRun) -> ClusterRun:
    """Warn of a run's notes. If it is not valid, fail the test unless that looks at the verdict."""
    warn_of(run.notes)
    if run.verdict != VALID and run._counted.verdict != VALID:
        context.unread.add(run, run._words, "Add .assert_valid(), or read its .verdict.")
    return run


def running_test() -> str:
    """Return the running test's name, without its module."""
    return context.test.partition("::")[2] or "cluster"


def run_for_test(
    spec: RunSpec, test: str, expects_faults: bool = False, by_chance: bool = False, accept: Sequence[str] = ()
) -> ClusterRun:
    """Run a spec with Hypothesis' line tracing turned off. accept: as the values of `--accept`."""
    # Other examples may reach a plugin's changes. The pytest plugin fails the test at its end if none has.
    has_other_examples = currently_in_test_context() and context.examples is not None
    has_code = bool(spec.plugins) or spec.has_patch
    is_one_of_many = has_code and (has_other_examples or _has_tested_changes(spec))
    with untraced():
        if not spec.abilities.is_costly or spec.has_patch or accept or is_shown():
            triage = Triage(accepted_flaws(accept, spec)) if accept or is_shown() else None
            result = run_with_triage(
                spec, triage, is_one_of_many=is_one_of_many, is_in_series=currently_in_test_context()
            )
        else:  # only a run that the user will see is worth its repetition in a fresh JVM
            result = engine_of(spec).perform(spec, is_one_of_many=is_one_of_many).concluded()
    for subject, gap in plugin_gaps(result.claims).items():
        if gap is None:
            context.unmatched[subject] = None
        elif result.header.is_one_of_many:
            context.unmatched.setdefault(subject, f"UNKNOWN: {gap.message}")
    for line in more_loss_lines(BaselineComparison.of(spec.seed, result.figures)):
        warn(line)  # no note, because Hypothesis shows only the notes that all examples have
    checked = ClusterRun(result, test, expects_faults, by_chance)
    note_run(checked._counted.verdict, checked._counted.claims, header_rows(cluster_of(result)))
    for claim in result.claims:
        if claim.kind == ClaimKind.USER_RULE:
            if idle := [gap.message for gap in claim.gaps if gap.kind == GapKind.IDLE_RULE]:
                defer(claim.id, idle[0])
            else:
                note_tested(claim.id)
    return checked


def _has_tested_changes(spec: RunSpec) -> bool:
    """Return whether plugins change the model, and each change has made a difference earlier in this test."""
    subjects = [change_words(change) for change in change_names(spec.plugins)] + (
        [PATCH_WORDS] if spec.has_patch else []
    )
    return (
        context.examples is not None
        and bool(subjects)
        and all(context.unmatched.get(subject, "") is None for subject in subjects)
    )


def _short(text: str) -> str:
    return text if len(text) <= _LINE else f"{text[:_LINE]}..."
