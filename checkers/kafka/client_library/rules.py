"""The guarantees of a client library: for its producer, its consumer and its transactions."""

from enum import StrEnum
from typing import NamedTuple

from fencepost.checkers.core.rule import Layer, Rule


class DriverRole(StrEnum):
    """The client that one instance of a test driver runs: a producer, a consumer or a transactional pipeline."""

    PRODUCER = "producer"
    CONSUMER = "consumer"
    PIPELINE = "pipeline"


class Feature(StrEnum):
    """A Kafka feature that a client library may lack. Its driver lists those as `unsupported`."""

    PRODUCER = "producer"
    IDEMPOTENCE = "idempotence"
    ORDERING = "ordering"
    SEND_OFFSETS = "send_offsets"
    CONSUMER = "consumer"
    COMMIT_RESULTS = "commit_results"
    TRANSACTIONS = "transactions"
    GROUP_METADATA = "group_metadata"


class Usage(StrEnum):
    """An optional way to call a client library, such as reading in batches. Its driver lists those as `calls`."""

    SINGLE_READS = "single-reads"
    BATCH_READS = "batch-reads"
    AUTO_STORE = "auto-store"
    END_EVENTS = "end-events"
    COMMIT_ON_REVOKE = "commit-on-revoke"
    ON_LOST = "on-lost"
    CLOSE = "close"
    RECORD_COUNTS = "record-counts"


class Guarantee(NamedTuple):
    """One guarantee of a client library: a row of the table that `fencepost client` prints.

    needs: the features that it needs besides those of its role.
    usage: what the driver must list for it. Only some runs then test it.
    """

    role: DriverRole
    title: str
    needs: tuple[Feature, ...] = ()
    usage: Usage | None = None


ROLE_NEEDS = {
    DriverRole.PRODUCER: (Feature.PRODUCER,),
    DriverRole.CONSUMER: (Feature.CONSUMER,),
    DriverRole.PIPELINE: (Feature.PRODUCER, Feature.CONSUMER, Feature.TRANSACTIONS),
}


def _rule(name: str, statement: str, source: str = "manual") -> Rule:
    return Rule(name, statement, source, assumes=(), layer=Layer.PROGRAM)


LOST_SEND = _rule("NoLostSend", "A record whose send has succeeded is in the log.")
SEND_OFFSET = _rule("SendOffset", "A record is at the offset that its send has reported.")
DUPLICATE_SEND = _rule("NoDuplicateSend", "An idempotent producer writes the record of one send only once.", "KIP-98")
SEND_ORDER = _rule("SendOrder", "An idempotent producer writes successful sends in the order of their calls.", "KIP-98")
RETURNED = _rule(
    "ReturnedAsCommitted", "A consumer returns only committed records, each with its own offset.", "KIP-98"
)
SKIPPED = _rule("NoSkippedRecord", "Neither a consumer nor its group passes a record without returning it.")
REPEATED = _rule("NoRepeatedRecord", "A consumer goes back only to the offset that its group has committed.")
COMMIT = _rule("CommitAccepted", "A commit succeeds only if the coordinator has accepted it.")
KEPT = _rule("AssignmentKept", "A consumer loses its assignment only after a fault or a timeout.", "KIP-429")
VISIBLE = _rule("CommittedVisible", "All records of a transaction whose commit has succeeded are committed.", "KIP-98")
INVISIBLE = _rule("AbortedInvisible", "No record of a transaction whose abort has succeeded is committed.", "KIP-98")
ONCE = _rule("CopiedOnce", "A pipeline commits one output for each input whose offset it commits.", "KIP-447")

_GOES_ON = {
    DriverRole.PRODUCER: "a producer answers every send, and writes to every partition",
    DriverRole.CONSUMER: "a consumer's calls return, and its group reads and commits every partition",
    DriverRole.PIPELINE: "a pipeline's calls return, and it commits transactions for every partition",
}
RECOVERS = {role: _rule(f"{role.title()}Recovers", f"After the faults, {text}.") for role, text in _GOES_ON.items()}
FAILS_OVER = {
    role: _rule(f"{role.title()}FailsOver", f"While one broker stays down, {text}.") for role, text in _GOES_ON.items()
}
RETRIES = {
    role: _rule(
        f"{role.title()}Retries",
        f"A retriable error or a short failure of a broker does not {harm}, unless the library documents that.",
    )
    for role, harm in zip(DriverRole, ("fail a send", "end a consumer", "end a pipeline"), strict=True)
}
SURVIVES = {
    role: _rule(
        f"{role.title()}Survives",
        f"A {role} neither aborts its process, nor meets a programming error inside its library.",
    )
    for role in DriverRole
}
CLOSES = {role: _rule(f"{role.title()}Closes", f"Closing a {role} ends within its timeout.") for role in DriverRole}


def _progress(role: DriverRole) -> dict[Rule, Guarantee]:
    return {
        RECOVERS[role]: Guarantee(role, "goes on after the faults"),
        FAILS_OVER[role]: Guarantee(role, "goes on while a broker is down"),
        RETRIES[role]: Guarantee(role, "outlasts a retriable error"),
        SURVIVES[role]: Guarantee(role, "does not break down"),
        CLOSES[role]: Guarantee(role, "closes in time", usage=Usage.CLOSE),
    }


GUARANTEES: dict[Rule, Guarantee] = {
    LOST_SEND: Guarantee(DriverRole.PRODUCER, "a successful send is in the log"),
    SEND_OFFSET: Guarantee(DriverRole.PRODUCER, "at the reported offset", (Feature.SEND_OFFSETS,)),
    DUPLICATE_SEND: Guarantee(DriverRole.PRODUCER, "once", (Feature.IDEMPOTENCE,)),
    SEND_ORDER: Guarantee(DriverRole.PRODUCER, "in order", (Feature.IDEMPOTENCE, Feature.ORDERING)),
    **_progress(DriverRole.PRODUCER),
    RETURNED: Guarantee(DriverRole.CONSUMER, "returns only committed records"),
    SKIPPED: Guarantee(DriverRole.CONSUMER, "skips none"),
    REPEATED: Guarantee(DriverRole.CONSUMER, "goes back only to a commit"),
    COMMIT: Guarantee(DriverRole.CONSUMER, "a successful commit was accepted", (Feature.COMMIT_RESULTS,)),
    KEPT: Guarantee(DriverRole.CONSUMER, "keeps its assignment", usage=Usage.ON_LOST),
    **_progress(DriverRole.CONSUMER),
    VISIBLE: Guarantee(DriverRole.PIPELINE, "a commit makes all visible"),
    INVISIBLE: Guarantee(DriverRole.PIPELINE, "an abort makes nothing visible"),
    ONCE: Guarantee(DriverRole.PIPELINE, "each input is copied once"),
    **_progress(DriverRole.PIPELINE),
}
