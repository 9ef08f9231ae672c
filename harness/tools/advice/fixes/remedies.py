"""The proposals in the terms of the user's input: a sentence for each, a patch, and a reassignment.

The *patch* makes a proposal in the user's files, so each sentence can name its place: "Set acks=all (is 1) in
producer.properties line 2". The *reassignment* gives existing partitions the replicas that no setting gives them.
"""

from collections.abc import Sequence
from dataclasses import dataclass, replace

from fencepost.harness.options.cluster_files.syntax.positions import position_of
from fencepost.harness.tools.advice.assessing.assessment import Advice
from fencepost.harness.tools.advice.assessing.changes import BROKERS
from fencepost.harness.tools.advice.fixes.order import Precaution, safe_order
from fencepost.harness.tools.advice.fixes.patch.edits import Edit, Patch
from fencepost.harness.tools.advice.fixes.patch.setting_edits import Given, retention_edits
from fencepost.harness.tools.advice.fixes.proposals import Proposal, proposals_of
from fencepost.harness.tools.advice.fixes.reassignment import Reassignment, reassignment_of
from fencepost.harness.tools.advice.wording.sentence import Sentence
from fencepost.model.configuration.cluster.precedence import OFFSETS_REPLICATION, REPLICATION


@dataclass(frozen=True, slots=True)
class Remedies:
    """The needed and the optional proposals, with the patch and the reassignment that apply them.

    The patch and the reassignment have only the changes that are needed.
    """

    needed: dict[Sentence, Proposal]
    optional: dict[Sentence, Proposal]
    patch: Patch
    reassignment: Reassignment
    order: Sequence[Precaution] = ()

    @property
    def warning(self) -> str | None:
        """The warning that a changed setting does not move existing data, or None if it does not apply."""
        if not self.reassignment.is_needed:
            return None
        names = {change.name for proposal in self.needed.values() for change in proposal.changes}
        offsets = ", or to __consumer_offsets" if OFFSETS_REPLICATION in names else ""
        how = "--reassignment prints the plan" if self.reassignment.moves else "see --reassignment"
        return f"no setting gives more replicas to existing topics{offsets}; reassign them first ({how})"


def remedies_of(advice: Advice, given: Given) -> Remedies:
    """Work out the edits and the reassignment for all proposals. This reads the user's files again."""
    proposals = proposals_of(advice)
    needed, optional = (
        [proposal for proposal in proposals if proposal.is_needed],
        [proposal for proposal in proposals if not proposal.is_needed],
    )
    patch = Patch(
        needed,
        given,
        [setting_edit for finding in advice.forecast.findings for setting_edit in retention_edits(finding)],
    )
    return Remedies(
        needed=_sentences(needed, patch),
        optional=_sentences(optional, Patch(optional, given)),
        patch=patch,
        reassignment=reassignment_of(needed, given.description),
        order=safe_order(needed, advice.release),
    )


def with_fitting_limits(advice: Advice) -> Advice:
    """Return the advice with limits of retention that fit the volumes after the needed changes too."""
    changes = [
        (change, proposal.subject)
        for proposal in proposals_of(advice)
        if proposal.is_needed
        for change in proposal.changes
    ]
    replicas = {
        topic: int(change.value)
        for change, subject in changes
        if change.name == REPLICATION
        for topic in (*subject.topics, *([""] if subject.has_new_topics else []))
    }
    brokers = max((int(change.value) for change, _ in changes if change.name == BROKERS), default=0)
    return replace(advice, forecast=advice.forecast.with_limits(replicas, brokers))


def _sentences(proposals: Sequence[Proposal], patch: Patch) -> dict[Sentence, Proposal]:
    """Describe each proposal in a sentence.

    A proposal that an earlier one covers only adds its edits to that one, and its topics if it adds replicas.
    """
    edits: dict[int, list[Edit]] = {}
    proposals = list(proposals)
    for place, proposal in enumerate(proposals):
        first = next((earlier for earlier in edits if proposals[earlier].covers(proposal)), place)
        edits.setdefault(first, []).extend(patch.edits_of(place))
        if first != place and any(change.name == REPLICATION for change in proposal.changes):
            proposals[first] = proposals[first].with_topics_of(proposal)
    briefs = {place: proposals[place].words + _where(proposals[place], own) for place, own in edits.items()}
    return {Sentence(f"{brief}: {proposals[place].reason}", brief): proposals[place] for place, brief in briefs.items()}


def _where(proposal: Proposal, edits: Sequence[Edit]) -> str:
    """Say where to make a change: name the first place, with its key if that is not Kafka's, and count the others."""
    placed = [edit for edit in edits if position_of(edit.origin)]
    if not placed:
        return ""
    first, others = placed[0], len({edit.origin for edit in placed}) - 1
    key = "" if any(first.key == change.name for change in proposal.changes) else f" as {first.key}"
    return f"{key} in {first.origin}" + (f" and {others} more" if others else "")
