"""Describes any message between simulated nodes, for the explanation of a violation.

The model has many classes of message, and this module knows none of them in full. It walks through a message's fields
and goes by their names: one with an `xid` is for ZooKeeper, and one with a `controller_epoch` comes from a controller.
So a new kind of message needs no code here.

A `Message` has the model's object as its `content`. For a response, `answers` is the request.
"""

import re
from collections.abc import Collection, Iterator
from dataclasses import is_dataclass
from typing import Any

from fencepost.harness.analysis.causes.trace import Message
from fencepost.harness.analysis.sentences import brief
from fencepost.model.protocol import raft
from fencepost.model.zookeeper import zab
from fencepost.model.zookeeper.transactions import epoch_of

#: A message that is read later than this after it was sent is late. Without a fault it takes less than 1 ms.
LATE_US = 50_000
#: Messages that flow all the time. One of them matters only if it is late or differs from the one before.
_STEADY = re.compile(
    "(?<!Offset)Fetch|Heartbeat|Ping|^Metadata|^Produce|ApiVersions|Quorum|Vote|Connect|FindCoord|^Client|Watch"
)
#: Fields that say little, and how many of the others are shown.
_UNSHOWN = re.compile(
    r"_us$|principal|directory|topic_id|^(topic|partition|name|xid|zxid|acl|live_.*|max_.*|is_kraft.*|is_new|offset|"
    r"(replica|broker|controller|candidate|voter|client)_id|"
    r"can_skip.*|results|refused|"
    r"transaction_version|acks|sequence|assignor|owned_only|knows_.*|log_start_offset|leader_recovery_state|offline_replicas)$"
)
_MAX_FIELDS = 8
_BULK = ("batches", "records", "keys", "entries", "value", "stat", "live_leaders", "protocols", "protocol_type")


def parts_of(content: Any) -> list[tuple[str, Any]]:
    """Return the names and values of the fields of a named tuple or a dataclass; none for anything else."""
    names = getattr(content, "_fields", None) or (content.__dataclass_fields__ if is_dataclass(content) else ())
    return [(name, getattr(content, name)) for name in names]


def leaves(content: Any, topics: Collection[str] | None = None, name: str = "") -> Iterator[tuple[str, Any]]:
    """Yield the fields of a message, also the nested ones. With `topics`, leave out the parts about other topics."""
    if topics is not None and getattr(content, "topic", None) not in (None, *topics):
        return
    if hasattr(content, "path") and not hasattr(content, "error"):
        yield "", f"{type(content).__name__.removesuffix('Op')} {content.path}"
        yield from ((field, fact) for field, fact in parts_of(content) if field == "version" and fact >= 0)
    elif fields := parts_of(content):
        defaults = getattr(content, "_field_defaults", None) or {
            field: one.default for field, one in getattr(content, "__dataclass_fields__", {}).items()
        }
        for field, fact in fields:
            is_unset = fact is False and defaults.get(field) is False and not field.startswith(("is_", "should_"))
            if not is_unset and field not in _BULK:
                yield from leaves(fact, topics, field)
    elif isinstance(content, tuple | list) and content and _is_nested(content[0]):
        if topics is None or getattr(content[0], "topic", None) in (None, *topics) or parts_of(content[-1]):
            for item in content[:20]:
                yield from leaves(item, topics, name)
    elif content is not None and name:
        yield name, content


def _is_nested(item: Any) -> bool:
    """Whether an item of a list has fields, or is a tuple that begins with something that has."""
    return bool(parts_of(item) or (isinstance(item, tuple) and item and parts_of(item[0])))


def name_of(message: Message) -> str:
    """Return the name of a message as Kafka's protocol guide has it: "AlterPartition", "the Fetch response"."""
    content = getattr(message.content, "request", message.content)
    name = type(content).__name__.replace("FollowerFetch", "Fetch")
    if is_for_zookeeper(message):
        return "a " + name.removeprefix("Client").lower()
    if name == "AdminRequest":
        return f"the {content.operation} request"
    return f"the {name.removesuffix('Response')} response" if message.answers else name.removesuffix("Request")


def words_of(message: Message, topics: Collection[str]) -> str:
    """Return a message's name with its fields, as far as they are about the topics."""
    return name_of(message) + details_of(message, topics)


def details_of(message: Message, topics: Collection[str]) -> str:
    """Return the fields that `words_of` puts after the name: " (offset 3)", or nothing."""
    if is_consensus(message):
        zxid = getattr(getattr(message.content, "transaction", message.content), "zxid", None)
        if zxid is not None:
            kind = f"{message.content.kind}, " if isinstance(message.content, zab.SyncBegin) else ""
            return f" ({kind}zxid {zxid:#x} of epoch {epoch_of(zxid)})"
    shown: dict[str, str] = {}
    facts = list(leaves(message.content, topics or None))
    for name, fact in [leaf for leaf in facts if leaf[0] == "arguments"] or facts:
        is_unset = fact is False and name.startswith(("want_", "is_migr", "is_trans"))
        is_default = is_unset or fact in ((), "", -1, {}, (-1,), ("",))
        if is_default or _UNSHOWN.search(name) or (name == "broker_epoch" and is_control(message)):
            continue
        text = ("yes" if fact else "no") if isinstance(fact, bool) else brief(fact)
        if name == "new_isr":
            text = str([member[0] if isinstance(member, tuple) else member for member in fact])
        label = name.replace("_", " ") + (":" if isinstance(fact, bool) else "")
        if name in ("", "version", "arguments"):
            shown[f"{name}{len(shown)}"] = text.strip("[]") if name != "version" else f"if version {text}"
        elif shown.setdefault(name, f"{label} {text}") != f"{label} {text}" and name == "controller_epoch":
            shown["nested"] = f"the partition's {label} {text}"
    if getattr(message.content, "partitions", None) == ():
        shown["partitions"] = "no partitions"
    texts = ", ".join(list(shown.values())[:_MAX_FIELDS]).replace(", if version", " if version")
    return f" ({texts})" if texts else ""


def creates_topic(message: Message) -> bool:
    """Return whether a message is a request to create a topic, also a forwarded one."""
    content = getattr(message.content, "request", message.content)
    return getattr(content, "operation", None) == "create-topic"


def is_for_zookeeper(message: Message) -> bool:
    """Return whether a message is a request to ZooKeeper or its reply."""
    return hasattr(message.content, "xid")


def is_consensus(message: Message) -> bool:
    """Return whether a message is one of Raft or Zab."""
    return type(message.content).__module__ in (raft.__name__, zab.__name__)


def claims_partitions(message: Message) -> bool:
    """Return whether a consumer without a member id joins with partitions that it owns."""
    return getattr(message.content, "member_id", None) == "" and bool(getattr(message.content, "owned", ()))


def is_control(message: Message) -> bool:
    """Return whether a message is a controller's request to a ZooKeeper-mode broker."""
    return hasattr(message.content, "controller_epoch")


def error_of(message: Message | None) -> str | None:
    """Return the first error in a response."""
    if message is None or message.answers is None:
        return None
    error = getattr(message.content, "error", None)
    error = error or next((fact for name, fact in leaves(message.content) if name == "error"), None)
    error = error or next((one[-1] for one in getattr(message.content, "partition_errors", ())), None)
    parts = (*getattr(message.content, "results", ()), getattr(message.content, "refused", None))
    error = error or next((one for part in parts if isinstance(part, dict) for one in part.values() if one), None)
    return None if error == "NONODE" and is_steady(message) else error


def mentions(message: Message, keys: Collection[str]) -> bool:
    """Return whether a request names one of these topics, groups or transactional ids."""
    texts = (str(fact) for _, fact in leaves((message.answers or message).content) if not isinstance(fact, int))
    return any(re.search(rf"(?<![\w.-]){re.escape(key)}(?![\w.])", text) for text in texts for key in keys)


def producers_of(message: Message) -> set[int]:
    """Return the producer ids in a request."""
    return {fact for name, fact in leaves((message.answers or message).content) if name == "producer_id"}


def is_steady(message: Message) -> bool:
    """Return whether a message is of a kind that flows all the time. Writes to ZooKeeper and transactions are not."""
    content = (message.answers or message).content
    if type(getattr(content, "operation", None)).__name__ in ("CreateOp", "SetDataOp", "DeleteOp", "MultiOp"):
        return False
    if getattr(content, "transactional_id", None):
        return bool(getattr(content, "from_broker", False))  # a leader verifies every new transaction
    return bool(_STEADY.search(type(content).__name__))


def written_paths(request: Message) -> set[str]:
    """Return the znodes that a request to ZooKeeper creates or sets."""
    operations = (fact.partition(" ") for name, fact in leaves(request.content) if not name)
    return {path for operation, _, path in operations if operation in ("Create", "SetData")}


def is_late(message: Message) -> bool:
    """Return whether a message waited long in the network or in its receiver's socket."""
    return message.read_us is not None and message.read_us - message.sent_us > LATE_US
