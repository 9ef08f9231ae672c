"""The changes that the answer proposes: those that remove a problem, then those that prevent a loss.

Each problem and each improvement becomes a `Proposal` for its subject. A costly change that only helps in rare
combinations of failures is optional, not needed.
"""

from dataclasses import dataclass, replace

from fencepost.harness.runtime.text.name_lists import some
from fencepost.harness.runtime.text.words import joined
from fencepost.harness.tools.advice.assessing.assessment import Advice
from fencepost.harness.tools.advice.assessing.changes import FLUSH, SettingChange
from fencepost.harness.tools.advice.assessing.improvements import Improvement
from fencepost.harness.tools.advice.cluster.subjects import AdviceSubject
from fencepost.harness.tools.advice.results.rows import MAINTENANCE, ONE_FAILURE
from fencepost.harness.tools.advice.wording.words import change_words, gains, when
from fencepost.model.configuration.cluster.precedence import ELR, REPLICATION


@dataclass(frozen=True, slots=True)
class Proposal:
    """Changes that belong together, for one group of topics."""

    changes: tuple[SettingChange, ...]
    subject: AdviceSubject
    #: What they achieve.
    reason: str
    is_needed: bool = True
    #: The rows whose loss they prevent or soften. None for changes that remove a problem.
    rows: tuple[str, ...] | None = None

    @property
    def words(self) -> str:
        """The proposal as text, such as "Set acks=all (is 1)"."""
        first = self.changes[0]
        is_of_topics = first.name == REPLICATION and not self.subject.has_new_topics
        verb = "Set" if first.is_setting and first.name != ELR and not is_of_topics else "Use"
        return f"{verb} {joined(change_words(change, self.subject) for change in self.changes)}"

    def covers(self, other: Proposal) -> bool:
        """Return whether this proposal includes all changes of the other."""
        return {(change.name, change.value) for change in self.changes} >= {
            (change.name, change.value) for change in other.changes
        }

    def with_topics_of(self, other: Proposal) -> Proposal:
        """Return this proposal extended to the other's topics, so that one sentence can describe both."""
        topics = tuple(dict.fromkeys((*self.subject.topics, *other.subject.topics)))
        has_new_topics = self.subject.has_new_topics or other.subject.has_new_topics
        present = [
            change.before.split(" or ") for change in (*self.changes, *other.changes) if change.name == REPLICATION
        ]
        before = " or ".join(sorted({number for numbers in present for number in numbers}))
        changes = tuple(
            replace(change, before=before) if change.name == REPLICATION else change for change in self.changes
        )
        return replace(
            self, changes=changes, subject=replace(self.subject, topics=topics, has_new_topics=has_new_topics)
        )


def proposals_of(advice: Advice) -> list[Proposal]:
    """All proposals, in the order in which to make them. Groups of topics can repeat each other's."""
    subjects = [(group, group.subject.repaired or group.subject) for group in advice.groups]
    found = [
        Proposal(problem.changes, subject, problem.text)
        for group, subject in subjects
        for problem in group.problems
        if problem.changes
    ]
    if not advice.interrupted:
        for group, subject in subjects:
            found += [
                Proposal(
                    improvement.changes,
                    subject,
                    _effect(improvement),
                    _is_needed(improvement, advice),
                    (*improvement.saves, *improvement.softens),
                )
                for improvement in group.improvements
            ]
    return found


def _is_needed(improvement: Improvement, advice: Advice) -> bool:
    """Return whether an improvement is needed, as opposed to optional.

    An fsync for each write and eligible leader replicas are optional if they only help in rare combinations of
    failures.
    """
    helped = {*improvement.saves, *improvement.softens}
    return any(change.name not in (ELR, FLUSH) for change in improvement.changes) or bool(
        helped & {*ONE_FAILURE, *MAINTENANCE, *advice.plan.must_survive}
    )


def _effect(improvement: Improvement) -> str:
    what, rows = gains(improvement)[0]
    helps = f"{what} {when(rows)}"
    if improvement.unblocks_metadata and rows != improvement.unblocks_metadata:
        helps += ", and the quorum keeps its majority"
    if improvement.stops_writes:
        return f"{helps}; but writes stop in {some(improvement.stops_writes)}"
    if improvement.changes[-1].name == FLUSH:
        return f"{helps}; but each write waits for an fsync, and it exposes the flaw UNSYNCED-TIME-INDEX"
    return helps
