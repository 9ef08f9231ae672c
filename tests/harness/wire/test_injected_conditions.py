"""An injected error is one that the model gives that request, and leaves the state that goes with it."""

from typing import Any

import pytest
from on_the_wire.wire_cluster import assert_valid
from on_the_wire.wire_exchanges.groups import await_coordinator, joining, offsets, stable_member
from on_the_wire.wire_exchanges.transactions import Producer
from on_the_wire.wire_peer import SimulatedPeer

from fencepost.harness.tools.applications.deployment.planned_faults import planned_faults
from fencepost.harness.wire.broker.census import Sender
from fencepost.harness.wire.error_cases import ErrorClass, possible_cases
from fencepost.harness.wire.requests.offsets import COMMIT_ERRORS


def fail_once(peer: SimulatedPeer, request: str, error: str) -> None:
    peer.cluster.execution.inject(planned_faults([f"fail {request} with {error} realistic=true times=1"]))
    peer.wait()


class Member:
    """The only member of the group g."""

    def __init__(self, protocol: str) -> None:
        self.peer = SimulatedPeer("conditions")
        await_coordinator(self.peer)
        self.topic = self.peer.topic()
        if protocol == "classic":
            joined = stable_member(self.peer, "g", self.topic)
        else:
            subscription = {"subscribed_topic_names": [self.topic[0]], "topic_partitions": []}
            joined = self.peer.ask(
                "consumer_group_heartbeat", 1, group_id="g", member_id="m", rebalance_timeout=60_000, **subscription
            )
        self.id = joined["member_id"]
        self.epoch = joined.get("generation_id") or joined["member_epoch"]

    def commit(self, **changes: Any) -> str | None:
        fields = {"member_id": self.id, "generation_id_or_member_epoch": self.epoch, **changes}
        response = self.peer.ask("offset_commit", 9, group_id="g", topics=offsets(self.topic), **fields)
        return response["topics"][0]["partitions"][0]["error_code"]


def refusals_of_the_model(protocol: str) -> set[str | None]:
    member = Member(protocol)
    errors = {member.commit(member_id="stranger"), member.commit(generation_id_or_member_epoch=member.epoch + 1)}
    if protocol == "classic":
        joined = member.peer.ask("join_group", 9, **joining("g", member.topic, member_id=member.id))
        errors.add(member.commit(generation_id_or_member_epoch=joined["generation_id"]))
    return errors


@pytest.mark.parametrize("protocol", ["classic", "consumer"])
def test_a_commit_gets_exactly_the_errors_with_which_its_group_can_refuse_it(protocol: str) -> None:
    member = Member(protocol)
    injected = set()
    for error in sorted(COMMIT_ERRORS.abortable):
        fail_once(member.peer, "OffsetCommit", error)
        injected.add(member.commit())
        assert member.commit() == (error if error == "UNKNOWN_MEMBER_ID" else None)
    execution = member.peer.cluster.execution
    cases = possible_cases(
        execution.census.tallies[Sender(0, "OffsetCommit", "g")].last, "kraft", protocol != "classic"
    )
    swept = {case.error for case in cases if case.error_class is ErrorClass.ABORTABLE}
    assert injected == swept == refusals_of_the_model(protocol)
    assert_valid(execution)


def test_no_batch_of_a_transaction_overtakes_one_that_lacked_replicas() -> None:
    peer = SimulatedPeer("conditions")
    topic = peer.topic()
    producer = Producer(peer, "t")
    producer.add(topic)
    fail_once(peer, "Produce", "NOT_ENOUGH_REPLICAS")
    for sequence in (0, 1, 0, 1):
        producer.write(topic, sequence)
    errors = [event.error for event in peer.cluster.events("app-produce")[1::2]]
    assert errors == ["NOT_ENOUGH_REPLICAS", "OUT_OF_ORDER_SEQUENCE_NUMBER", None, None]
    assert_valid(peer.cluster.execution)


def test_a_fenced_producer_cannot_commit_by_trying_again() -> None:
    peer = SimulatedPeer("conditions")
    topic = peer.topic()
    producer = Producer(peer, "t")
    producer.add(topic)
    producer.write(topic, 0)
    fail_once(peer, "EndTxn", "PRODUCER_FENCED")
    for _ in range(2):
        assert producer.ask("end_txn", 4, committed=True)["error_code"] == "PRODUCER_FENCED"
        peer.wait()
    assert_valid(peer.cluster.execution)
