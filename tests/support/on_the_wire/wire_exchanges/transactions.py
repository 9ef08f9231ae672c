"""Transactions in both versions of their protocol."""

from typing import Any

from on_the_wire.wire_exchanges.groups import await_coordinator, fetch_offsets, offsets, stable_member
from on_the_wire.wire_exchanges.peer import Peer
from on_the_wire.wire_exchanges.records import Topic, fetch, list_offset, produce
from on_the_wire.wire_messages import batch

_TRANSACTIONAL = 0x10


class Producer:
    """A transactional producer. Each method sends one request; its keywords replace fields of that."""

    def __init__(self, peer: Peer, name: str) -> None:
        await_coordinator(peer)
        peer.until(lambda response: not response["error_code"], "find_coordinator", 3, key=name, key_type=1)
        response = peer.until(
            lambda response: not response["error_code"],
            "init_producer_id",
            4,
            transactional_id=name,
            transaction_timeout=600_000,
        )
        self._peer = peer
        self.fields = {"transactional_id": name, "producer_id": response["producer_id"], "producer_epoch": 0}

    def add(self, topic: Topic, version: int = 3, partitions: tuple[int, ...] = (0,), **more: Any) -> None:
        fields = {**self.fields, "topics": [{"name": topic[0], "partitions": partitions}], **more}
        self._peer.ask(
            "add_partitions_to_txn",
            version,
            only=lambda response: sorted(
                (one["partition_index"], one["partition_error_code"])
                for result in response["results_by_topic_v3_and_below"]
                for one in result["results_by_partition"]
            ),
            **{f"v3_and_below_{name}": value for name, value in fields.items()},
        )

    def write(self, topic: Topic, sequence: int, version: int = 11, is_transactional: bool = True, **more: Any) -> None:
        fields = {**self.fields, **more}
        records = batch(
            attributes=_TRANSACTIONAL * is_transactional,
            producer=(fields["producer_id"], fields["producer_epoch"], sequence),
        )
        produce(self._peer, topic, records, version, transactional_id=fields["transactional_id"])

    def ask(self, api: str, version: int, **more: Any) -> Any:
        return self._peer.ask(api, version, **{**self.fields, **more})

    def end(self, committed: bool, version: int = 4, **more: Any) -> None:
        response = self.ask("end_txn", version, committed=committed, **more)
        self.await_markers()
        if version >= 5 and not response["error_code"]:
            self.fields["producer_epoch"] = response["producer_epoch"]

    def await_markers(self) -> None:
        self._peer.until(
            lambda response: not response["transaction_states"][0]["transaction_state"].startswith("Prepare"),
            "describe_transactions",
            0,
            transactional_ids=[self.fields["transactional_id"]],
        )

    def describe(self) -> None:
        self._peer.ask("describe_transactions", 0, transactional_ids=[self.fields["transactional_id"]])


def transactions_of_version_1(peer: Peer) -> None:
    topic, producer = peer.topic(), Producer(peer, "first")
    producer.describe()
    for version in (10, 11):
        producer.write(topic, 0, version)
    producer.end(True)
    producer.end(False)
    for version, committed in enumerate((True, False, True, False)):
        producer.add(topic, version)
        producer.write(topic, version)
        list_offset(peer, topic, -1, isolation_level=1)
        producer.end(committed, version)
    producer.end(False)
    producer.end(True)
    producer.add(topic)
    producer.write(topic, 4)
    producer.write(topic, 5, is_transactional=False)
    producer.describe()
    peer.ask("describe_producers", 0, topics=[{"name": topic[0], "partition_indexes": [0]}])
    for offset, isolation_level in ((0, 1), (4, 1), (8, 1), (6, 0)):
        fetch(peer, topic, offset, isolation_level=isolation_level)
    for states in ([], ["Ongoing", "unknown"], ["Empty"]):
        peer.ask("list_transactions", 1, state_filters=states, producer_id_filters=[producer.fields["producer_id"]])
    producer.end(True)


def transactions_of_version_2(peer: Peer) -> None:
    topic, producer = peer.topic(), Producer(peer, "second")
    producer.end(True, 5)
    producer.end(False, 5)
    producer.write(topic, 3, 12)
    producer.write(topic, 0, 12)
    producer.ask("txn_offset_commit", 5, group_id="second", topics=offsets(topic))
    producer.end(True, 5)
    old_epoch = producer.fields["producer_epoch"] - 1
    producer.end(True, 5, producer_epoch=old_epoch)
    producer.end(False, 5, producer_epoch=old_epoch)
    producer.write(topic, 1, 12, producer_epoch=old_epoch)
    producer.write(topic, 1, 12)
    producer.write(topic, 0, 13)
    producer.end(False, 5)
    producer.describe()
    fetch(peer, topic, 0, isolation_level=1)
    fetch_offsets(peer, "second", topic)


def fenced_producers(peer: Peer) -> None:
    topic, producer = peer.topic(), Producer(peer, "fenced")
    producer.add(topic)
    producer.write(topic, 0)
    successor = {"transactional_id": "fenced", "transaction_timeout": 60_000}
    peer.ask("init_producer_id", 4, **successor)
    producer.await_markers()
    current = peer.ask("init_producer_id", 4, **successor)
    for version in (1, 2):
        producer.add(topic, version)
        producer.ask("add_offsets_to_txn", version, group_id="fenced")
        producer.end(True, version)
        producer.ask("init_producer_id", version + 2, transaction_timeout=60_000)
    for version in (11, 12):
        producer.write(topic, 1, version)
    for version in (3, 4, 5):
        producer.ask("txn_offset_commit", version, group_id="fenced", topics=offsets(topic))
    for _ in range(2):
        producer.ask("init_producer_id", 4, transaction_timeout=60_000, producer_epoch=current["producer_epoch"])
    fetch(peer, topic, 0, isolation_level=1)


def invalid_transactional_requests(peer: Peer) -> None:
    topic, producer = peer.topic(), Producer(peer, "invalid")
    for name, timeout in (("", 1000), ("timeout", 0), ("timeout", -5), ("timeout", 900_001)):
        peer.ask("init_producer_id", 4, transactional_id=name, transaction_timeout=timeout)
    for wrong in (
        {"transactional_id": "missing"},
        {"transactional_id": ""},
        {"producer_id": 1 << 40},
        {"producer_epoch": 9},
    ):
        producer.add(topic, **wrong)
        producer.ask("add_offsets_to_txn", 3, group_id="g", **wrong)
        producer.end(True, **wrong)
        producer.write(topic, 0, **wrong)
        producer.ask("txn_offset_commit", 3, group_id="g", topics=offsets(topic), **wrong)
    producer.add(topic, partitions=(0, 1))
    producer.add(("missing", None))
    producer.add(("__consumer_offsets", None))
    for name in ("missing", ""):
        peer.ask(
            "describe_transactions",
            0,
            transactional_ids=[name],
            only=lambda response: [one["error_code"] for one in response["transaction_states"]],
        )


def offsets_in_transactions(peer: Peer) -> None:
    topic, producer = peer.topic(partitions=2), Producer(peer, "offsets")
    member = stable_member(peer, "pipeline", topic)
    member["generation_id_or_member_epoch"] = member.pop("generation_id")
    for version in (3, 4):
        producer.ask("txn_offset_commit", version, **member, topics=offsets(topic))
    for version, committed in enumerate((True, False, True, True, False)):
        producer.ask("add_offsets_to_txn", version, group_id="pipeline")
        one = {"committed_offset": version, "committed_leader_epoch": 2, "committed_metadata": "text"}
        producer.ask("txn_offset_commit", version, **member, topics=offsets(topic, one))
        for require_stable in (False, True):
            fetch_offsets(peer, "pipeline", topic, 7, require_stable=require_stable)
        producer.end(committed, version)
    fetch_offsets(peer, "pipeline", topic, require_stable=True)
    producer.ask("add_offsets_to_txn", 3, group_id="pipeline")
    for wrong in ({"generation_id_or_member_epoch": 9}, {"member_id": "unknown"}, {"group_instance_id": "unknown"}):
        producer.ask("txn_offset_commit", 3, **{**member, **wrong}, topics=offsets(topic))
    producer.ask("txn_offset_commit", 3, **member, topics=offsets(topic, {"partition_index": 5}))
    producer.ask("txn_offset_commit", 3, **member, topics=offsets(topic, {"committed_metadata": "x" * 4097}))
    producer.end(False)


EXCHANGES = (
    transactions_of_version_1,
    transactions_of_version_2,
    fenced_producers,
    invalid_transactional_requests,
    offsets_in_transactions,
)
