"""The faults that seeds choose for an application: valid, anywhere in its life, and harmless to Kafka's guarantees."""

from collections import Counter
from dataclasses import replace
from typing import Any

import pytest

from fencepost.harness.spec.run_spec import RunSpec
from fencepost.harness.spec.validation import check_spec
from fencepost.harness.tools.applications.deployment.description import Deployment
from fencepost.harness.tools.applications.deployment.feeds import read_feed
from fencepost.harness.tools.applications.deployment.scenarios import SCENARIOS, Occurrence, RunLayout, Schedule
from fencepost.harness.tools.applications.results.profile import Profile
from fencepost.harness.tools.applications.running import real_time
from fencepost.harness.tools.applications.running.generated_faults import application_kinds, generate_faults
from fencepost.harness.tools.applications.running.plan import ApplicationPlan
from fencepost.harness.tools.applications.running.series import Reference
from fencepost.histories.errors import InputError
from fencepost.model.kernel.randomness import Stream
from fencepost.nemesis.core.events import APPLICATION_POINTS
from fencepost.nemesis.core.faults import schedule_data
from fencepost.nemesis.schedule.reading import fault_from_data, kinds_of, subset

PIPELINE = Profile(
    {f"application:{point}": 100 for point in (*APPLICATION_POINTS, "producing:invoices", "fetched:orders")},
    ("orders-0", "invoices-0", "__consumer_offsets-1", "__transaction_state-0"),
    frozenset({"produce", "fetch", "metadata", "txn_offset_commit", "end_txn"}),
    (6_000_000, 30_000_000),
)


def faults_of(seed: int, profile: Profile = PIPELINE, kinds: str = "all", hits: bool = True) -> list[dict[str, Any]]:
    return schedule_data(
        generate_faults(Stream(seed, "faults"), profile, application_kinds(kinds, profile.mode), hits, 60_000_000)
    )


def all_faults(**arguments: Any) -> list[dict[str, Any]]:
    return [fault for seed in range(100) for fault in faults_of(seed, **arguments)]


@pytest.mark.parametrize("mode", ["kraft", "zk"])
def test_each_schedule_is_valid_and_has_only_the_chosen_kinds(mode: str) -> None:
    named = [kind for kind in kinds_of(mode) if not kind.endswith("-message")]
    for seed, kinds in enumerate([*["all"] * 60, "fail", "throttle", "close-idle", *["core"] * 10, *named]):
        faults = faults_of(seed, replace(PIPELINE, mode=mode), kinds)
        check_spec(RunSpec(seed, mode, faults=faults), "generated")
        assert {fault["kind"] for fault in faults} <= set(application_kinds(kinds, mode))
        assert faults or kinds != "all"
        assert not any("at_us" in fault or fault["at_point"]["from_us"] for fault in faults)


def test_a_seed_gives_the_same_faults() -> None:
    assert faults_of(3) == faults_of(3) != faults_of(4)


def test_faults_hit_every_step_from_the_beginning_to_the_end() -> None:
    firsts = [fault["at_point"] for fault in all_faults() if "after" not in fault["at_point"]]
    steps = {trigger["point"].split(":")[1] for trigger in firsts}
    assert steps >= {"producing", "acknowledged", "fetched", "committing", "assigned", "ending-transaction"}
    assert min(Counter(trigger["count"] // 10 for trigger in firsts)[tenth] for tenth in range(9)) > 10


def test_faults_of_the_protocol_are_generated_for_the_requests_that_it_sends() -> None:
    faults = all_faults()
    assert {fault["kind"] for fault in faults} >= {"fail", "throttle", "stale-metadata", "close-idle"}
    failed = {fault["request"] for fault in faults if fault["kind"] == "fail"}
    assert failed == {"Produce", "Fetch", "Metadata", "TxnOffsetCommit", "EndTxn", "OffsetForLeaderEpoch"}


def test_only_the_steps_that_the_application_takes_are_awaited() -> None:
    producer = Profile({"application:producing": 5}, ("orders-0",), frozenset({"produce"}))
    points = {fault["at_point"]["point"] for fault in all_faults(profile=producer)}
    assert {point for point in points if point.startswith("application:")} == {"application:producing"}


def test_some_seeds_outlast_a_long_timeout_and_most_are_short() -> None:
    longest_us = [max(fault["duration_us"] for fault in faults_of(seed)) for seed in range(100)]
    assert 2 < sum(one > 30_000_000 for one in longest_us) < 20
    assert max(longest_us) < 45_000_000


def test_some_seeds_bring_back_first_the_broker_that_went_down_first() -> None:
    def is_offline(early: dict[str, Any], *others: dict[str, Any]) -> bool:
        brokers = {one.get("target", {}).get("id") for one in (early, *others)}
        return brokers == {1, 2, 3} and all(
            one["at_point"].get("after", "") == early.get("name") and one["duration_us"] > early["duration_us"]
            for one in others
        )

    schedules = [faults_of(seed, kinds="kill") for seed in range(10)]
    assert any(is_offline(*faults[place : place + 3]) for faults in schedules for place in range(len(faults)))


def test_instances_are_hit_only_if_that_is_allowed() -> None:
    def hit(faults: list[dict[str, Any]]) -> set[str]:
        of_steps = (one for one in faults if one["at_point"]["point"].startswith("application:"))
        return {fault["kind"] for fault in of_steps if fault.get("target") == {"role": "peer"}}

    assert hit(all_faults()) >= {"kill", "shutdown", "pause"}
    assert not hit(all_faults(hits=False))


def test_a_broker_stays_down_only_if_the_others_are_enough_and_stay_in_sync() -> None:
    schedules = [faults for seed in range(100) if (faults := faults_of(seed, hits=False))[0].get("remains")]
    assert len(schedules) > 5
    assert all(one.get("others", "clients") == "clients" for faults in schedules for one in faults[1:])
    assert not {"kill", "pause", "isolate", "shutdown"} & {one["kind"] for faults in schedules for one in faults[1:]}
    assert not any(fault.get("remains") for fault in all_faults(profile=replace(PIPELINE, has_spare_broker=False)))


def test_a_fault_takes_over_the_trigger_of_the_one_that_it_followed() -> None:
    step = {"point": "application:committed", "count": 7, "delay_us": 5}
    kill = {"kind": "kill", "duration_us": 100, "target": {"role": "broker"}}
    follower = {**kill, "at_point": {"point": "fault:ended", "after": "first", "delay_us": 20}}
    faults = [fault_from_data(one, "test") for one in ({**kill, "name": "first", "at_point": step}, follower)]
    assert [one.to_data()["at_point"] for one in subset(faults, [1])] == [{**step, "from_us": 0, "delay_us": 125}]
    assert subset(faults, [0, 1]) == faults


def test_consecutive_seeds_spread_a_scenario_over_the_occurrences() -> None:
    plan, schedule = ApplicationPlan(Deployment(), real_time.perform), Schedule("lost-ack", ["lost-ack"])
    numbers = [Reference(PIPELINE).run_of(plan, schedule, seed, seed).faults[0].number for seed in range(1, 9)]
    assert numbers[0] == 1
    assert len({number // 20 for number in numbers}) == 5


@pytest.mark.parametrize("name", SCENARIOS)
def test_every_scenario_can_wait_for_a_later_occurrence(name: str) -> None:
    first = Occurrence(name, 9).faults(RunLayout([1, 2, 3], [1001, 1002]))[0]
    trigger = first.at_point or first.until
    assert (trigger.count, trigger.point in {*PIPELINE.points, "application:sending:Produce"}) == (9, True)


def test_an_outage_outlasts_the_longest_timeout() -> None:
    faults = Occurrence("outage", 1, 7_000_000).faults(RunLayout([1, 2], [1001]))
    assert [(fault.target["id"], fault.duration_us) for fault in faults] == [(1, 12_000_000), (2, 12_000_000)]


@pytest.mark.parametrize("text", ["orders", "orders:", "orders:0/s", "orders:-1/s", "a b:5/s", "orders:1e9/s", ":5"])
def test_a_wrong_feed_is_refused(text: str) -> None:
    with pytest.raises(InputError, match="write TOPIC:N/s"):
        read_feed(text)
