"""What an operator does to a cluster, and sees of it."""

from collections.abc import Mapping, Sequence

from fencepost.histories.vocabulary.declaration import Declared, Observation, Section


class StepBegan(Declared, f="step-began", section=Section.MARKS):
    """The operator of a procedure began a step. `step` counts from 1."""

    step: int
    action: str

    @property
    def verb(self) -> str:
        """The step's field `do`, with which `action` begins."""
        return self.action.partition(" ")[0]

    @property
    def words(self) -> str:
        """The step in a message, such as "step 2 (restart 101)"."""
        return f"step {self.step} ({self.action})"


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
    fault, `obstacle` says what it waited for. `awaited` says the same if the run has ended before that.
    `known_topics` has the topics in each node's own metadata. `started` and
    `stopped` list the nodes that the steps have left running and stopped.
    """

    done: int
    obstacle: str | None
    known_topics: Mapping[str, Sequence[str]]
    started: Sequence[int]
    stopped: Sequence[int]
    awaited: str | None = None


class NodeConfigured(Observation, f="node-configured", section=Section.PROCESSES):
    """In a procedure, a process is about to start with its own file.

    `roles` has `broker`, `controller` or `zookeeper`. `voters` is its list of the static quorum's voters or of the
    ensemble's servers. `cluster` differs between nodes that have another cluster id or chroot. `properties` and
    `timing` have the values in which its file differs from the header's fields of those names. `release` is
    its release of Kafka, if the procedure changes a release or a feature level.
    """

    roles: Sequence[str]
    voters: Sequence[int]
    cluster: str
    properties: Mapping[str, str]
    timing: Mapping[str, int | None]
    release: str = ""


class DiskFormatted(Observation, f="disk-formatted", section=Section.PROCESSES):
    """An operator formatted a controller's disk with its own `initial_voters`, which begins another metadata log."""

    initial_voters: Sequence[int]


class StopRequested(Observation, f="stop-requested", section=Section.PROCESSES):
    """A step of a procedure sent SIGTERM to a node."""


class DiskCopied(Observation, f="disk-copied", section=Section.PROCESSES):
    """An operator made a backup of a node's disk."""


class DiskRestored(Observation, f="disk-restored", section=Section.PROCESSES):
    """An operator put `files` of the last backup of the node `source` on a disk. `disk-lost` has what they replace."""

    source: int
    files: Sequence[str]


class MetadataLogAbandoned(Declared, f="metadata-log-abandoned", section=Section.MARKS):
    """In a migration, the last copy of the controllers' log was deleted while ZooKeeper had the metadata.

    The next quorum begins a new log, with new offsets and epochs.
    """
