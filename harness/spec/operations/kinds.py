"""The one declaration of the operations of simulated clients, with the type and the meaning of each field.

An operation is a JSON object whose field `f` names its kind, as in Jepsen: `{"f": "delete-topic", "key": "orders",
"client": 0, "at_us": 2000000}`. `KINDS` gives for each kind its meaning, and then its required, optional and ignored
fields. A field's type, such as `plain_int(1, 1000)`, checks its value. The meanings are Markdown for the reference.

Schedule files, stored runs, Python tests, Hypothesis strategies and `docs/reference/operations.md` all use it. A
request that is well-formed but that the cluster must refuse, such as a topic without partitions, is allowed.

*The heal* is the moment at which a run's faults end. In the recovery period after it, *load* is the ordinary traffic
that still goes on, and a *service test* is an operation that shows whether the cluster works again.
"""

from collections.abc import Callable, Mapping
from dataclasses import dataclass, replace
from functools import cached_property
from typing import Any, NamedTuple

from fencepost.harness.spec.operations import values
from fencepost.harness.spec.operations.values import any_case, plain_int, text, time_from
from fencepost.histories.group_partitions import INTERNAL_TOPICS
from fencepost.histories.values import FLAG, ValueType, or_null
from fencepost.histories.vocabulary import ACCEPT, REJECT, RELEASE, RENEW
from fencepost.model.client.classification import READS
from fencepost.model.client.log_reader import TIMESTAMPS
from fencepost.model.client.operation import READ_COMMITTED
from fencepost.model.configuration.known import MODELLED_OF_TOPICS
from fencepost.model.controller.client_control import QUOTAS
from fencepost.model.metadata.records import CLIENT_ENTITIES, SCRAM_MECHANISMS
from fencepost.model.protocol.consumer_group import CLASSIC, CONSUMER

TRANSACTIONAL = ("txn", "init-transactions")
OF_SHARE_GROUPS = ("share-poll", "share-acknowledge", "share-close", "alter-share-offsets")
KRAFT_ONLY = ("unregister-broker", "add-controller", "remove-controller", "alter-group-config", *OF_SHARE_GROUPS)
#: The model has no such requests.
ONLY_OF_JAVA = ("describe-transactions",)
MAX_RECORDS = 100_000
ACL_OPERATIONS = (
    "READ",
    "WRITE",
    "CREATE",
    "DELETE",
    "ALTER",
    "DESCRIBE",
    "CLUSTER_ACTION",
    "DESCRIBE_CONFIGS",
    "ALTER_CONFIGS",
    "IDEMPOTENT_WRITE",
    "ALL",
)


class OperationField(NamedTuple):
    """One field of an operation.

    examples: the values that the strategies generate, the simplest first.
    """

    name: str
    type: ValueType[Any]
    meaning: str
    examples: tuple[Any, ...] = ()


@dataclass(frozen=True)
class OperationKind:
    """What a client does for one value of `f`.

    needs, may: its required and its optional fields.
    ignores: those that it accepts without effect.
    conflict: returns why fields that are allowed one by one contradict each other, or None.
    """

    meaning: str
    needs: tuple[OperationField, ...] = ()
    may: tuple[OperationField, ...] = ()
    ignores: tuple[OperationField, ...] = ()
    conflict: Callable[[Mapping[str, Any]], str | None] = lambda _: None

    @cached_property
    def fields(self) -> dict[str, OperationField]:
        """All fields but `f`, by name."""
        own = (*self.needs, *self.may, *self.ignores)
        return {field.name: field for field in (*COMMON, *GENERATED, ASKED, ENTRY, *own)}


#: The fields of every operation.
COMMON = (
    OperationField(
        "at_us", time_from(0), "When it starts, from the start of the run. It waits for the client's previous one."
    ),
    OperationField(
        "client", values.INDEX, "The client's number. Each runs one operation at a time, unless they name queues."
    ),
)
#: The fields with which generated workloads describe their concurrency and their recovery period.
GENERATED = (
    OperationField(
        "queue",
        text("a name"),
        "It waits only for the client's operations in this queue. A consumer's operations can name none.",
    ),
    OperationField(
        "quiet",
        any_case("load", "service"),
        "After the heal: load ends, and a service test starts, as soon as the cluster has recovered.",
    ),
    OperationField("pause_us", time_from(0), "The longest wait before a service test that starts early."),
)
#: The fields with which a hand-written operation is repeated. They are not stored.
REPETITION = (
    OperationField("times", plain_int(1, 100_000), "How often it is run; once by default."),
    OperationField("every_us", time_from(0), "The time between these runs; 0 by default."),
)

#: Marks an operation that the user relies on, so that it does not go unnoticed if it tests nothing.
ASKED = OperationField(
    "asked", FLAG, "Whether it [must test something](#operations-that-test-nothing); true if it is hand-written."
)
#: Reading a hand-written workload adds this field, so that the history shows which operations have taken place.
ENTRY = OperationField("entry", values.INDEX, "Its position in the hand-written workload.")
_TOPIC = OperationField("topic", values.TOPIC, "The topic.")
_PARTITION = OperationField("partition", values.INDEX, "The partition.")
_GROUP = OperationField("group", text("the name of a group"), "`group.id`.")
_TOPICS = OperationField("topics", values.TOPIC_LIST, "The subscription.")
_PARTITIONS = OperationField("partitions", values.PARTITION_LIST, "The partitions.")
_ISOLATION = OperationField("isolation_level", any_case(READ_COMMITTED, "read_uncommitted"), "`isolation.level`.")
_SECOND = OperationField("second_consumer", FLAG, "Use the client's second consumer, so that it can be in two groups.")
_MEMBER = (
    OperationField("instance", or_null(text("a name")), "`group.instance.id`."),
    OperationField("protocol", any_case(CLASSIC, CONSUMER), "`group.protocol`."),
    OperationField(
        "assignor",
        text("a text such as cooperative-sticky"),
        "`partition.assignment.strategy`, or `group.remote.assignor`.",
    ),
    OperationField("restart", any_case("leave", "crash"), "First replace the consumer with a new one."),
)
_AUTO_COMMIT = OperationField("auto_commit", FLAG, "`enable.auto.commit`.")
_BY_REGEX = OperationField(
    "by_regex", FLAG, "If it subscribes, a KIP-848 member sends `topics` as a regular expression."
)
_BY_PATTERN = OperationField("by_pattern", FLAG, "Whole Kafka only: the consumer matches `topics` as a `Pattern`.")
_ON_REVOKE = OperationField("commit_on_revoke", FLAG, "Whole Kafka only: commit in `onPartitionsRevoked`.")
_CONSUMER = (*_MEMBER, _AUTO_COMMIT, _BY_REGEX, _BY_PATTERN, _ON_REVOKE, _SECOND)
#: Tests pass the same consumer settings to all of a consumer's operations, so those that need none ignore them.
#: The slice leaves out `restart`, which is an action and not a setting.
_OF_CONSUMER = (_TOPICS, *_MEMBER[:3], _AUTO_COMMIT, _BY_REGEX, _ISOLATION)
_ANSWERS = OperationField(
    "answers",
    values.list_of(any_case(ACCEPT, RELEASE, REJECT, RENEW), "a list of accept, release, reject and renew"),
    "Acknowledge the held records. Offset n gets the answer at n modulo their number.",
    ([ACCEPT], [RELEASE], [ACCEPT, REJECT, RENEW]),
)
_STABLE = OperationField(
    "require_stable", FLAG, "Wait for pending transactional offsets; true by default.", (True, False)
)
_TRANSACTIONAL_ID = OperationField("key", text("the transactional id"), "`transactional.id`.")
_TRANSACTION = (
    OperationField("timeout_us", time_from(1), "`transaction.timeout.ms` of a new producer."),
    OperationField("attempts", plain_int(1, 1000), "How often it is tried; once by default."),
)
_RETRY = (
    OperationField("retry", FLAG, "Repeat the request until the controller decides or the client times out."),
    OperationField("repeat_until_us", time_from(0), "Start again after a timeout, until this time."),
)
#: Generated workloads try to create a topic with an illegal name, and then read it.
_ANY_TOPIC_KEY = OperationField("key", text("a name"), "The topic.")
_TOPIC_KEY = _TOPIC._replace(name="key")
_PARTITION_KEY = OperationField("key", values.PARTITION_NAME, "The partition.")
_NODE_KEY = OperationField("key", values.NODE_ID, "The node.")
_ENTITY_KEY = OperationField("key", values.resource(*CLIENT_ENTITIES, needs_name=False), "Without a name: the default.")
_RESOURCE_KEY = OperationField(
    "key", values.resource("topic", "group", "cluster", "transactional-id"), "The name may be `*`."
)
_VALUE = OperationField("value", or_null(values.SETTING), "The new value; null removes it.")
_ACL = (
    _RESOURCE_KEY,
    OperationField(
        "principal",
        text("a principal such as User:client0", lambda name: name.startswith("User:")),
        "Client n is `User:clientn`; `User:*` is everyone.",
    ),
    OperationField(
        "operation",
        any_case(*ACL_OPERATIONS),
        "What it is about.",
    ),
    OperationField("permission", any_case("ALLOW", "DENY"), "Its effect."),
)
_VOTER = (_NODE_KEY, OperationField("directory", text("the id of a log directory"), "The voter's directory id."))
_VOTER_OPTIONS = (
    *_RETRY,
    OperationField("describe_first", FLAG, "Ask the same broker for the quorum first; true by default."),
)


def _produce_conflict(operation: Mapping[str, Any]) -> str | None:
    if operation["topic"] in INTERNAL_TOPICS:
        return f"topic is {operation['topic']}, but Kafka lets no producer write to an internal topic"
    if operation["idempotent"] and operation["acks"] != -1:
        return f"acks is {operation['acks']}, but an idempotent producer needs acks=all; set idempotent to false"
    if operation.get("tombstone") and "key" not in operation:
        return "a tombstone needs a key"
    if operation["count"] * operation.get("batches", 1) > MAX_RECORDS:
        return f"count times batches must be at most {MAX_RECORDS}"
    return None


def _subscription_conflict(operation: Mapping[str, Any]) -> str | None:
    return "give either by_regex or by_pattern" if operation.get("by_regex") and operation.get("by_pattern") else None


def _commit_conflict(operation: Mapping[str, Any]) -> str | None:
    if operation.get("asynchronous") and "offsets" in operation:
        return "an asynchronous commit sends the consumer's position; remove offsets"
    return "generation needs offsets" if "generation" in operation and "offsets" not in operation else None


def _transaction_conflict(operation: Mapping[str, Any]) -> str | None:
    # A step is a list: its name, and then its arguments. With `output`, the transaction polls without such a step.
    steps = operation.get("steps", ())
    if (["poll"] in steps or "output" in operation) and not {"group", "topics"} <= operation.keys():
        return "a transaction that polls needs a group and a list of topics"
    if any(step[0] == "offsets" and step[1:] for step in steps) and ("group" not in operation or "output" in operation):
        return "a transaction that names its offsets needs a group, and must have no output"
    return None


KINDS: dict[str, OperationKind] = {
    "produce": OperationKind(
        "Write new records to a partition.",
        (
            _TOPIC,
            _PARTITION,
            OperationField("count", plain_int(1, MAX_RECORDS), "The records in a batch.", (1, 3)),
            OperationField("acks", values.ACKS, "`acks`.", (-1, 1, 0)),
            OperationField("idempotent", FLAG, "`enable.idempotence`. It needs `acks=all`.", (False, True)),
        ),
        (
            OperationField(
                "batches",
                plain_int(1, MAX_RECORDS),
                "If idempotent: send this many batches without waiting for answers.",
            ),
            OperationField("linger_us", time_from(0), "The time between these batches."),
            OperationField("unbatched", FLAG, "Whole Kafka only: send each record as a batch of its own."),
            OperationField("retries", FLAG, "Retry without idempotence, which may write a batch twice."),
            OperationField("restart", any_case("close", "bump"), "First get a new producer id, or a new epoch."),
            OperationField("key", values.RECORD_KEY, "The key of all its records. By default each has its own."),
            OperationField("tombstone", FLAG, "Their value is null, which deletes `key` in a compacted topic."),
            OperationField("skew_us", values.SKEW, "Add this to their timestamps, as a wrong clock does."),
        ),
        conflict=_produce_conflict,
    ),
    "poll": OperationKind(
        "Read records. The consumer joins its group first if necessary.",
        (_GROUP, _TOPICS),
        (
            *_CONSUMER,
            _ISOLATION,
            OperationField("max_bytes", plain_int(1, 2**31 - 1), "`max.partition.fetch.bytes`; 1 MiB by default."),
            OperationField("busy_us", time_from(0), "The client does nothing for this long afterwards."),
            OperationField("wakeup_us", time_from(0), "Whole Kafka only: call `wakeup` this long into the poll."),
            OperationField("paused", values.PARTITION_LIST, "Whole Kafka only: pause these until the next poll."),
            OperationField(
                "seek",
                any_case("beginning", "end", "back"),
                "Whole Kafka only: first seek in each partition that it has read. `back` repeats the last records.",
            ),
            OperationField("current_lag", FLAG, "Whole Kafka only: call `currentLag` afterwards."),
        ),
        conflict=_subscription_conflict,
    ),
    "subscribe": OperationKind(
        "Join a group, or change the topics.", (_GROUP, _TOPICS), _CONSUMER, (_ISOLATION,), _subscription_conflict
    ),
    "unsubscribe": OperationKind(
        "Leave the group.",
        (_GROUP,),
        (
            OperationField("keep", FLAG, "Keep the consumer open."),
            OperationField(
                "membership", any_case("leave", "remain"), "Whole Kafka only, from 4.1: close with this `CloseOptions`."
            ),
            _SECOND,
        ),
        _OF_CONSUMER,
        lambda one: "give either keep or membership" if one.get("keep") and "membership" in one else None,
    ),
    "commit-offsets": OperationKind(
        "Commit the consumer's position. It is skipped if there is nothing to commit.",
        (_GROUP,),
        (
            OperationField("offsets", values.OFFSET_LIST, "Commit these instead, without being a member."),
            OperationField(
                "generation",
                plain_int(0, 2**31 - 1),
                "Send `offsets` in this generation, as a member that the group has forgotten.",
            ),
            OperationField(
                "retention_us",
                time_from(0),
                "The offsets expire after this time. A static or KIP-848 member cannot send it.",
            ),
            OperationField("asynchronous", FLAG, "Whole Kafka only: use `commitAsync`, and poll until its callback."),
            _SECOND,
        ),
        _OF_CONSUMER,
        _commit_conflict,
    ),
    "fetch-offsets": OperationKind("Read a group's committed offsets.", (_GROUP, _PARTITIONS), (_STABLE,)),
    "final-offsets": OperationKind("Read them after the heal.", (_GROUP, _PARTITIONS), (_STABLE,)),
    "delete-offsets": OperationKind("Delete committed offsets.", (_GROUP, _PARTITIONS)),
    "delete-group": OperationKind("Delete a group that has no members.", (_GROUP,)),
    "describe-group": OperationKind(
        "Read a group's members and their partitions.",
        (_GROUP,),
        (
            OperationField(
                "protocol", any_case(CLASSIC, CONSUMER), "That of the group; by default, the run's `group.protocol`."
            ),
        ),
    ),
    "list-groups": OperationKind("List the groups of any one broker; on whole Kafka, of all."),
    "list-offsets": OperationKind(
        "Read a partition's latest offset, or another one.",
        (_TOPIC, _PARTITION),
        (
            _ISOLATION,
            OperationField("timestamp", any_case(*TIMESTAMPS), "Which offset; the latest by default."),
            OperationField("ago_us", time_from(0), "Instead, find the first record that is at most this old."),
        ),
        conflict=lambda fields: "give either timestamp or ago" if {"timestamp", "ago_us"} <= fields.keys() else None,
    ),
    "delete-records": OperationKind(
        "Delete the start of a partition.",
        (
            _TOPIC,
            _PARTITION,
            OperationField("offset", plain_int(-1, 2**63 - 1), "The new start; -1 is the high watermark."),
        ),
    ),
    "final-read": OperationKind("Read a whole partition after the heal.", (_TOPIC, _PARTITION), (_ISOLATION,)),
    "init-transactions": OperationKind(
        "Start a new producer of a transactional id, which fences the others.",
        (_TRANSACTIONAL_ID,),
        (
            *_TRANSACTION,
            OperationField(
                "bump",
                FLAG,
                "Send the epoch of the client's producer, as after a failed batch. That is refused if it is fenced.",
            ),
        ),
    ),
    "txn": OperationKind(
        "Run a transaction. The producer is initialised first if necessary.",
        (_TRANSACTIONAL_ID,),
        (
            OperationField("steps", values.STEP_LIST, "See [below](#steps-of-a-transaction)."),
            OperationField("end", any_case("commit", "abort", "crash"), "The default is commit."),
            OperationField(
                "output", values.TOPIC, "Be a pipeline's worker: poll, and write one record here for each input."
            ),
            _GROUP,
            _TOPICS,
            *_MEMBER,
            _ISOLATION,
            *_TRANSACTION,
        ),
        conflict=_transaction_conflict,
    ),
    "describe-transactions": OperationKind(
        "Whole Kafka only: read the state of one transactional id, or list all.", may=(_TRANSACTIONAL_ID,)
    ),
    "share-poll": OperationKind(
        "Acquire records as a member of a share group, in KRaft mode. The first poll only joins.",
        (_GROUP, _TOPICS),
        (
            _ANSWERS,
            OperationField(
                "max_records", plain_int(1, MAX_RECORDS), "`max.poll.records`. Whole batches may exceed it."
            ),
            OperationField("strict", FLAG, "Never exceed it: `share.acquire.mode=record_limit`."),
            OperationField(
                "final", FLAG, "Go on until each assigned partition has answered. After the heal, it must succeed."
            ),
        ),
    ),
    "share-acknowledge": OperationKind(
        "Acknowledge records. It is skipped if none are held.",
        (_GROUP, _ANSWERS),
        (OperationField("asynchronous", FLAG, "Whole Kafka only: use `commitAsync`, and wait for the callback."),),
    ),
    "share-close": OperationKind(
        "Close the share consumer, which releases its records.",
        (_GROUP,),
        (OperationField("crash", FLAG, "Only drop its connections, without leaving the group."),),
    ),
    "alter-share-offsets": OperationKind(
        "Move the start offsets of a share group that has no members.",
        (
            _GROUP,
            _TOPIC,
            OperationField(
                "offset", or_null(plain_int(0, 2**63 - 1)), "For all partitions; null deletes their state.", (0, None)
            ),
        ),
    ),
    "create-topic": OperationKind(
        "Create a topic.",
        (
            _ANY_TOPIC_KEY,
            OperationField("partitions", plain_int(-1, values.MAX_ITEMS), "-1 is the brokers' default."),
            OperationField("replication_factor", plain_int(-1, values.MAX_ITEMS), "-1 is the brokers' default."),
            OperationField("configs", values.CONFIGS, "The topic's settings."),
        ),
        (
            OperationField(
                "assignments",
                values.list_of(values.BROKER_LIST, "a list of lists of broker ids"),
                "The replicas of each partition, instead of Kafka's placement.",
            ),
            *_RETRY,
        ),
    ),
    "create-partitions": OperationKind(
        "Add partitions to a topic.",
        (_TOPIC_KEY, OperationField("count", plain_int(1, values.MAX_ITEMS), "The new total.")),
        _RETRY,
    ),
    "delete-topic": OperationKind("Delete a topic.", (_TOPIC_KEY,), _RETRY),
    "describe-topics": OperationKind("List the topics."),
    "alter-config": OperationKind(
        "Change a topic's setting.",
        (_TOPIC_KEY, OperationField("name", values.TOPIC_PROPERTY, "The setting."), _VALUE),
        (
            *_RETRY,
            OperationField(
                "as_client", FLAG, "Send it as `User:clientn`, to whom ACLs apply, and not as the super user."
            ),
        ),
    ),
    "alter-group-config": OperationKind(
        "Change a group's own setting, in KRaft mode.",
        (_GROUP._replace(name="key"), OperationField("name", text("the name of a setting"), "The setting."), _VALUE),
        _RETRY,
    ),
    "alter-broker-config": OperationKind(
        "Change a dynamic default of topics' settings, on one broker or on all (KIP-226).",
        (
            OperationField("key", values.BROKER_OR_ALL, "The broker."),
            OperationField("name", any_case(*MODELLED_OF_TOPICS.values()), "The setting."),
            _VALUE,
        ),
        _RETRY,
    ),
    "describe-config": OperationKind("Read a topic's settings.", (_ANY_TOPIC_KEY,)),
    "alter-client": OperationKind(
        "Change a quota or a SCRAM credential.",
        (_ENTITY_KEY, OperationField("name", any_case(*QUOTAS, *SCRAM_MECHANISMS), "The quota or mechanism."), _VALUE),
        _RETRY,
    ),
    "describe-client": OperationKind("Read quotas and credentials.", (_ENTITY_KEY,)),
    "create-acl": OperationKind("Create an ACL.", _ACL, _RETRY),
    "delete-acl": OperationKind("Delete an ACL.", _ACL, _RETRY),
    "describe-acls": OperationKind("Read a resource's ACLs.", (_RESOURCE_KEY,)),
    "elect-leader": OperationKind(
        "Request a leader election.",
        (
            _PARTITION_KEY,
            OperationField("election_type", any_case("preferred", "unclean"), "Who may win.", ("preferred",)),
        ),
        _RETRY,
    ),
    "reassign": OperationKind(
        "Move a partition's replicas.",
        (
            _PARTITION_KEY,
            OperationField("replicas", or_null(values.BROKER_LIST), "The new replicas; null cancels a move."),
        ),
        _RETRY,
    ),
    "unregister-broker": OperationKind("Remove a broker's registration, in KRaft mode.", (_NODE_KEY,), _RETRY),
    "add-controller": OperationKind("Add a voter to a dynamic quorum.", _VOTER, _VOTER_OPTIONS),
    "remove-controller": OperationKind("Remove a voter from a dynamic quorum.", _VOTER, _VOTER_OPTIONS),
}

#: The hand-written operations of these kinds must achieve something together.
ASKED_TOGETHER = ("produce", "poll", "txn", "share-poll")
#: Each hand-written operation of these kinds must take place. A read is left out, because an error is an answer too.
ASKED_SINGLY = tuple(f for f in KINDS if f not in (*ASKED_TOGETHER, *READS))

#: The fields that whole Kafka's generator adds. Only its stored specs have them.
OF_JAVA = (
    OperationField("latest_us", time_from(0), "It is skipped if it cannot begin by this time."),
    OperationField("insist", FLAG, "It is repeated until it succeeds, or is refused for good."),
    OperationField("until_output_after_us", time_from(0), "It is repeated until the pipeline commits after this time."),
    OperationField("sizes", values.list_of(plain_int(0, 2**20), "a list of sizes"), "The bytes in each record."),
    OperationField("codec", any_case("none", "gzip", "lz4", "snappy", "zstd"), "`compression.type`."),
)
JAVA_KINDS = {f: replace(kind, may=(*kind.may, *OF_JAVA)) for f, kind in KINDS.items()}
