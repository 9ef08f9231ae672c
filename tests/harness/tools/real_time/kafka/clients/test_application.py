"""What the clients of a real Kafka cluster record, and the reports that are made from it."""

import threading
from typing import Any
from unittest.mock import Mock

import pytest
from kafka.errors import (
    CommitFailedError,
    CorruptRecordError,
    IllegalGenerationError,
    KafkaTimeoutError,
    NotCoordinatorError,
    TopicAuthorizationFailedError,
    UnsupportedCodecError,
)
from reports.summaries import because

from fencepost.harness.engines.servers.clients.figures import figures
from fencepost.harness.engines.servers.connection.connector import Connector
from fencepost.harness.engines.servers.connection.failures import RequestFailed
from fencepost.harness.engines.servers.recorder import RunRecorder
from fencepost.harness.results.analysis.history_index import HistoryIndex
from fencepost.harness.results.report.lanes import partition_lanes
from fencepost.harness.spec.configuration import config_of
from fencepost.harness.spec.run_spec import RunSpec
from fencepost.harness.tools.real_time.kafka.clients.application import Application
from fencepost.harness.tools.real_time.kafka.clients.plan import WorkloadPlan
from fencepost.harness.tools.real_time.run.spec import RealRunSpec
from fencepost.harness.tools.real_time.run.wall_clock import WallClock
from fencepost.histories.event import Event
from fencepost.histories.header import Header
from fencepost.histories.workload import Op
from fencepost.model.configuration.modelled import ClientConfig
from fencepost.model.configuration.shape import Shape
from fencepost.nemesis.core.faults import Fault

_PRODUCE = Op("produce", at_us=0, topic="orders", partition=0, acks=-1, idempotent=True)


class Answering:
    """A fake producer or admin client that returns or raises the given answers in order."""

    def __init__(self, *answers: dict[str, Any] | RequestFailed) -> None:
        self.answers = list(answers)

    def produce(self, _operation: Op, _record: str) -> dict[str, Any]:
        return self._next()

    def run(self, _operation: Op) -> dict[str, Any]:
        return self._next()

    def forget(self, _operation: Op) -> None:
        """There is no producer to close."""

    def _next(self) -> dict[str, Any]:
        answer = self.answers.pop(0)
        if isinstance(answer, RequestFailed):
            raise answer
        return answer


@pytest.fixture
def application() -> Application:
    """Client 1 of 3, without a cluster."""
    clock = WallClock()
    clients = ClientConfig(default_api_timeout_us=5_000_000)
    return Application(
        1, 3, Connector(["nowhere:1"], {}, clients, clients, {}), clock, RunRecorder(clock), threading.Event()
    )


def _written(application: Application) -> list[tuple[str, int | None, str | None]]:
    return [(event.type, event.process, event.error) for event in application._recorder.events]


def test_a_produce_is_ok_refused_or_in_doubt_and_doubt_retires_the_process(application: Application) -> None:
    application._producer_operations = Answering(  # type: ignore[assignment]
        {"base_offset": 7},
        RequestFailed("TOPIC_AUTHORIZATION_FAILED"),
        RequestFailed("NOT_LEADER_OR_FOLLOWER"),
        RequestFailed("TIMED_OUT", never_sent=True),
    )
    assert [application.do(_PRODUCE) for _ in range(4)] == [
        None,
        "TOPIC_AUTHORIZATION_FAILED",
        "NOT_LEADER_OR_FOLLOWER",
        "TIMED_OUT",
    ]
    assert [written for written in _written(application) if written[0] != "invoke"] == [
        ("ok", 1, None),
        ("fail", 1, "TOPIC_AUTHORIZATION_FAILED"),
        ("info", 1, "NOT_LEADER_OR_FOLLOWER"),
        ("fail", 4, "NEVER_SENT"),
    ]


def test_a_producer_with_a_record_under_way_is_ended_without_an_error(application: Application) -> None:
    producer = Mock(**{"close.side_effect": KafkaTimeoutError})
    application._producer_operations._producers[-1, True] = producer
    application.close()
    assert producer._sender.force_close.call_count == 1


class Member:
    """A fake consumer. Like the library's, it passes a commit's response to the callback during the next call."""

    def __init__(self, answer: BaseException | None) -> None:
        self._answer = answer
        self._callback: Any = None

    def commit_async(self, offsets: dict[Any, Any], callback: Any = None) -> None:
        if offsets:
            self._callback = callback
        elif self._callback is not None:
            self._callback(offsets, self._answer)


@pytest.mark.parametrize(
    ("answer", "written"),
    [
        (None, ("ok", 1, None)),
        (NotCoordinatorError(), ("info", 1, "NOT_COORDINATOR")),
        (CommitFailedError(IllegalGenerationError()), ("fail", 1, "ILLEGAL_GENERATION")),
        (CommitFailedError("not part of an active group"), ("fail", 1, "UNKNOWN_MEMBER_ID")),
    ],
)
def test_a_commit_has_succeeded_once_its_own_answer_says_so(
    application: Application, answer: BaseException | None, written: tuple[str, int, str | None]
) -> None:
    consuming = application._consumer
    consuming._member = Member(answer)
    consuming.positions = lambda _: {"offsets": {"orders-0": 5}}  # type: ignore[method-assign,assignment,return-value]
    consuming.close = lambda: None  # type: ignore[method-assign]
    application.do(Op("commit-offsets", at_us=0, group="g", instance=None))
    assert _written(application)[-1] == written


@pytest.mark.parametrize(("topics", "type_"), [(("orders",), "fail"), (("orders", "clicks"), "info")])
def test_a_commit_that_is_denied_for_one_topic_may_have_committed_the_others(
    application: Application, topics: tuple[str, ...], type_: str
) -> None:
    consuming = application._consumer
    consuming._member = Member(TopicAuthorizationFailedError())
    consuming.positions = lambda _: {"offsets": {f"{topic}-0": 5 for topic in topics}}  # type: ignore[method-assign,assignment,return-value]
    consuming.close = lambda: None  # type: ignore[method-assign]
    application.do(Op("commit-offsets", at_us=0, group="g", instance=None))
    assert _written(application)[-1] == (type_, 1, "TOPIC_AUTHORIZATION_FAILED")


@pytest.mark.parametrize(
    ("failure", "raised"), [(UnsupportedCodecError, UnsupportedCodecError), (CorruptRecordError, RequestFailed)]
)
def test_a_consumer_that_cannot_decode_a_batch_is_not_polled_again(
    application: Application, failure: type, raised: type
) -> None:
    consuming, member = application._consumer, Mock(**{"poll.side_effect": failure})
    consuming._member, consuming._identity = member, ("g", None)
    with pytest.raises(raised):
        consuming.poll(Op("poll", group="g"))
    assert (consuming._member, member.close.call_count) == (None, 1)


def test_a_retried_write_that_finds_its_work_done_is_indeterminate(application: Application) -> None:
    application._admin = Answering(RequestFailed("TIMED_OUT"), RequestFailed("TOPIC_ALREADY_EXISTS"))  # type: ignore[assignment]
    application.do(Op("create-topic", at_us=0, key="orders", partition_count=1, retry=True))
    assert _written(application)[-1] == ("info", 1, "TOPIC_ALREADY_EXISTS")


@pytest.mark.parametrize(
    ("refused", "written"),
    [("INVALID_REPLICATION_FACTOR", ("ok", 1, None)), ("REQUEST_TIMED_OUT", ("info", 1, "REQUEST_TIMED_OUT"))],
)
def test_topic_creation_waits_for_missing_brokers_without_a_time_limit(
    refused: str, written: tuple[str, int, str | None]
) -> None:
    clock, clients = WallClock(), ClientConfig(default_api_timeout_us=0)
    application = Application(
        1, 3, Connector(["nowhere:1"], {}, clients, clients, {}), clock, RunRecorder(clock), threading.Event()
    )
    application._admin = Answering(RequestFailed(refused), {"topic_id": "t"})  # type: ignore[assignment]
    application.do(Op("create-topic", at_us=0, key="orders", partition_count=1, retry=True))
    assert _written(application)[-1] == written


def test_an_operation_with_insist_is_repeated_until_it_succeeds(application: Application) -> None:
    application._producer_operations = Answering(RequestFailed("TIMED_OUT"), {"base_offset": 0})  # type: ignore[assignment]
    application.run_all([_PRODUCE | Op(insist=True)])
    assert [type_ for type_, _, _ in _written(application)] == ["invoke", "info", "invoke", "ok"]


def _spec(seed: int, *faults: dict[str, Any]) -> RealRunSpec:
    return RealRunSpec("kafka", "kraft", "", seed, 20_000_000, [Fault(**fault) for fault in faults])


def test_clients_do_no_administration_if_the_schedule_has_admin_faults() -> None:
    shape = Shape()
    config = config_of(RunSpec(seed=0, shape=shape))

    def done(*faults: dict[str, Any]) -> set[str]:
        return {
            operation.f
            for seed in range(4)
            for own in WorkloadPlan(_spec(seed, *faults), shape, config, {}, 0).operations()
            for operation in own
            if 5_000_000 <= operation.at_us < 20_000_000
        }

    move = {"kind": "reassign-partition", "at_us": 0, "duration_us": 0, "partition": "orders-0"}
    assert {"reassign", "elect-leader", "create-topic", "produce"} < done() == done(move)
    assert {"produce", "poll"} < done({**move, "asked": True}) < done() - {"reassign", "elect-leader", "create-topic"}


def test_the_load_is_generated_from_the_seed_for_each_client() -> None:
    shape = Shape(clients=3)
    config = config_of(RunSpec(seed=0, shape=shape))
    works = [
        WorkloadPlan(_spec(seed), shape, config, {}, per_second).operations()
        for seed, per_second in ((1, 30), (1, 30), (2, 30), (1, 0))
    ]
    assert works[0] == works[1] != works[2]
    assert sum(map(len, works[0])) - sum(map(len, works[3])) == pytest.approx(30 * 15, abs=3)
    assert all(operation.client == client for client, own in enumerate(works[0]) for operation in own)


def _seen(index: int, leader: int, epoch: int, told_by: int, isr: list[int]) -> Event:
    value = {"topic_id": "t", "isr": isr, "replicas": [1, 2], "told_by": told_by}
    return Event(
        index,
        index * 1_000_000,
        "observe",
        "leader-seen",
        None,
        leader,
        "orders-0",
        value,
        None,
        {"leader_epoch": epoch},
    )


def test_a_leader_that_several_brokers_report_appears_once() -> None:
    events = [_seen(0, 1, 0, 1, [1, 2]), _seen(1, 1, 0, 2, [1, 2]), _seen(2, 2, 1, 2, [2]), _seen(3, 1, 0, 1, [1, 2])]
    (lane,) = partition_lanes(HistoryIndex(Header(), [*events, Event(len(events), 5_000_000, "fault", "quiet-end")]))
    assert lane["roles"] == [
        [0, 2_000_000, "follows", 0, 2],
        [0, 2_000_000, "leads", 0, 1],
        [2_000_000, 5_000_000, "follows", 1, 1],
        [2_000_000, 5_000_000, "leads", 1, 2],
    ]
    assert lane["isr"] == [[0, [1, 2]], [2_000_000, [2]]]
    assert because(Header.of({"brokers": [1, 2]}), events, 4_000_000, 2, "orders-0", [2]) == [
        "broker 1 was reported as the leader of orders-0 (leader epoch 0, ISR [1, 2]) by broker 2 at 1.000 s",
        "broker 2 was reported as the leader of orders-0 (leader epoch 1, ISR [2]) by broker 2 at 2.000 s",
    ]


def test_figures_count_the_outcomes_of_the_writes() -> None:
    events = [
        Event(index, 0, type_, "produce", 0, value={"records": ["a"]})
        for index, type_ in enumerate(("invoke", "ok", "invoke", "info"))
    ]
    assert figures(Header.of({"release": "4.1.0"}), events) == {
        "release": ["Kafka 4.1.0"],
        "written": ["1 of 2 records acknowledged; 1 indeterminate"],
    }


@pytest.mark.parametrize(("level", "returned"), [({"isolation_level": "read_committed"}, 1), ({}, 0)])
def test_figures_of_transactions_count_only_reads_at_read_committed(level: dict[str, str], returned: int) -> None:
    events = [
        Event(0, 0, "fail", "txn", 0, key="app", value={"sends": [["orders-0", "a", 0]]}),
        Event(1, 0, "ok", "final-read", 1, key="orders-0", value={"records": [[0, "a"]], **level}),
    ]
    assert figures(Header.of({"release": ""}), events)["txns"] == [
        f"1 aborted: read_committed returns {returned} of their 1 written record"
    ]


@pytest.mark.parametrize(("rate", "message"), [(20, ""), (100, "only 10.0 writes and reads a second, of --rate 100")])
def test_a_run_far_below_its_rate_says_so(rate: int, message: str) -> None:
    events = [Event(index, index * 100_000, "invoke", "produce", 0, value={"records": ["a"]}) for index in range(40)]
    header = Header.of({"release": "", "load": {"rate": rate, "begin_us": 1_000_000, "end_us": 3_000_000}})
    assert "".join(figures(header, events).get("rate", ())).partition(":")[0] == message
