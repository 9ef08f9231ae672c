"""Both group protocols, offsets, and the administration of groups."""

import struct
from typing import Any

from on_the_wire.wire_exchanges.peer import Peer
from on_the_wire.wire_exchanges.records import Topic
from on_the_wire.wire_messages import UNKNOWN_UUID


def await_coordinator(peer: Peer) -> None:
    peer.until(lambda response: not response["error_code"], "find_coordinator", 3, key="any")
    peer.until(lambda response: not response["error_code"], "offset_fetch", 7, group_id="any", topics=[])


def subscription(topic: Topic) -> bytes:
    return struct.pack(">hih", 0, 1, len(topic[0])) + topic[0].encode() + struct.pack(">i", -1)


def joining(group: str, topic: Topic, **more: Any) -> dict[str, Any]:
    return {
        "group_id": group,
        "session_timeout": 600_000,
        "rebalance_timeout": 60_000,
        "protocol_type": "consumer",
        "protocols": [{"name": "range", "metadata": subscription(topic)}],
        **more,
    }


def stable_member(peer: Peer, group: str, topic: Topic, version: int = 9, **more: Any) -> dict[str, Any]:
    """Join as the only member, and return the fields that identify it."""
    joined = peer.ask("join_group", version, **joining(group, topic, **more))
    if joined["error_code"] == "MEMBER_ID_REQUIRED":
        joined = peer.ask("join_group", version, **joining(group, topic, member_id=joined["member_id"], **more))
    member = {"group_id": group, "member_id": joined["member_id"], "generation_id": joined["generation_id"], **more}
    peer.ask(
        "sync_group",
        min(version, 5),
        **member,
        protocol_type="consumer",
        protocol_name="range",
        assignments=[{"member_id": joined["member_id"], "assignment": b"opaque"}],
    )
    return member


def offsets(topic: Topic, *partitions: dict[str, Any]) -> list[dict[str, Any]]:
    return [{"name": topic[0], "topic_id": topic[1], "partitions": partitions or [{"committed_offset": 5}]}]


def commit(peer: Peer, group: str, topics: Any, version: int = 8, generation_id: int = -1, **more: Any) -> None:
    peer.ask(
        "offset_commit",
        version,
        **{"group_id": group, "generation_id_or_member_epoch": generation_id, "topics": topics, **more},
    )


def fetch_offsets(peer: Peer, group: str, topic: Topic | None, version: int = 8, **more: Any) -> None:
    topics = topic and [{"name": topic[0], "topic_id": topic[1], "partition_indexes": [0, 1]}]
    asked = {"group_id": group, "topics": topics, **more}
    peer.ask("offset_fetch", version, groups=[asked], **asked)


def coordinators(peer: Peer) -> None:
    await_coordinator(peer)
    for version in range(7):
        peer.ask("find_coordinator", version, key="g", coordinator_keys=["g", ""])
    peer.ask("find_coordinator", 3, key="g", key_type=9)
    peer.ask("find_coordinator", 4, coordinator_keys=["g"], key_type=2)
    peer.ask("find_coordinator", 4)


def versions_of_the_classic_protocol(peer: Peer) -> None:
    await_coordinator(peer)
    topic = peer.topic()
    for version in range(10):
        member = stable_member(peer, f"versions-{version}", topic, version)
        peer.ask("heartbeat", min(version, 4), **member)
        peer.ask("describe_groups", min(version, 6), groups=[member["group_id"]], include_authorized_operations=True)
        peer.ask("leave_group", min(version, 5), **member, members=[member, {"member_id": "unknown"}])
    for version in range(6):
        peer.ask(
            "list_groups",
            version,
            only=lambda response: [one for one in response["groups"] if one["group_id"] == "versions-1"],
        )


def invalid_classic_requests(peer: Peer) -> None:
    await_coordinator(peer)
    topic = peer.topic()
    for wrong in (
        {"group_id": ""},
        {"session_timeout": 1},
        {"session_timeout": 1 << 30},
        {"member_id": "unknown"},
        {"protocols": []},
        {"protocol_type": ""},
    ):
        peer.ask("join_group", 9, **{**joining("refused", topic), **wrong})
    member = stable_member(peer, "classic", topic)
    for wrong in ({"protocol_type": "connect"}, {"protocols": [{"name": "sticky"}]}, {"member_id": "unknown"}):
        peer.ask("join_group", 6, **joining("classic", topic, **wrong))
    protocol = {"protocol_type": "consumer", "protocol_name": "range"}
    for wrong in (
        {"generation_id": 7},
        {"member_id": "unknown"},
        {"member_id": ""},
        {"group_id": "missing"},
        {"group_id": ""},
        {"group_instance_id": "unknown"},
    ):
        peer.ask("heartbeat", 4, **{**member, **wrong})
        peer.ask("sync_group", 5, **{**member, **protocol, **wrong})
        commit(peer, "", offsets(topic), **{**member, **wrong})
    for wrong in ({"protocol_name": "sticky"}, {"protocol_name": None}, {}):
        peer.ask("sync_group", 5, **member, **{**protocol, **wrong})
    commit(peer, "classic", offsets(topic))
    for version in (2, 5):
        for group in ("classic", "missing", ""):
            peer.ask("leave_group", version, group_id=group, member_id="unknown", members=[{"member_id": "unknown"}])
    peer.ask("leave_group", 5, group_id="classic")


def static_members(peer: Peer) -> None:
    await_coordinator(peer)
    topic = peer.topic()
    first = stable_member(peer, "static", topic, group_instance_id="one")
    for version in (8, 9):
        peer.ask("join_group", version, **joining("static", topic, group_instance_id="one"))
    peer.ask("heartbeat", 4, **first)
    commit(peer, "", offsets(topic), **first)
    for member in (first, {"group_instance_id": "other"}, {"group_instance_id": "one"}):
        peer.ask("leave_group", 5, group_id="static", members=[member])
    peer.ask("describe_groups", 5, groups=["static"])


def committed_offsets(peer: Peer) -> None:
    await_coordinator(peer)
    topic = peer.topic(partitions=2)
    for version in range(2, 11):
        one = {"committed_offset": version, "committed_leader_epoch": 3, "committed_metadata": f"é{version}"}
        commit(peer, "offsets", offsets(topic, one), version)
        fetch_offsets(peer, "offsets", topic, version)
    fetch_offsets(peer, "offsets", topic, 1)
    for version in (2, 8, 10):
        fetch_offsets(peer, "offsets", None, version)
    commit(peer, "offsets", offsets(topic, {"committed_metadata": "x" * 4097}, {"partition_index": 1}))
    commit(
        peer, "offsets", offsets(topic, {"partition_index": 2}, {"committed_offset": -9, "committed_metadata": None})
    )
    fetch_offsets(peer, "offsets", topic)
    commit(peer, "offsets", offsets(("missing", None)))
    commit(peer, "offsets", offsets(("", UNKNOWN_UUID)), 10)
    commit(peer, "offsets", [])
    for version in (8, 9):
        commit(peer, "missing", offsets(topic), version, 3, member_id="unknown")
    for group, asked in (("missing", topic), ("missing", None), ("", topic), ("offsets", ("missing", None))):
        fetch_offsets(peer, group, asked)
    fetch_offsets(peer, "offsets", ("", UNKNOWN_UUID), 10)


def group_deletion(peer: Peer) -> None:
    await_coordinator(peer)
    topic, other = peer.topic(), peer.topic("-other")
    member = stable_member(peer, "deleted", topic)
    commit(peer, "", offsets(topic) + offsets(other), **member)
    named = [{"name": name, "partitions": [{"partition_index": 0}]} for name in ("missing", topic[0], other[0])]
    for group in ("deleted", "missing", ""):
        peer.ask(
            "offset_delete",
            0,
            group_id=group,
            topics=named,
            only=lambda response: [response["error_code"], *sorted(response["topics"], key=lambda one: one["name"])],
        )
    fetch_offsets(peer, "deleted", None)
    for version, group in enumerate(("deleted", "missing")):
        peer.ask("delete_groups", version, groups_names=[group])
    for states, types in ((["stable"], []), (["Empty"], []), ([], ["Classic"]), ([], ["consumer"])):
        peer.ask(
            "list_groups",
            5,
            states_filter=states,
            types_filter=types,
            only=lambda response: [one for one in response["groups"] if one["group_id"] == "deleted"],
        )
    peer.ask("leave_group", 2, **member)
    peer.ask("delete_groups", 2, groups_names=["deleted"])
    fetch_offsets(peer, "deleted", None)
    for version, group in ((5, "deleted"), (6, "deleted"), (5, ""), (6, "")):
        peer.ask("describe_groups", version, groups=[group])
    peer.ask("delete_groups", 2, groups_names=[""])


def consumer_protocol(peer: Peer) -> None:
    await_coordinator(peer)
    topic = peer.topic(partitions=2)
    join = {
        "group_id": "modern",
        "member_id": "one",
        "member_epoch": 0,
        "rebalance_timeout": 60_000,
        "subscribed_topic_names": [topic[0]],
        "topic_partitions": [],
    }
    for wrong in (
        {"group_id": ""},
        {"member_id": ""},
        {"member_epoch": -3},
        {"member_epoch": 5},
        {"rebalance_timeout": -1},
        {"topic_partitions": None},
        {"subscribed_topic_names": None},
        {"server_assignor": "unknown"},
        {"rack_id": ""},
        {"instance_id": ""},
        {"member_epoch": -2},
        {"member_epoch": -1},
        {"subscribed_topic_regex": "("},
    ):
        peer.ask("consumer_group_heartbeat", 1, **{**join, "group_id": "refused-modern", **wrong})
    epoch = peer.ask("consumer_group_heartbeat", 1, **join)["member_epoch"]
    beat = {"group_id": "modern", "member_id": "one", "member_epoch": epoch}
    owned = [{"topic_id": topic[1], "partitions": [0, 1]}]
    for more in ({"topic_partitions": owned}, {}, {"member_epoch": epoch + 1}, {"member_id": "unknown"}):
        peer.ask("consumer_group_heartbeat", 1, **{**beat, **more})
    for version, generation in ((9, epoch), (9, epoch + 1), (9, 0), (8, epoch)):
        commit(peer, "modern", offsets(topic), version, generation, member_id="one")
    commit(peer, "modern", offsets(topic), 9)
    for member_id, member_epoch in (("one", epoch), ("one", epoch + 1), ("unknown", epoch), (None, -1)):
        fetch_offsets(peer, "modern", topic, 9, member_id=member_id, member_epoch=member_epoch)
    for version, group in ((0, "modern"), (1, "modern"), (1, "missing"), (1, "")):
        peer.ask("consumer_group_describe", version, group_ids=[group], include_authorized_operations=True)
    peer.ask("describe_groups", 5, groups=["modern"])
    peer.ask("delete_groups", 2, groups_names=["modern"])
    peer.ask("consumer_group_heartbeat", 1, **{**beat, "member_epoch": -1})
    peer.ask("consumer_group_heartbeat", 0, **{**join, "group_id": "modern-0", "member_id": "", "instance_id": "a"})
    peer.ask("consumer_group_heartbeat", 1, **{**join, "group_id": "modern-0", "instance_id": "a"})


EXCHANGES = (
    coordinators,
    versions_of_the_classic_protocol,
    invalid_classic_requests,
    static_members,
    committed_offsets,
    group_deletion,
    consumer_protocol,
)
