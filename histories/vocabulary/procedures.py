"""The marks of an operator's procedure."""

from collections.abc import Mapping, Sequence

from fencepost.histories.vocabulary.declaration import Declared, Section


class StepBegan(Declared, f="step-began", section=Section.MARKS):
    """The operator of a procedure began a step. They count from 1."""

    step: int
    action: str


class ClusterHealth(Declared, f="cluster-health", section=Section.MARKS):
    """What the operator of a procedure sees has changed.

    The leaders are those that a majority of their own voters follows; null if no node needs one. unready has a reason
    for each node that should run and does not work. topics are those of the deciding metadata; null if nobody has it.
    rival_majorities are groups of running servers that could each elect a leader, because their lists of voters differ.
    """

    quorum_leaders: Sequence[int] | None
    ensemble_leaders: Sequence[int] | None
    unready: Mapping[str, str]
    topics: Sequence[str] | None
    rival_majorities: Sequence[Sequence[int]]


class ProcedureEnded(Declared, f="procedure-ended", section=Section.MARKS):
    """The end of a procedure's run, after the final reads. done is the number of finished steps.

    obstacle says what the next step has waited for in vain, for the whole recovery time after the last fault.
    known_topics has the topics in each node's own metadata. started and stopped are the nodes as the steps left them.
    """

    done: int
    obstacle: str | None
    known_topics: Mapping[str, Sequence[str]]
    started: Sequence[int]
    stopped: Sequence[int]
