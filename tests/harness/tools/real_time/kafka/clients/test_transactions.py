"""What a real application records about its transactions and its rebalances, with fakes of librdkafka's clients."""

import threading
from typing import Any
from unittest.mock import Mock

import pytest
from confluent_kafka import KafkaError, KafkaException, TopicPartition

from fencepost.harness.engines.servers.connection.connector import Connector
from fencepost.harness.engines.servers.recorder import RunRecorder
from fencepost.harness.tools.real_time.kafka.clients.application import Application
from fencepost.harness.tools.real_time.kafka.clients.librdkafka import member, transactions
from fencepost.harness.tools.real_time.run.wall_clock import WallClock
from fencepost.histories.event import Event
from fencepost.histories.transaction_steps import SendPositions
from fencepost.histories.workload import Op
from fencepost.model.configuration.modelled import ClientConfig

_WORK = Op(
    "txn", key="id", group="g", topics=["in"], isolation_level="read_committed", output="out", steps=[SendPositions()]
)
_POLL = Op("poll", group="g", topics=["in"], instance=None)
_TIMEOUT = KafkaException(KafkaError(KafkaError._TIMED_OUT, "", retriable=True))
_STALE = KafkaException(KafkaError(KafkaError.ILLEGAL_GENERATION, "", txn_requires_abort=True))
_FENCED = KafkaException(KafkaError(KafkaError._FENCED, "", fatal=True))


class Library:
    """One application of three. inputs: what its consumer's polls meet: an offset, a callback's name, or None."""

    def __init__(self, monkeypatch: pytest.MonkeyPatch, *inputs: int | str | None, **properties: str) -> None:
        self.inputs = ["on_assign", *inputs]
        self.producer, self.consumer = Mock(), Mock(**{"memberid.return_value": "m", "poll": self._poll})
        monkeypatch.setattr(transactions, "Producer", lambda _: self.producer)
        monkeypatch.setattr(member, "Consumer", lambda _: self.consumer)
        clock, config = WallClock(), ClientConfig()
        self.recorder = RunRecorder(clock)
        connector = Connector(["nowhere:1"], {}, config, config, {}, properties)
        self.application = Application(1, 3, connector, clock, self.recorder, threading.Event(), node=1002)

    def _poll(self, _wait_s: float) -> Any:
        while self.inputs and isinstance(self.inputs[0], str):
            self.consumer.subscribe.call_args.kwargs[self.inputs.pop(0)](self.consumer, [TopicPartition("in", 0)])
        offset = self.inputs.pop(0) if self.inputs else None
        return (
            None
            if offset is None
            else Mock(
                **{
                    f"{name}.return_value": value
                    for name, value in (
                        ("error", None),
                        ("topic", "in"),
                        ("partition", 0),
                        ("offset", offset),
                        ("value", b"x"),
                    )
                }
            )
        )

    def run(self, operation: Op) -> Event:
        self.application.do(operation)
        return self.recorder.events[-1]


def test_a_transform_records_its_inputs_outputs_and_offsets(monkeypatch: pytest.MonkeyPatch) -> None:
    done = Library(monkeypatch, 4, 5).run(_WORK)
    assert (done.type, done.value["end"], done.value["offsets"]) == ("ok", "commit", {"in-0": 6})
    assert done.value["inputs"] == {"p1-0": ["in-0", 4], "p1-1": ["in-0", 5]}


@pytest.mark.parametrize(
    ("call", "failure", "outcome", "is_replaced"),
    [
        ("commit_transaction", _TIMEOUT, ("info", "TIMED_OUT", "commit"), True),
        ("commit_transaction", _FENCED, ("info", "PRODUCER_FENCED", "commit"), True),
        ("send_offsets_to_transaction", _STALE, ("fail", "ILLEGAL_GENERATION", "abort"), False),
        ("send_offsets_to_transaction", _TIMEOUT, ("fail", "TIMED_OUT", None), True),
    ],
)
def test_only_a_transaction_without_a_commit_fails_and_a_timeout_ends_the_producer(
    monkeypatch: pytest.MonkeyPatch, call: str, failure: KafkaException, outcome: tuple[Any, ...], is_replaced: bool
) -> None:
    library = Library(monkeypatch, 4, 5)
    getattr(library.producer, call).side_effect = failure
    done = library.run(_WORK)
    assert (done.type, done.error, done.value["end"]) == outcome
    assert [seek.args[0].offset for seek in library.consumer.seek.call_args_list] == ([] if is_replaced else [4])
    library.run(_WORK)
    assert library.producer.init_transactions.call_count == 1 + is_replaced


def test_a_crash_neither_aborts_nor_leaves(monkeypatch: pytest.MonkeyPatch) -> None:
    library = Library(monkeypatch, 4)
    assert library.run(_WORK | Op(end="crash")).type == "fail"
    assert not library.producer.abort_transaction.called
    assert not library.consumer.close.called


def test_a_consumer_without_a_member_id_sends_no_offsets(monkeypatch: pytest.MonkeyPatch) -> None:
    library = Library(monkeypatch, 4)
    library.consumer.memberid.return_value = None
    assert library.run(_WORK).type == "fail"
    assert not library.producer.send_offsets_to_transaction.called


def test_a_poll_returns_nothing_of_a_partition_that_it_has_revoked(monkeypatch: pytest.MonkeyPatch) -> None:
    library = Library(monkeypatch, 4, "on_revoke")
    assert library.run(_POLL).value["records"] == {}
    assert [(event.index, event.value["how"]) for event in library.recorder.events if event.node == 1002] == [
        (1, "assigned"),
        (2, "revoked"),
    ]


def test_auto_commit_gets_a_position_only_in_the_next_poll(monkeypatch: pytest.MonkeyPatch) -> None:
    library = Library(monkeypatch, 4, None, **{"enable.auto.commit": "true"})
    library.run(_POLL)
    assert not library.consumer.store_offsets.called
    library.run(_POLL)
    assert library.consumer.store_offsets.call_args.kwargs["offsets"][0].offset == 5


@pytest.mark.parametrize(("failure", "is_committed"), [(None, True), (_STALE, False)])
def test_a_revocation_says_whether_its_commit_succeeded(
    monkeypatch: pytest.MonkeyPatch, failure: KafkaException | None, is_committed: bool
) -> None:
    library = Library(monkeypatch, 4, None, "on_revoke", **{"enable.auto.commit": "true"})
    library.consumer.commit = Mock(return_value=[], side_effect=failure)
    library.run(_POLL)
    library.run(_POLL)
    assert library.consumer.commit.call_args.kwargs["offsets"][0].offset == 5
    assert library.recorder.events[-2].value.get("committed", False) == is_committed


def test_a_worker_goes_on_at_the_end_until_an_output_is_committed(monkeypatch: pytest.MonkeyPatch) -> None:
    library = Library(monkeypatch, None, 4, None, 5)
    library.application.run_all([_WORK | Op(at_us=0, latest_us=1, until_output_after_us=-1)])
    assert [len(event.value["inputs"]) for event in library.recorder.events if event[2:4] == ("ok", "txn")] == [0, 1]


def test_a_written_poll_waits_for_the_records_that_the_simulation_had(monkeypatch: pytest.MonkeyPatch) -> None:
    library = Library(monkeypatch, None, 0, None, 1, 2)
    library.application.do(_POLL | Op(awaited=[2]))
    assert [offset for offset, _ in library.recorder.events[-1].value["records"]["in-0"]] == [0, 1]


def test_a_consumer_follows_a_change_of_its_topics(monkeypatch: pytest.MonkeyPatch) -> None:
    library = Library(monkeypatch)
    for topics in (["in"], ["in"], ["in", "more"]):
        library.application.do(_POLL | Op(topics=topics))
    assert [call.args[0] for call in library.consumer.subscribe.call_args_list] == [["in"], ["in", "more"]]
