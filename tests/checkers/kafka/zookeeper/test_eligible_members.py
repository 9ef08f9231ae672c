"""IneligibleReplicaRefused, on histories as ZooKeeper-mode controllers write them."""

import pytest
from written.written_history import WrittenHistory

from fencepost.harness.judging.run import run
from fencepost.harness.spec.run_spec import RunSpec
from fencepost.model.configuration.shape import Shape
from fencepost.model.zk_controller.isr_events import IsrEvents


def history(*, registered: tuple[tuple[int, int], ...] = ((1, 10), (2, 20), (3, 30))) -> WrittenHistory:
    written = WrittenHistory(mode="zk")
    lists(written, registered)
    return written


def lists(written: WrittenHistory, registered: tuple[tuple[int, int], ...], controller_epoch: int = 1) -> None:
    value = {"brokers": [list(each) for each in registered], "dead": [], "bounced": []}
    written.observe("broker-list", 1, value, controller_epoch=controller_epoch)


def accepts(written: WrittenHistory, isr: list[int], **changes: object) -> list[str]:
    error = changes.pop("error", None)
    value = {"topic_id": "orders@1", "broker": 1, "isr": isr, "broker_epochs": [-1] * len(isr), **changes}
    epochs = {f"{when}{name}_epoch": 0 for when in ("", "current_") for name in ("leader", "partition", "broker")}
    written.observe("alter-partition", 1, value, key="orders-0", error=error, **epochs)
    return [rule for rule in written.rules() if rule == "IneligibleReplicaRefused"]


def shuts_down(written: WrittenHistory, broker: int, broker_epoch: int) -> None:
    written.observe("controlled-shutdown", 1, {"broker": broker}, controller_epoch=1, broker_epoch=broker_epoch)


@pytest.mark.parametrize(
    ("isr", "changes", "rules"),
    [
        ([1, 2, 3], {}, ["IneligibleReplicaRefused"]),
        ([1, 2], {}, []),
        ([1, 2, 3], {"error": "INELIGIBLE_REPLICA"}, []),
        ([1, 2, 3], {"unchanged": True}, []),
    ],
)
def test_a_broker_that_shuts_down_joins_no_isr(isr, changes, rules):
    written = history()
    shuts_down(written, 3, 30)
    assert accepts(written, isr, **changes) == rules


def test_its_next_incarnation_may_join():
    written = history()
    shuts_down(written, 3, 30)
    lists(written, ((1, 10), (2, 20), (3, 33)))
    assert accepts(written, [1, 2, 3]) == []


def test_the_next_controller_does_not_know_of_a_shutdown():
    written = history()
    shuts_down(written, 3, 30)
    lists(written, ((1, 10), (2, 20), (3, 30)), controller_epoch=2)
    assert accepts(written, [1, 2, 3]) == []


def test_a_broker_that_is_gone_joins_no_isr():
    assert accepts(history(registered=((1, 10), (2, 20))), [1, 2, 3]) == ["IneligibleReplicaRefused"]


def test_a_controller_that_skips_the_check_is_reported(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(IsrEvents, "is_ineligible_member", lambda self, broker_id: False)
    shutdown = {
        "kind": "shutdown",
        "at_us": 415_000,
        "duration_us": 10_000,
        "target": {"role": "leader", "partition": "clicks-0"},
    }
    creation = {
        "at_us": 400_000,
        "client": 0,
        "f": "create-topic",
        "key": "clicks",
        "partitions": 2,
        "replication_factor": 3,
        "configs": {},
        "retry": True,
    }
    spec = RunSpec(
        seed=5,
        mode="zk",
        shape=Shape(clients=1, zookeepers=1),
        duration_us=1_000_000,
        steady=True,
        faults=[shutdown],
        workload=[creation],
    )
    results = run(spec, until_failure=True).results
    assert [violation.rule for one in results for violation in one.violations] == ["IneligibleReplicaRefused"]
