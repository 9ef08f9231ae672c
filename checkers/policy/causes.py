"""The causes that a checker can give for a finding, and the reasons for which Kafka does not promise more."""

from dataclasses import dataclass
from typing import NamedTuple

from fencepost.checkers.core.conclusion import AFTER_FLAW
from fencepost.checkers.core.plugin_claims import WAIVED
from fencepost.histories.text import flags


@dataclass(frozen=True, slots=True)
class Reason:
    """A known limit of what Kafka promises.

    name: as `--json` and the reference have it.
    words: a short clause for a summary, which can follow "because".
    description: one sentence for users.
    is_by_design: Kafka, as it was configured, accepts this loss. `--strict` makes it a violation.
    """

    name: str
    words: str
    description: str
    is_by_design: bool = False


LAST_REPLICA = Reason(
    "last-replica-standing",
    "the last in-sync replica lost unsynced data",
    "The only member of the ISR lost unsynced records and was elected again (KIP-966).",
    is_by_design=True,
)
LAST_KNOWN_LEADER = Reason(
    "last-known-leader",
    "the only electable replica had lost data",
    "The ISR and the eligible leader replicas were empty, and the last known leader had lost records.",
    is_by_design=True,
)
UNSEEN_BOUNCE = Reason(
    "unseen-bounce",
    "a broker lost data and restarted unnoticed",
    "ZooKeeper mode: a broker lost records and restarted, and no controller could notice.",
    is_by_design=True,
)
REPLACED_LEADER = Reason(
    "replaced-leader",
    "a broker obeyed a deposed controller",
    "ZooKeeper mode: a restarted broker obeyed a deposed controller and led a past epoch.",
    is_by_design=True,
)
RETRY_DUPLICATE = Reason(
    "duplicate-without-idempotence",
    "retries without idempotence wrote duplicates",
    "A producer without idempotence sent a batch again.",
    is_by_design=True,
)
WEAK_ACKS = Reason(
    "weak-acks",
    "the producer used acks=0 or acks=1",
    "A produce with `acks=0` or `acks=1` did not wait for replication.",
    is_by_design=True,
)
READ_UNCOMMITTED = Reason(
    "read-uncommitted",
    "a consumer read an aborted record",
    "A pipeline at `read_uncommitted` processed an aborted record.",
    is_by_design=True,
)
PRODUCER_EXPIRED = Reason(
    "producer-expired",
    "a producer id had expired",
    "A partition forgot an epoch, a sequence or a verification after `producer.id.expiration.ms`.",
    is_by_design=True,
)
EXPIRED = Reason("expired", "the records had expired", "Retention had deleted the records that the rule rests on.")
STARTED_OVER = Reason(
    "started-over",
    "a leader had skipped expired batches",
    "A leader did not know a producer, because it had skipped its expired batches as a follower.",
    is_by_design=True,
)
OVERTAKEN_BATCH = Reason(
    "overtaken-batch",
    "a batch overtook another (KAFKA-14359)",
    "A leader without state for a producer accepted a later batch first (KAFKA-14359).",
)
REPEATED_MARKER = Reason(
    "repeated-marker",
    "a late marker cancelled a verification",
    "In transaction protocol 1, a late copy of a marker cancels the verification of the producer's next transaction.",
)
DELAYED_END = Reason(
    "delayed-end-txn",
    "an EndTxn came late (KAFKA-17754)",
    "In the test of a client library, a late EndTxn ended the next transaction (KAFKA-17754).",
    is_by_design=True,
)
UNANSWERED_ATTEMPT = Reason(
    "unanswered-attempt",
    "a repeated deletion took effect twice",
    "A client repeated a deletion, and its first attempt deleted the next topic of that name.",
    is_by_design=True,
)
DEPOSED_LEADER = Reason(
    "deposed-leader",
    "a deposed leader still answered",
    "A leader that did not know of its successor may have delivered the record.",
)
UNSEEN_ATTEMPTS = Reason(
    "unseen-attempts",
    "lost responses used up delivery attempts",
    "Lost responses may have used up the record's attempts in a share group.",
)
FIRST_START_OFFSET = Reason(
    "unstored-start-offset",
    "a share group had no stored start offset",
    "A share group was loaded again before its first start offset was stored.",
    is_by_design=True,
)
LOST_WITH_LOG = Reason(
    "lost-with-log",
    "a log had lost what they rest on",
    "A loss by design took the records, markers or state that the rule rests on.",
)
UNCLEAN_ELECTION = Reason(
    "unclean-election-asked-for", "an unclean election was requested", "An administrator requested an unclean election."
)
QUORUM_WIPED = Reason(
    "quorum-lost-its-disks",
    "most voters lost their disks",
    "So many voters lost their disks that a majority lacks the metadata.",
)
WIPED_DISK = Reason(
    "wiped-disk", "a voter lost its disk", "A voter or ZooKeeper server lost a vote, an epoch or its log with its disk."
)
EARLY_COMMIT = Reason(
    "only-voter-unsynced",
    "the only voter commits before its fsync",
    "As released, a single voter commits its latest append before the fsync. If that is lost, it is a violation.",
)
MAJORITY_LOST = Reason(
    "majority-lost",
    "the quorum had lost its majority",
    "Too many voters are gone permanently, or have another disk or address.",
)
NODE_MISSING = Reason(
    "outside-the-core", "a fault kept a node down", "Recovery needs a node that a permanent fault still affects."
)
UNREGISTERED = Reason(
    "unregistered-on-request", "a broker was unregistered", "An administrator unregistered the broker."
)
BUSY_APPLICATION = Reason(
    "busy-application", "a consumer did not poll", "An application did not poll, or an ACL kept it out of its group."
)
LEFT_MEMBER = Reason(
    "left-member", "the member had left", "Kafka does not answer the SyncGroup of a member that has left its group."
)
MOVED_CLOCK = Reason(
    "moved-clock", "a clock was moved", "A fault moved the wall clock with which the node measures that time."
)
RESUMED_EPOCH = Reason(
    "resumed-epoch",
    "a leader restarted within its epoch",
    "ZooKeeper mode: a leader or coordinator restarted within its epoch.",
)
POSTPONED = Reason(
    "postponed-by-fault",
    "faults postponed the deadline",
    "A fault on a node that the rule needs has postponed its time limit.",
)
NO_CANDIDATE = Reason(
    "no-candidate",
    "no node could have met the deadline",
    "The time limit had nothing to wait for: no controller was active, or no replica could do the repair.",
)
TIGHT_TIMING = Reason(
    "tight-timing",
    "a timeout was too short",
    "A short timeout or simulated work lets even a healthy node miss the time limit.",
)
SLOW = Reason(
    "slow",
    "the cluster was only slow",
    "Only in stored runs: the version that made the run had seen a recovery after the limit.",
    is_by_design=True,
)
DELETED_TOPIC = Reason(
    "deleted-topic",
    "the topic was deleted",
    "A client asked to delete the topic, and so the rule's subject may be gone.",
)
NOT_YET_DUE = Reason(
    "not-yet-due",
    "it was too early to tell",
    "A group, coordinator, leader or controller need not have noticed the change yet.",
)
NOT_OBSERVED = Reason(
    "not-observed",
    "the history lacks the evidence",
    "The history lacks what the rule compares, such as the partitions of a pipeline's worker.",
)
OTHER_RULE = Reason(
    "left-to-other-rule",
    "another rule checks that",
    "The rule does not know the condition of that error. Those of groups, transactions or the quorum check it.",
)
NO_FINAL_READ = Reason(
    "no-final-read", "nobody read it at the end", "The workload has no final read of that partition or group."
)
AFTER_FINAL_READ = Reason(
    "after-final-read",
    "it came after the final read",
    "In a history of an earlier release, the write was acknowledged after the final read had begun.",
)
WAIVED_BY_PLUGIN = Reason(
    WAIVED,
    "your plugin waives the rule",
    "A plugin's change breaks this mechanism or rule of recovery on purpose, and names it in `waives`.",
    is_by_design=True,
)
SUSPENDED = Reason(
    "suspended-by-step",
    "a step had changed what the rule assumes",
    "A step of a procedure changed a setting or the membership that the rule assumes.",
)
ALLOWED = Reason("allowed", flags.ALLOW + " accepts it", "`--allow` accepts this damage.")
ACCEPTED_FLAW = Reason(
    AFTER_FLAW,
    "an accepted flaw had done damage",
    "A known flaw that `--accept` names caused the finding, or damaged its subject.",
)
NOTHING_TO_COMPARE = Reason(
    "nothing-to-compare", "nothing to compare", "No event of the run called for a check of the claim."
)
CATASTROPHE = Reason(
    "beyond-what-is-promised",
    "a catastrophic fault destroyed data",
    "A catastrophic fault had destroyed what the rule rests on.",
)

REASONS = (
    LAST_REPLICA,
    LAST_KNOWN_LEADER,
    UNSEEN_BOUNCE,
    REPLACED_LEADER,
    RETRY_DUPLICATE,
    UNCLEAN_ELECTION,
    QUORUM_WIPED,
    WIPED_DISK,
    EARLY_COMMIT,
    MAJORITY_LOST,
    NODE_MISSING,
    UNREGISTERED,
    CATASTROPHE,
    READ_UNCOMMITTED,
    LOST_WITH_LOG,
    WEAK_ACKS,
    BUSY_APPLICATION,
    LEFT_MEMBER,
    MOVED_CLOCK,
    RESUMED_EPOCH,
    POSTPONED,
    NO_CANDIDATE,
    TIGHT_TIMING,
    SLOW,
    NOT_YET_DUE,
    DELETED_TOPIC,
    NOT_OBSERVED,
    OTHER_RULE,
    PRODUCER_EXPIRED,
    EXPIRED,
    STARTED_OVER,
    OVERTAKEN_BATCH,
    REPEATED_MARKER,
    UNANSWERED_ATTEMPT,
    DELAYED_END,
    DEPOSED_LEADER,
    UNSEEN_ATTEMPTS,
    FIRST_START_OFFSET,
    WAIVED_BY_PLUGIN,
    SUSPENDED,
)


#: These explain why something did not happen in time. Nothing was lost, but recovery was not checked there.
OF_UNAVAILABILITY = (
    MAJORITY_LOST,
    NODE_MISSING,
    UNREGISTERED,
    BUSY_APPLICATION,
    POSTPONED,
    NO_CANDIDATE,
    TIGHT_TIMING,
    NOT_YET_DUE,
)
#: These waive a claim or a part of it, and never explain a finding.
WAIVERS = (NO_FINAL_READ, AFTER_FINAL_READ, ALLOWED, ACCEPTED_FLAW, NOTHING_TO_COMPARE)


def reason_words(name: str) -> str:
    """Return the `words` of the reason with this name. A name that this release does not know stands for itself."""
    return next((reason.words for reason in (*REASONS, *WAIVERS) if reason.name == name), name)


class Cause(NamedTuple):
    """What the history shows about why a finding occurred.

    reason: the limit of Kafka's promises that explains it, if any.
    explanation: for the message.
    events: the indexes of the events that show the cause.
    setting: the setting that permits it, as `name=value`, if any.
    is_flaw: the explanation names a known flaw of Kafka, whose preconditions are in the history.
    """

    reason: Reason | None = None
    explanation: str = ""
    events: tuple[int, ...] = ()
    setting: str | None = None
    is_flaw: bool = False


NO_CAUSE = Cause()


def majority_can_forget(remembering: int, voters: int) -> bool:
    """Whether the voters that do not remember a fact are a majority, and can therefore elect a leader without it."""
    return voters - remembering > voters // 2
