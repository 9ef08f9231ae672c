"""A loss by design explains only the findings that rest on something that it took."""

import pytest
from written.checked_history import result_of
from written.partition_history import KEY, PartitionHistory

from fencepost.checkers.core.observations import NEVER
from fencepost.checkers.kafka.recovery.remaining_faults import blocked_by_transaction
from fencepost.checkers.kafka.recovery.services import CONSUMED, JOINED
from fencepost.checkers.kafka.specification.failures import Failures
from fencepost.checkers.kafka.transactions.reads import TransactionReads
from fencepost.checkers.kafka.transactions.timeouts import TransactionTimeouts
from fencepost.checkers.policy.causes import LOST_WITH_LOG
from fencepost.checkers.policy.policy import Policy
from fencepost.checkers.state.shared import SharedState
from fencepost.checkers.state.survivors import Survivors
from fencepost.checkers.state.transaction_losses import Position
from fencepost.histories.event import INFO, Event

PRODUCERS = {"billing": 1, "audit": 2}
STATES, OFFSETS = "__transaction_state-0", "__consumer_offsets-0"


class Logs(PartitionHistory):
    """Broker 1 alone leads orders-0, the offsets topic and the log of the coordinator of both ids."""

    def __init__(self) -> None:
        super().__init__(transactions=True)
        self.topic_ids = {KEY: "orders@1f", STATES: "s", OFFSETS: "o"}
        self.lengths = dict.fromkeys(self.topic_ids, 0)
        for key in (STATES, OFFSETS):
            self.creates(key.removesuffix("-0"), self.topic_ids[key], isr=(1, 2))
        for key in self.topic_ids:
            self.lead(key, 1, 0, [1, 2])
        for each in PRODUCERS:
            self.state(each)

    def lead(self, key: str, node: int, epoch: int, isr: list[int]) -> None:
        end = self.lengths[key]
        value = {"topic_id": self.topic_ids[key], "isr": isr, "high_watermark": end, "end_offset": end, "min_isr": 2}
        self.observe("leader-start", node, key, value, leader_epoch=epoch, partition_epoch=epoch)

    def append(self, key: str, record: str, nodes: tuple[int, ...], **more: object) -> None:
        for node in nodes:
            self.observe(
                "log-append",
                node,
                key,
                {
                    "topic_id": self.topic_ids[key],
                    "base_offset": self.lengths[key],
                    "records": [record],
                    "role": "leader" if node == 1 else "follower",
                    **more,
                },
                leader_epoch=0,
            )
        self.lengths[key] += 1

    def replicate(self, key: str) -> None:
        self.observe(
            "high-watermark",
            1,
            key,
            {"topic_id": self.topic_ids[key], "high_watermark": self.lengths[key], "role": "leader"},
            leader_epoch=0,
        )

    def state(self, transactional_id: str, nodes: tuple[int, ...] = (1, 2, 3)) -> None:
        self.append(STATES, f"{transactional_id}={len(self.events)}", nodes)
        self.observe(
            "txn-state-written",
            1,
            transactional_id,
            {
                "state": "Ongoing",
                "why": "add",
                "timeout_us": 1_000_000,
                "partitions": [],
                "partition": STATES,
                "record_offset": self.lengths[STATES] - 1,
            },
            producer_id=PRODUCERS[transactional_id],
            producer_epoch=0,
            coordinator_epoch=0,
        )
        self.replicate(STATES)

    def record(self, transactional_id: str, nodes: tuple[int, ...] = (1, 2, 3)) -> None:
        self.append(KEY, f"r{len(self.events)}", nodes, transactional=True, producer=[PRODUCERS[transactional_id], 0])
        self.replicate(KEY)

    def lose(self, key: str, transactional_id: str) -> None:
        """Write for that id without broker 3, which then wins an unclean election."""
        (self.state if key == STATES else self.record)(transactional_id, (1, 2))
        self.elect_unclean(key)

    def elect_unclean(self, key: str) -> None:
        """Broker 3 takes over, without the last record."""
        self.commit(self.change((1, 2), topic_id=self.topic_ids[key]))
        self.add("invoke", "elect-leader", process=9, key=key, value={"election_type": "unclean"})
        self.elects_uncleanly(3, self.topic_ids[key])
        self.lengths[key] -= 1
        self.lead(key, 3, 1, [3])

    def transaction(self, transactional_id: str, answer: str = "ok", error: str | None = None, epoch: int = 0) -> Event:
        self.add("invoke", "txn", process=1, key=transactional_id, value={})
        return self.add(
            answer,
            "txn",
            process=1,
            key=transactional_id,
            error=error,
            value={"producer": "p", "sends": [[KEY, "r", 0]]},
            producer_id=PRODUCERS[transactional_id],
            producer_epoch=epoch,
        )

    def shared_state(self) -> SharedState:
        state = SharedState(self.header, Policy(self.header))
        for event in self.events:
            for _, take in state.updates(event):
                take(event)
        assert [loss.excused for each in state.ledger.partitions.values() for loss in each.known_losses] == [True]
        return state

    def checker(self) -> TransactionReads:
        return TransactionReads(self.header, self.shared_state())


@pytest.mark.parametrize("key", [KEY, STATES])
@pytest.mark.parametrize(("victim", "reason"), [("billing", LOST_WITH_LOG), ("audit", None)])
def test_a_loss_explains_only_the_ids_whose_records_or_states_it_took(key, victim, reason):
    logs = Logs()
    logs.lose(key, victim)
    assert logs.checker().cause_in([KEY], ["billing"], logs.events[0]).reason == reason


def test_a_loss_does_not_explain_what_was_shown_before_it():
    logs = Logs()
    before = logs.transaction("billing")
    logs.lose(KEY, "billing")
    after = logs.transaction("billing")
    assert logs.checker().cause_in([KEY], ["billing"], logs.events[0], shown_by=before).reason is None
    assert logs.checker().cause_in([KEY], ["billing"], logs.events[0], shown_by=after).reason == LOST_WITH_LOG


def test_a_loss_does_not_explain_a_transaction_that_was_over_before_the_lost_records():
    logs = Logs()
    logs.transaction("billing")
    logs.transaction("billing")
    logs.lose(STATES, "billing")
    logs.transaction("billing")
    checker = logs.checker()
    assert [checker.cause_of(each).reason for each in checker.state.transactions.all] == [None, *[LOST_WITH_LOG] * 2]


@pytest.mark.parametrize(
    ("answer", "epoch", "is_open", "reason"),
    [
        ("ok", 1, False, None),
        ("ok", 0, False, LOST_WITH_LOG),
        (INFO, 1, False, LOST_WITH_LOG),
        ("ok", 1, True, LOST_WITH_LOG),
    ],
)
def test_a_loss_explains_nothing_after_a_commit_in_a_new_epoch(answer, epoch, is_open, reason):
    """An old record that is still open would be ended by the marker of a later transaction."""
    logs = Logs()
    if is_open:
        logs.record("billing")
    logs.lose(STATES, "billing")
    logs.transaction("billing", answer, epoch=epoch)
    logs.transaction("billing", epoch=epoch)
    checker = logs.checker()
    assert [checker.cause_of(each).reason for each in checker.state.transactions.all] == [LOST_WITH_LOG, reason]


def test_a_lost_input_explains_the_repetition_of_an_earlier_one_but_not_its_omission():
    logs = Logs()
    logs.record("audit")
    logs.lose(KEY, "audit")
    checker = logs.checker()

    def reasons(passed_by: int, repeated_at: int | None) -> list[object]:
        positions = (Position("g", KEY, offset, passed_by, repeated_at) for offset in range(3))
        return [checker.cause_of(offset=(KEY, each.offset), position=each).reason for each in positions]

    assert reasons(NEVER, NEVER) == [LOST_WITH_LOG, LOST_WITH_LOG, None]
    assert reasons(NEVER, None) == [None, LOST_WITH_LOG, None]
    assert reasons(1, 0) == [None, LOST_WITH_LOG, None], "it was repeated before the loss"


@pytest.mark.parametrize(("group", "reason"), [("g", None), ("other", LOST_WITH_LOG)])
def test_a_lost_input_explains_no_repetition_after_the_group_has_processed_a_new_record(group, reason):
    logs = Logs()
    logs.record("audit")
    logs.lose(KEY, "audit")
    logs.about("log-append", 3, {"base_offset": 1, "records": ["new"], "role": "leader"}, leader_epoch=1)
    did = {"producer": "p", "group": group, "sends": [], "polls": [{KEY: [[1, "new"]]}], "offsets": {KEY: 2}}
    logs.asks("txn", "billing", did, result=did)
    assert logs.checker().cause_of(position=Position("g", KEY, 0, NEVER, NEVER)).reason == reason


@pytest.mark.parametrize(
    ("lost", "is_in_time", "reason"),
    [
        ("g/orders-0=5", True, LOST_WITH_LOG),
        ("g=g3[m1:orders-0]", True, LOST_WITH_LOG),
        ("other/orders-0=5", True, None),
        ("g/orders-1=5", True, None),
        ("g/orders-0=5", False, None),
    ],
)
def test_a_loss_in_the_offsets_topic_moves_only_the_position_that_it_took(lost, is_in_time, reason):
    logs = Logs()
    before = len(logs.events)
    logs.append(OFFSETS, lost, (1, 2))
    logs.replicate(OFFSETS)
    logs.elect_unclean(OFFSETS)
    position = Position("g", KEY, 0, NEVER if is_in_time else before, NEVER)
    assert logs.checker().cause_of(position=position).reason == reason
    assert logs.checker().cause_of(position=position, since=len(logs.events)).reason is None


@pytest.mark.parametrize(("observations", "reason"), [(["txn-state-written"], None), ([], LOST_WITH_LOG)])
def test_a_loss_takes_nothing_from_an_id_that_was_never_written(observations, reason):
    logs = Logs()
    logs.header["observations"] = observations
    logs.lose(STATES, "billing")
    assert logs.checker().cause_in([KEY], ["new"], logs.events[0]).reason == reason


@pytest.mark.parametrize(("victim", "reason"), [("billing", LOST_WITH_LOG), ("audit", None)])
@pytest.mark.parametrize("rule", [CONSUMED, JOINED])
def test_a_blocked_group_is_expected_only_if_the_blocking_transaction_lost_its_state(victim, reason, rule):
    logs = Logs()
    logs.record("billing")
    logs.lose(STATES, victim)
    logs.transaction("billing", INFO, "TIMED_OUT")
    state = logs.shared_state()
    cause = blocked_by_transaction(state, Survivors(logs.header, state), rule, [KEY])
    assert (cause.reason, "still open" in cause.explanation) == (reason, rule is CONSUMED)


def test_each_further_error_of_a_producer_that_a_loss_has_disturbed_is_counted():
    history = Logs()
    for type_ in ("invoke", "ok"):
        history.add(type_, "init-transactions", process=1, key="billing", value={"producer": "p"})
    history.lose(STATES, "billing")
    for _ in range(3):
        history.transaction("billing", "fail", "INVALID_TXN_STATE")
    result = result_of(history.header, history.events, TransactionTimeouts)
    assert [excuse.reason for excuse in result.excused] == [LOST_WITH_LOG.name]
    assert (result.violations, result.unchecked) == ([], {("NoSpuriousFatalError", LOST_WITH_LOG.name): 2})


@pytest.mark.parametrize(
    ("steps", "violations", "excused"),
    [
        ("loss stall", 0, 1),
        ("other-loss stall", 1, 0),
        ("stall loss", 1, 0),
        ("loss commit stall", 1, 0),
        ("loss stall commit stall", 1, 1),
    ],
)
def test_a_loss_explains_a_stall_of_its_id_until_the_next_commit(steps: str, violations: int, excused: int) -> None:
    history = Logs()

    def initialises(answer: str, error: str | None = None) -> None:
        history.add("invoke", "init-transactions", process=1, key="billing", value={"producer": "p"})
        history.add(answer, "init-transactions", process=1, key="billing", value={"producer": "p"}, error=error)

    for step in steps.split():
        if step == "stall":
            for _ in range(4):
                initialises(INFO, "TIMED_OUT")
        elif step == "commit":
            initialises("ok")
            history.transaction("billing", epoch=1)
        else:
            history.lose(STATES, "billing" if step == "loss" else "audit")
    # A success takes no time.
    events = [event._replace(time_us=(event.index - (event.type == "ok")) * 30_000_000) for event in history.events]
    header = {**history.header, "target": "kafka", "virtual_time": True}
    result = result_of(header, events, Failures)
    assert (len(result.violations), [one.reason for one in result.excused]) == (
        violations,
        [LOST_WITH_LOG.name] * excused,
    )
