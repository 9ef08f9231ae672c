"""Fencepost's own probes are no causes, and the commonest errors about a violation's object are quoted."""

import pytest
from reports.reported import reported

from fencepost.harness.results.analysis.causes import Causes
from fencepost.harness.results.analysis.causes.quotes import frequent_lines
from fencepost.harness.results.violations.explanation import LogLine
from fencepost.histories.header import OBSERVER_HOST, Header
from fencepost.histories.recorder import Recorder

HEADER = Header(mode="kraft", target="kafka", virtual_time=True, brokers=[1, 2], controllers=[101])
VIOLATION = reported({"rule": "IsrEventuallyConverges", "key": "orders-0", "time_us": 9_000_000})


@pytest.mark.parametrize(("sender", "is_step"), [(2, True), (OBSERVER_HOST, False)])
def test_a_refused_request_is_a_step_unless_fencepost_has_sent_it(sender: int, is_step: bool) -> None:
    recorder, request = Recorder(), {"from": sender, "request": "Fetch"}
    recorder.observe(8_000_000, "request-fenced", 1, "orders-0", request, "FENCED_LEADER_EPOCH", {"leader_epoch": 0})
    assert bool(Causes(HEADER, recorder.events).steps(VIOLATION)) == is_step


def test_errors_about_the_object_come_before_warnings_and_the_commonest_first() -> None:
    def logged(times: int, text: str, from_us: int = 1_000_000) -> list[LogLine]:
        return [LogLine(from_us + 1_000 * number, 1, text.format(number)) for number in range(times)]

    lines = [
        *logged(2, "ERROR Rare failure {} of orders-0"),
        *logged(5, "ERROR Key {} is invalid\njava.lang.Error: for orders-0\n\tat kafka.Apis"),
        *(LogLine(500_000, node, "WARN Retrying 7 for the topic orders") for node in (2, 3)),
        *logged(9, "WARN Retrying {} for the topic orders"),
        *logged(50, "ERROR Failure {} of orders-old-0 and payments-0"),
        *logged(50, "INFO Routine {} of orders-0"),
        *logged(50, "ERROR Afterwards {} in orders-0", from_us=10_000_000),
    ]
    recorder = Recorder()
    recorder.observe(0, "leader-seen", 1, "orders-0", {"isr": [1], "replicas": [1]}, None, {"leader_epoch": 0})
    causes = Causes(HEADER, recorder.events)
    found = frequent_lines(lines, causes.scope(VIOLATION), causes.history_index.names)
    assert [(line.times, line.text) for line in found] == [
        (5, "ERROR Key 0 is invalid java.lang.Error: for orders-0"),
        (2, "ERROR Rare failure 0 of orders-0"),
        (9, "WARN Retrying 0 for the topic orders"),
    ]


@pytest.mark.parametrize(("rule", "is_quoted"), [("ShareRecordDelivered", True), ("NoAckedRecordLost", False)])
def test_errors_about_a_share_group_concern_only_its_own_rules(rule: str, is_quoted: bool) -> None:
    recorder = Recorder()
    recorder.client(1_000, "invoke", "share-poll", 1, "shop:workers", {"topics": ["orders"]})
    causes = Causes(HEADER, recorder.events)
    scope = causes.scope(reported({"rule": rule, "key": "orders-0", "time_us": 9_000_000}))
    lines = [LogLine(2_000, 1, "ERROR Invalid key format: shop:workers:id:0")]
    assert bool(frequent_lines(lines, scope, causes.history_index.names)) == is_quoted
