"""The marks of an operator's procedure."""

from collections.abc import Mapping, Sequence

from fencepost.histories.vocabulary.declaration import Declared, Section


class StepBegan(Declared, f="step-began", section=Section.MARKS):
    """The operator of a procedure began a step. `step` counts from 1."""

    step: int
    action: str


class ClusterHealth(Declared, f="cluster-health", section=Section.MARKS):
    """The cluster's health, as the operator of a procedure sees it, has changed.

    `quorum_leaders` and `ensemble_leaders` list each leader that a majority of its own voters follows. Each is null if
    no node needs such a leader. `unready` has a reason for each node that should run and does not work. `topics` lists
    the topics in the authoritative metadata, or is null if no node has that. `rival_majorities` lists groups of running
    servers that could each elect a leader, because their lists of voters differ.
    """

    quorum_leaders: Sequence[int] | None
    ensemble_leaders: Sequence[int] | None
    unready: Mapping[str, str]
    topics: Sequence[str] | None
    rival_majorities: Sequence[Sequence[int]]


class ProcedureEnded(Declared, f="procedure-ended", section=Section.MARKS):
    """The end of a procedure's run, after the final reads.

    `done` is the number of finished steps. If the next step was blocked for the whole recovery time after the last
    fault, `obstacle` says what it waited for. `known_topics` has the topics in each node's own metadata. `started` and
    `stopped` list the nodes that the steps have left running and stopped.
    """

    done: int
    obstacle: str | None
    known_topics: Mapping[str, Sequence[str]]
    started: Sequence[int]
    stopped: Sequence[int]
