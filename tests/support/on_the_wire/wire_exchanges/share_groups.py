"""Share groups: fixed exchanges, and generated sequences of fetches and acknowledgements.

No lock expires within an exchange. Epochs of groups are not compared, because they depend on the broker's timing.
"""

from collections.abc import Callable
from pathlib import Path
from random import Random
from typing import Any

from on_the_wire.wire_exchanges import KEEP, VERSION
from on_the_wire.wire_exchanges.groups import await_coordinator
from on_the_wire.wire_exchanges.peer import Peer
from on_the_wire.wire_exchanges.records import produced
from on_the_wire.wire_exchanges.transactions import Producer
from on_the_wire.wire_messages import batch

STORED = Path(__file__).with_name(f"kafka-{VERSION}-share-groups.txt")
PROPERTIES = {
    **KEEP,
    "share.coordinator.state.topic.num.partitions": "1",
    "share.coordinator.state.topic.replication.factor": "1",
    "share.coordinator.state.topic.min.isr": "1",
    "group.share.record.lock.duration.ms": "60000",
    "group.share.assignment.interval.ms": "0",
}
GAP, ACCEPT, RELEASE, REJECT, RENEW = range(5)
#: (first offset, last offset, types)
Batches = list[tuple[int, int, list[int]]]


class Group:
    """A share group that reads one partition. Its first record has been fetched and accepted."""

    def __init__(self, peer: Peer, **settings: str) -> None:
        self.peer, self.name = peer, peer.name
        self.epochs: dict[str, int] = {}
        self.held: dict[str, set[int]] = {member: set() for member in "abc"}
        named = {"auto_offset_reset": "earliest", **settings}
        configs = [{"name": f"share.{name.replace('_', '.')}", "value": value} for name, value in named.items()]
        resource = {"resource_type": 32, "resource_name": self.name, "configs": configs}
        peer.silently("incremental_alter_configs", 1, resources=[resource])
        await_coordinator(peer)
        self.topic = peer.topic()
        self.member_epoch = peer.until(
            lambda response: (response["assignment"] or {}).get("topic_partitions"),
            "share_group_heartbeat",
            1,
            **self.beat("a", 0, [self.topic[0]]),
        )["member_epoch"]
        self.write(1)
        self.fetch("a", max_wait=9_000)
        self.acknowledge("a", [(0, 0, [ACCEPT])])

    def beat(self, member: str, epoch: int, topics: list[str] | None = None) -> dict[str, Any]:
        return {"group_id": self.name, "member_id": member, "member_epoch": epoch, "subscribed_topic_names": topics}

    def write(self, count: int) -> None:
        self.peer.silently("produce", 11, **produced(self.topic, batch(count)))
        self.peer.lines.append(f"write {count}")

    def fetch(self, member: str, batches: Batches | None = None, **more: Any) -> None:
        limits = {"max_wait": 300, "min_bytes": 1, "max_bytes": 1 << 20, "max_records": 500, "batch_size": 500}
        self._send("share_fetch", member, batches or [], limits, more)

    def acknowledge(self, member: str, batches: Batches, **more: Any) -> None:
        renews = {"is_renew_ack": any(RENEW in types for _, _, types in batches)}
        self._send("share_acknowledge", member, batches, renews, more)

    def close(self, member: str) -> None:
        """Close the session. Kafka releases its records after the response."""
        self.acknowledge(member, [], share_session_epoch=-1)
        self.held[member].clear()
        for _ in range(5):
            self.peer.wait()

    def _send(self, api: str, member: str, batches: Batches, usual: dict[str, Any], more: dict[str, Any]) -> None:
        listed = [dict(zip(("first_offset", "last_offset", "acknowledge_types"), one, strict=True)) for one in batches]
        partitions = [{"partition_index": more.get("index", 0), "acknowledgement_batches": listed}]
        topics = [{"topic_id": self.topic[1], "partitions": partitions}] if batches or api == "share_fetch" else []
        values = {"member_id": member, "share_session_epoch": self.epochs.get(member, 0), **usual, **more}
        response = self.peer.silently(api, 2, group_id=self.name, topics=topics, **values)
        if response["error_code"] is None:
            self.epochs[member] = values["share_session_epoch"] + 1
        parts = [one for topic in response["responses"] for one in topic["partitions"]]
        errors = [one.get(name) for one in (response, *parts) for name in ("error_code", "acknowledge_error_code")]
        for first, last, types in batches if not any(errors) else ():
            self.held[member] -= {one for one in range(first, last + 1) if types[(one - first) % len(types)] != RENEW}
        counts = {
            offset: one["delivery_count"]
            for part in parts
            for one in part.get("acquired_records", ())
            for offset in range(one["first_offset"], one["last_offset"] + 1)
        }
        self.held[member].update(counts)
        self.peer.lines.append(f"{api} {member} {batches} {more}: {list(filter(None, errors))} {counts}")

    def offsets(self, topics: Any = None) -> None:
        self.peer.ask("describe_share_group_offsets", 1, groups=[{"group_id": self.name, "topics": topics}])


def _error(response: Any) -> Any:
    return response["error_code"]


def share_members(peer: Peer) -> None:
    group = Group(peer)
    topics, epoch = [group.topic[0]], group.member_epoch
    for beat in (
        group.beat("a", epoch),
        group.beat("a", epoch, topics),
        group.beat("a", epoch + 9),
        group.beat("a", -2),
        group.beat("b", 0),
        group.beat("b", epoch),
        group.beat("b", -1),
        group.beat("", 0, topics),
        group.beat("b", 1) | {"group_id": "nobody"},
        group.beat("b", 0, topics),
        group.beat("b", -1),
    ):
        peer.ask("share_group_heartbeat", 1, only=lambda response: response | {"member_epoch": -1}, **beat)
    shown = ("error_code", "group_state", "assignor_name")
    for name in (group.name, "nobody"):
        peer.ask("share_group_describe", 1, only=lambda got: [got["groups"][0][one] for one in shown], group_ids=[name])
    peer.ask("list_groups", 5, only=lambda got: [one for one in got["groups"] if one["group_id"] == group.name])
    join = group.beat("c", 0, topics) | {"rebalance_timeout": 1000, "topic_partitions": []}
    peer.ask("consumer_group_heartbeat", 1, only=_error, **join)
    peer.ask("consumer_group_heartbeat", 1, only=_error, **join | {"group_id": "of-consumers"})
    peer.ask("share_group_heartbeat", 1, only=_error, **join | {"group_id": "of-consumers"})


def share_forgotten(peer: Peer) -> None:
    """The end of a session leaves the locks of a partition that it has forgotten."""
    group = Group(peer)
    group.write(1)
    group.fetch("a")
    session = {"group_id": group.name, "member_id": "a", "share_session_epoch": group.epochs["a"]}
    forgotten = [{"topic_id": group.topic[1], "partitions": [0]}]
    peer.ask("share_fetch", 2, only=_error, topics=[], forgotten_topics_data=forgotten, **session)
    group.close("a")
    group.fetch("b")


def share_by_duration(peer: Peer) -> None:
    """The only record is years old, so the group has no offset to start at."""
    Group(peer, auto_offset_reset="by_duration:PT1S")


def share_sessions(peer: Peer) -> None:
    group = Group(peer, renew_acknowledge_enable="false")
    group.write(4)
    group.fetch("b", share_session_epoch=3)
    group.fetch("b", [(1, 1, [ACCEPT])])
    group.acknowledge("b", [(1, 1, [ACCEPT])])
    group.close("b")
    group.fetch("b", member_id="")
    group.fetch("a", share_session_epoch=9)
    group.fetch("a")
    for batches in (
        [(2, 1, [ACCEPT])],
        [(1, 3, [ACCEPT, ACCEPT])],
        [(1, 1, [9])],
        [(1, 1, [])],
        [(3, 3, [ACCEPT]), (1, 1, [ACCEPT])],
        [(4, 2**62, [ACCEPT])],
        [(1, 1, [RENEW])],
        [(0, 0, [REJECT])],
    ):
        group.acknowledge("a", batches)
    group.acknowledge("a", [(1, 1, [ACCEPT])], index=7)
    group.fetch("a", share_session_epoch=0)
    group.fetch("a", [(1, 2, [ACCEPT, GAP])])
    group.close("a")
    group.fetch("b")


def share_poison(peer: Peer) -> None:
    group = Group(peer)
    group.write(8)
    for _ in range(16):
        group.fetch("a")
        group.acknowledge("a", [(offset, offset, [RELEASE]) for offset in sorted(group.held["a"])])


def share_window(peer: Peer) -> None:
    group = Group(peer, partition_max_record_locks="100")
    for _ in range(4):
        group.write(40)
    group.fetch("a")
    group.acknowledge("a", [(2, 120, [ACCEPT])])
    group.fetch("b")
    group.acknowledge("a", [(1, 1, [ACCEPT])])
    group.fetch("b")


def share_transactions(peer: Peer) -> None:
    group = Group(peer, isolation_level="read_committed")
    for commits in (False, True):
        producer = Producer(peer, f"{peer.name}-{commits}")
        producer.add(group.topic)
        producer.write(group.topic, 0)
        group.fetch("a")
        peer.silently("end_txn", 3, **producer.fields, committed=commits)
        group.fetch("a", max_wait=9_000)


def share_offsets(peer: Peer) -> None:
    group = Group(peer)
    name, topic = group.name, group.topic[0]
    moved = [{"topic_name": topic, "partitions": [{"partition_index": 0, "start_offset": 2}]}]
    group.write(6)
    group.fetch("a")
    group.acknowledge("a", [(1, 2, [ACCEPT]), (4, 4, [REJECT])])
    group.offsets()
    group.offsets([{"topic_name": "absent", "partitions": [0]}])
    for _ in range(2):
        peer.ask("alter_share_group_offsets", 0, group_id=name, topics=moved)
        group.offsets()
        peer.ask("delete_share_group_offsets", 0, group_id=name, topics=[{"topic_name": topic}])
        group.offsets()
        peer.ask("delete_groups", 2, groups_names=[name])
        peer.silently("share_group_heartbeat", 1, **group.beat("a", -1))
    peer.ask("delete_share_group_offsets", 0, group_id=name, topics=[{"topic_name": topic}])


def _batches(rng: Random, offsets: set[int]) -> Batches:
    """Acknowledge most of these offsets, in batches with one type or one for each offset."""
    types = rng.choice([[ACCEPT], [RELEASE], [RELEASE], [ACCEPT, RELEASE, RELEASE, REJECT, RENEW]])
    batches: Batches = []
    for offset in sorted(offsets):
        if batches and batches[-1][1] == offset - 1 and rng.random() < 0.8:
            batches[-1] = batches[-1][0], offset, [*batches[-1][2], rng.choice(types)]
        elif rng.random() < 0.9:
            batches.append((offset, offset, [rng.choice(types)]))
    return [(first, last, each if len(set(each)) > 1 else each[:1]) for first, last, each in batches]


def generated(seed: int) -> Callable[[Peer], None]:
    """Return 50 random steps of three members. Some acknowledge what another holds."""

    def exchange(peer: Peer) -> None:
        rng = Random(seed)
        group = Group(peer, delivery_count_limit=rng.choice("23457"))
        for step in rng.choices(("write", "fetch", "acknowledge", "steal", "close"), (3, 9, 9, 1, 1), k=50):
            member = rng.choice("abc")
            holder = rng.choice([one for one, held in group.held.items() if held] or [member])
            if step == "write":
                group.write(rng.choice((1, 2, 5, 8)))
            elif step == "fetch":
                size = rng.choice((1, 3, 6, 500))
                group.fetch(
                    member, max_records=size, batch_size=rng.choice((2, size)), share_acquire_mode=rng.choice((0, 0, 1))
                )
            elif step == "close":
                group.close(holder)
            elif batches := _batches(rng, group.held[holder]):
                group.acknowledge(member if step == "steal" else holder, batches)

    exchange.__name__ = f"share_sequence_{seed}"
    return exchange


EXCHANGES = (
    share_members,
    share_sessions,
    share_forgotten,
    share_by_duration,
    share_poison,
    share_window,
    share_transactions,
    share_offsets,
    *map(generated, range(4)),
)
