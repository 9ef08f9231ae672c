"""Finds which known flaws of Kafka cause each violation of a run on whole Kafka, or with `--as-released`.

On both engines, a flaw is recognised by the violation that it predicts (see `judging.damage`).

For the remaining violations, the model's run is repeated with fewer flaws switched on, to find the smallest set with
which the rule still breaks on the same object. Only flaws whose code has made a difference in the run are considered.

In a large run, an unrelated flaw can seem necessary just because it shifts the timing. So the run is shrunk first.
Shrinking is skipped if one flaw that is known to break this rule is enough to break it in the original run.

A campaign reuses what earlier runs have shown about a rule, if the same flaws have acted and no verdict depends on it.

The effort is limited by a number of runs and not by time, so every machine gives the same answer.
"""

import math
from collections import Counter
from collections.abc import Callable, Sequence
from itertools import chain
from typing import NamedTuple

from fencepost.checkers.core.verdict import INVALID, VALID
from fencepost.checkers.suite.damage import Relation
from fencepost.harness.judging.extra_runs import ExtraRuns, fewest
from fencepost.harness.judging.questions.known_flaws import recognised_in
from fencepost.harness.judging.shrinking.passes import shrink
from fencepost.harness.judging.shrinking.shrinker import CandidateRunner, begin
from fencepost.harness.judging.variants import as_extra_run, is_changed, with_flaws, without_flaws
from fencepost.harness.results.runs.extra_run import Answer, ExtraRun
from fencepost.harness.results.runs.result import FlawsBySubject, RunResult
from fencepost.harness.results.violations.order import worst_first
from fencepost.harness.results.violations.reported import Subject, subjects_of, violations_of
from fencepost.harness.runtime.progress_listener import NO_PROGRESS, ProgressListener
from fencepost.harness.spec.run_spec import RunSpec, is_own_build
from fencepost.histories.errors import FencepostError
from fencepost.model.bugs.catalogue import all_entries, is_known_for

#: After each of these numbers of runs, the shrinking ends if a single known cause is found.
_SHRINKING_RUNS = (15, 40, 100)
#: More flaws than this are no explanation.
_MOST_FLAWS = 3
#: One run is shrunk for at most so many of its violations.
_MOST_SHRINKINGS = 3
#: The flaw that checkers recognise, and that the repaired model has too (see `known_flaws`).
_LATE_END_TXN = "KAFKA-17754"

Flaws = tuple[str, ...]
#: A rule, and the flaws that were found to break it.
Attribution = tuple[str, Flaws]
#: `ExtraRuns.answer`, or `ExtraRuns.in_any_timing`.
type _Ask = Callable[[RunSpec, str | Subject], Answer]


def name_flaws(
    result: RunResult,
    rule: str | None = None,
    watch: ProgressListener = NO_PROGRESS,
    earlier: Sequence[Attribution] | None = None,
) -> None:
    """Find the flaws behind the violations of a run as released or with Kafka's own code, and put them into its result.

    `rule` is examined first, and then the other broken rules, the worst first. A cause stays open if an extra run
    crashes, or if it would need more shrinking than a run gets. `report` and `store_run` include the result.
    earlier: rules with the flaws that broke them in a campaign's earlier runs. None if a verdict depends on the answer.
    """
    if result.verdict == VALID or result.flaws_by_subject:
        return
    causes, recognised = dict(result.controller_flaws), recognised_in(result)
    if not (spec := result.spec).abilities.has_repairs:
        causes = {} if spec.has_patch or is_own_build(spec) else dict.fromkeys(subjects_of(result.results), ())
        causes = causes | dict(result.account.flaws_by_subject) if result.verdict == INVALID else {}
    elif result.spec.flaws is None:
        causes |= {subject: (_LATE_END_TXN,) for subject in recognised if causes.get(subject) == ()}
    else:
        causes |= {subject: (_LATE_END_TXN,) for subject in recognised if not causes.get(subject)}
        causes |= {
            subject: flaws for subject, flaws in result.account.flaws_by_subject.items() if not causes.get(subject)
        }
        causes = _Tracer(result, causes, earlier).causes(rule, watch)
    if causes:  # No flaw is named for what the user's own setting has caused, even if a flaw has led there.
        permitted = (
            found for found, standing in result.account.standings.items() if standing.relation is Relation.SETTING
        )
        causes |= {(broken, key): () for broken, key, *_ in permitted}
    result.flaws_by_subject = causes
    for broken in dict.fromkeys(other for other, _ in causes):
        each = [flaws for (other, _), flaws in causes.items() if other == broken]
        if not spec.abilities.has_repairs:  # only the recognised ones are listed
            each = [causes.get(subject) for subject in subjects_of(result.results) if subject[0] == broken]
        if () in each or None not in each:
            result.flaws_by_rule[broken] = () if () in each else tuple(dict.fromkeys(chain(*filter(None, each))))


class _Tracer:
    """Finds the causes of one run's violations. known: those that the checkers and Kafka's code have shown."""

    def __init__(self, result: RunResult, known: FlawsBySubject, earlier: Sequence[Attribution] | None) -> None:
        spec = result.spec
        self._whole, self._known = _Reruns(spec, ExtraRuns.after(result)), known
        self._subjects = list(
            dict.fromkeys(violation.subject for violation in worst_first(violations_of(result.results)))
        )
        self._found: FlawsBySubject = {}
        # With a bug or a change of the user's, the same rule may well have another cause than in an earlier run.
        self._earlier = None if is_changed(spec) else earlier
        #: What shrinking has shown, by the rule and the flaws that were switched on.
        self._of_shrunk: dict[tuple[str, Flaws | None], Flaws | None] = {}

    @property
    def _named(self) -> list[Flaws]:
        """The causes so far. Those that explain the most violations come first."""
        return [flaws for flaws, _ in Counter(filter(None, (self._known | self._found).values())).most_common()]

    def causes(self, first_rule: str | None, watch: ProgressListener) -> FlawsBySubject:
        """Return the cause of each violation."""
        reused = []
        for subject in sorted(self._subjects, key=lambda subject: subject[0] != first_rule):
            if self._known.get(subject):
                continue
            watch.begin(f"finding the flaw behind {subject[0]}")
            flaws = () if self._earlier is None else _reused(subject[0], self._named, self._earlier, self._whole.acted)
            reused += [subject] if flaws else []
            self._found[subject] = flaws or self._cause(subject)
        # A flaw from an earlier run is only a likely cause. If another violation has already needed a run of the
        # repaired model, and that run breaks the rule too, no flaw is named.
        if len(reused) < len(self._found):
            self._found |= {subject: () for subject in reused if subject[0] in self._whole.extra_run(()).rules}
        # Kafka's own code may still have caused what no flaw of the model explains.
        return self._known | {
            subject: flaws for subject, flaws in self._found.items() if flaws or subject not in self._known
        }

    def _cause(self, subject: Subject) -> Flaws | None:
        rule, repaired = subject[0], self._whole.extra_run(())
        # Switching off a flaw shifts the timing, so a violation that needs no flaw can move to another object.
        has_moved = any(other[0] == rule and other not in self._subjects for other in repaired.subjects)
        needs_flaw = repaired.answer(subject) is Answer.HELD and not has_moved
        if needs_flaw and (flaws := self._whole.likely_cause(subject, self._named)):
            return flaws
        if repaired.answer(rule) is not Answer.HELD:
            return () if rule in repaired.rules else None
        # The flaws behind the same rule on another object are the cause, unless this violation remains without them.
        reruns = self._whole
        for flaws in filter(None, dict.fromkeys(found for (other, _), found in self._found.items() if other == rule)):
            reruns = _Reruns(without_flaws(reruns.spec, flaws), reruns.extra_runs)
            if (answer := reruns.extra_runs.answer(reruns.spec, subject)) is not Answer.BROKE:
                return flaws if answer is Answer.HELD else None
        if flaws := reruns.likely_cause(rule, self._named):
            return flaws
        # Some harms of a flaw need a certain timing, which the other flaws have only happened to bring about.
        flaws = reruns.first_enough(self._named, rule, reruns.extra_runs.in_any_timing)
        if flaws and reruns.without_flaws(rule) is Answer.HELD:
            return flaws
        if (key := (rule, reruns.spec.flaws)) not in self._of_shrunk and len(self._of_shrunk) < _MOST_SHRINKINGS:
            self._of_shrunk[key] = _flaws_behind(reruns, rule)
        return self._of_shrunk.get(key)


def _reused(rule: str, named: Sequence[Flaws], earlier: Sequence[Attribution], acted: Sequence[str]) -> Flaws:
    """Return flaws that acted in this run and broke the rule in an earlier one, preferring those already `named`."""
    found = [flaws for other, flaws in earlier if other == rule and set(flaws) <= set(acted)]
    here = [flaws for flaws in named if flaws in found or any(is_known_for(flaw, rule) for flaw in flaws)]
    return next(iter(here + found), ())


def _flaws_behind(reruns: _Reruns, rule: str) -> Flaws | None:
    """Return the fewest flaws that make the shrunk run break the rule; none if it needs none, or too many."""
    # With fewer flaws, the shrinking needs fewer attempts, and the failure is less sensitive to timing.
    needed = reruns.fewest(rule, reruns.extra_runs.answer)
    # No flaw lists the rules of procedures, and shrinking hardly shortens their runs.
    if reruns.spec.procedure is not None and len(needed) == 1 and reruns.without_flaws(rule) is Answer.HELD:
        return needed
    with CandidateRunner() as runner:
        try:
            shrinker = begin(as_extra_run(with_flaws(reruns.spec, needed)), rule, math.inf, lambda _: None, runner)
        except FencepostError:  # the model crashes before the rule is checked
            return None
        for most_runs in _SHRINKING_RUNS:
            shrinker.most_runs = most_runs
            shrink(shrinker)
            reruns = _Reruns(shrinker.spec, reruns.extra_runs)
            flaws = reruns.likely_cause(rule, ask=reruns.extra_runs.in_any_timing)
            if flaws and reruns.without_flaws(rule) is Answer.HELD:
                return flaws
    if (answer := reruns.without_flaws(rule)) is not Answer.HELD:
        return () if answer is Answer.BROKE else None
    flaws = reruns.fewest(rule, reruns.extra_runs.in_any_timing)
    return flaws if len(flaws) <= _MOST_FLAWS else ()


class _Reruns(NamedTuple):
    """Repeats a failing run with some of its flaws."""

    spec: RunSpec
    extra_runs: ExtraRuns

    @property
    def acted(self) -> list[str]:
        """The flaws whose code has made a difference. One that includes the patch of another comes after that."""
        return sorted(self.extra_runs.of(self.spec).acted, key=lambda flaw: len(all_entries()[flaw].patches))

    def extra_run(self, flaws: Sequence[str]) -> ExtraRun:
        """Return the run with only these flaws."""
        return self.extra_runs.of(with_flaws(self.spec, flaws))

    def without_flaws(self, rule: str) -> Answer:
        """Return what becomes of the rule in the repaired model, with all timings."""
        return self.extra_runs.in_any_timing(with_flaws(self.spec, ()), rule)

    def likely_cause(self, about: str | Subject, named: Sequence[Flaws] = (), ask: _Ask | None = None) -> Flaws:
        """Return the first that is enough: one of these causes, or a flaw that is known to break the rule."""
        rule, ask = about if isinstance(about, str) else about[0], ask or self.extra_runs.answer
        suspects = [*named, *((flaw,) for flaw in self.acted if is_known_for(flaw, rule))]
        return self.first_enough(suspects, about, ask)

    def first_enough(self, suspects: Sequence[Flaws], about: str | Subject, ask: _Ask) -> Flaws:
        """Return the first of the suspects that alone breaks the rule."""
        suspects = [flaws for flaws in suspects if set(flaws) <= set(self.spec.flaws or ())]
        return next((flaws for flaws in suspects if ask(with_flaws(self.spec, flaws), about) is Answer.BROKE), ())

    def fewest(self, rule: str, ask: _Ask) -> Flaws:
        """Return flaws that break the rule, and of which none can be left out."""
        suspects = self.acted if rule in self.extra_run(self.acted).rules else self.spec.flaws or ()
        return fewest(suspects, lambda flaws: ask(with_flaws(self.spec, flaws), rule) is Answer.BROKE)
