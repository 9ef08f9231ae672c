"""Asks the tap for all messages of Kafka's protocol. See `java/evidence/MessageList.java`."""

from fencepost.harness.engines.kafka.cluster import VirtualCluster
from fencepost.harness.engines.servers.redaction import redacted
from fencepost.harness.results.analysis.wire_messages import WireMessage

_ORDER = "message-list"


def begin_message_list(cluster: VirtualCluster) -> None:
    """Call it before a server starts."""
    cluster.clock.jvm.tell_tap(f"{_ORDER} begin")


def listed_messages(cluster: VirtualCluster) -> list[WireMessage]:
    """Return the messages so far, without secrets; none after an escape."""
    jvm, origin_us = cluster.clock.jvm, cluster.clock.origin_us or 0
    (file := jvm.folder / "messages").unlink(missing_ok=True)
    jvm.tell_tap(f"{_ORDER} {file}")
    jvm.run_until(-1)
    text = redacted(file.read_text("utf-8"), cluster.secrets) if jvm.escape is None else ""
    rows = sorted((line.split("\t") for line in text.splitlines()), key=lambda row: int(row[0]))
    return [WireMessage(int(at_us) - origin_us, int(sender), int(other), words) for at_us, sender, other, words in rows]
