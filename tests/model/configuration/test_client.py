"""Producers and consumers with the user's configuration: their behaviour, and the losses that `acks` permits."""

from dataclasses import replace
from typing import Any

import pytest
from model_parts.scripted_brokers import ScriptedClient
from small_runs.steady_workload import with_steady_workload
from written.partition_history import KEY, PartitionHistory

from fencepost.harness.judging.run import run
from fencepost.harness.results.runs.cluster_under_test import cluster_under_test
from fencepost.harness.spec.reading import spec_from_data
from fencepost.harness.spec.run_spec import RunSpec
from fencepost.model.configuration.effective import AS_CONFIGURED, effective_config
from fencepost.model.configuration.properties_file import PropertyError
from fencepost.model.protocol import errors
from fencepost.model.protocol.data import ProduceRequest, ProduceResponse

SECOND = 1_000_000


# --- the configuration ------------------------------------------------------------------------------------------------


@pytest.mark.parametrize(
    ("given", "acks", "idempotent"),
    [
        ({}, -1, True),
        ({"acks": "-1"}, -1, True),
        ({"acks": "1"}, 1, False),
        ({"acks": "0"}, 0, False),
        ({"retries": "0"}, -1, False),
        ({"enable.idempotence": "false"}, -1, False),
    ],
)
def test_a_producer_is_idempotent_where_kafkas_is(given: dict[str, str], acks: int, idempotent: bool) -> None:
    producer = effective_config("campaign", {}, 3, producers=given).producer
    assert (producer.required_acks, producer.enable_idempotence) == (acks, idempotent)


def test_invalid_producer_settings_are_refused() -> None:
    for given in (
        {"acks": "1", "enable.idempotence": "true"},
        {"retries": "0", "enable.idempotence": "true"},
        {"request.timeout.ms": "20000", "delivery.timeout.ms": "10000"},
    ):
        with pytest.raises(PropertyError):
            effective_config(AS_CONFIGURED, {}, 3, producers=given)


def test_each_side_has_its_own_times_and_they_are_shortened_as_the_clusters_are() -> None:
    config = effective_config(
        "campaign", {}, 3, producers={"request.timeout.ms": "10000"}, consumers={"request.timeout.ms": "20000"}
    )
    assert (config.producer.request_timeout_us, config.client.request_timeout_us) == (SECOND, 2 * SECOND)
    assert effective_config(AS_CONFIGURED, {}, 3, producers={"retry.backoff.ms": "7"}).producer.retry_backoff_us == 7000


def test_a_spec_keeps_client_properties_and_reports_acks() -> None:
    spec = RunSpec(
        1,
        producer_properties={"acks": "1"},
        consumer_properties={"max.poll.records": "9"},
        sources={"acks": "producer.properties line 3"},
    )
    assert spec_from_data(spec.to_data(), "f") == spec
    assert "producer.properties: acks=1" in cluster_under_test(spec).lines()


# --- behaviour --------------------------------------------------------------------------------------------------------


@pytest.mark.parametrize(("retries", "requests"), [(0, 1), (2, 3), (9, 6)])
def test_an_idempotent_producer_retries_as_configured(retries: int, requests: int) -> None:
    setup = ScriptedClient(
        [{"at_us": 0, "f": "produce", "topic": "orders", "partition": 0, "count": 1, "acks": -1, "idempotent": True}]
    )
    setup.client.producer_config = replace(setup.client.config, retries=retries)
    setup.broker.answers[ProduceRequest] = [ProduceResponse(errors.NOT_ENOUGH_REPLICAS) for _ in range(5)]
    setup.run_until(5 * SECOND)
    assert len(setup.broker.of(ProduceRequest)) == requests


@pytest.mark.parametrize(("acks", "verdict"), [("1", "invalid"), ("all", "valid")])
def test_a_leaders_death_can_lose_records_that_needed_only_its_ack(acks: str, verdict: str) -> None:
    leader = {"role": "leader", "partition": "orders-0"}
    faults = [
        {"kind": "cut-roles", "at_us": 2 * SECOND, "duration_us": SECOND, "target": leader, "others": "brokers"},
        {"kind": "kill", "at_us": 2_800_000, "duration_us": 2 * SECOND, "target": leader},
    ]
    spec = RunSpec(1, duration_us=5 * SECOND, faults=faults, producer_properties={"acks": acks})
    result = run(with_steady_workload(spec))
    assert result.verdict == verdict
    messages = [violation.message for each in result.results for violation in each.violations]
    assert all(message.startswith("The setting acks=1 permits this loss. ") for message in messages)


# --- the verdict ------------------------------------------------------------------------------------------------------


def leader_loss(acks: str | None, *holders: int, committed: bool = False) -> PartitionHistory:
    """Leader 1 acknowledges r0 with acks=1 and dies. The `holders` have r0, and broker 2 becomes the leader."""
    header: dict[str, Any] = {} if acks is None else {"producer_properties": {"acks": acks}}
    history = PartitionHistory(**header)
    history.leads(1, 0, (1, 2, 3))
    history.everyone_writes(0, "r0", nodes=(1, *holders))
    history.asks("produce", KEY, {"records": ["r0"], "acks": 1}, result={"records": ["r0"], "base_offset": 0})
    if committed:
        history.reaches(1, 0, 1, (1, 2, 3))
    history.dies(1)
    history.commit(history.unfence(1, fenced=True), history.change((2, 3), 2))
    history.leads(2, 1, (2, 3))
    return history


def test_a_record_that_only_the_dead_leader_had_is_lost_by_the_setting() -> None:
    lost = leader_loss("1")
    assert lost.rules() == {"NoAckedRecordLost": 1}
    assert "The setting acks=1 permits this loss" in lost.message("NoAckedRecordLost")


def test_a_record_on_the_next_leader_is_not_lost() -> None:
    assert leader_loss("1", 2, 3).rules() == {}


def test_no_violation_for_acks_that_the_user_did_not_configure() -> None:
    assert leader_loss(None).rules() == {}
    assert leader_loss("all").rules() == {}


def test_a_loss_that_another_rule_reports_is_not_reported_twice() -> None:
    assert "acks=1" not in leader_loss("1", committed=True).message("LeaderCompleteness")
    assert "NoAckedRecordLost" not in leader_loss("1", committed=True).rules()
