"""Real servers stay up, return after the faults, and do not stall unnoticed."""

import pytest
from written.checked_history import result_of
from written.written_history import WrittenHistory

from fencepost.checkers.kafka.black_box.exits import Exits
from fencepost.checkers.kafka.black_box.faults import ServerFaults
from fencepost.checkers.kafka.black_box.returns import Returns
from fencepost.checkers.kafka.specification.failures import Failures
from fencepost.harness.results.terminal.notes import checker_notes
from fencepost.histories.header import Header

S = 1_000_000
KEY = "orders-0"


class Servers(WrittenHistory):
    """Voters 1 to 3 and brokers 11 to 13, which have started."""

    def __init__(self, examined=False, **header):
        super().__init__(target="kafka", observations=["broker-polled", *["server-examined"] * examined], **header)
        for node in (1, 2, 3, 11, 12, 13):
            self.start(node)
        self.reports([11, 12, 13])

    def reports(self, isr, told_by=11, epoch=0):
        value = {"topic_id": "t", "isr": isr, "replicas": [11, 12, 13], "told_by": told_by}
        self.observe("leader-seen", 11, value, KEY, leader_epoch=epoch)

    def hits(self, kind, node, duration_s=2):
        self.fault(kind, {"fault": 0, "nodes": [node], "duration_us": duration_s * S})

    def exits(self, at_s, **fields):
        self.observe("node-stopped", 11, {"how": "shutdown", **fields}, at_us=at_s * S)

    def polls(self, at_s, silent=()):
        for broker in (11, 12, 13):
            self.observe("broker-polled", broker, {}, error="TIMED_OUT" if broker in silent else None, at_us=at_s * S)

    def heals(self, **fields):
        self.fault("heal", {"quiet_us": 20 * S, **fields}, at_us=10 * S)

    def checked_by(self, checker):
        self.fault("quiet-end", {"nodes": {}})
        return result_of(self.header, self.recorder.events, checker)


@pytest.mark.parametrize(
    ("kind", "node", "at_s", "code", "is_explained"),
    [
        ("shutdown", 11, 1, None, True),
        ("shutdown", 12, 1, None, False),
        ("pause", 11, 1, 1, False),
        ("rolling-restart", 11, 1, 0, False),
        ("io-error", 11, 3, 1, True),
        ("io-error", 11, 90, 1, False),
        ("full-disk", 12, 1, 1, False),
        ("wiped-disk", 1, 1, 1, False),
    ],
)
def test_only_a_fault_that_can_stop_this_server_explains_its_exit(kind, node, at_s, code, is_explained):
    history = Servers()
    history.hits(kind, node)
    history.exits(at_s, exit_code=code)
    assert history.checked_by(Exits).counts == ({} if is_explained else {"NoUnexplainedExit": 1})


@pytest.mark.parametrize(
    ("node", "start_s", "has_served", "is_explained"),
    [(11, 1, False, True), (11, 1, True, False), (12, 1, False, False), (11, 3, False, False)],
)
def test_a_failed_log_directory_explains_an_exit_only_during_the_start(node, start_s, has_served, is_explained):
    history = Servers()
    history.fault("log-directory-failure", {"fault": 0, "nodes": [node], "duration_us": 2 * S, "partitions": []})
    history.observe("node-started", 11, at_us=start_s * S)
    if has_served:
        history.reports([11, 12, 13])
    history.exits(4, exit_code=1)
    assert history.checked_by(Exits).counts == ({} if is_explained else {"NoUnexplainedExit": 1})


@pytest.mark.parametrize(
    ("step", "node", "code", "is_explained"),
    [
        ("hybrid", 11, None, True),
        ("hybrid", 12, None, False),
        ("hybrid", 11, 1, False),
        ("remove-quorum", 11, None, False),
    ],
)
def test_a_migration_explains_only_the_shutdown_of_its_step(step, node, code, is_explained):
    history = Servers()
    history.observe("migration-step", None, {"step": step, "node": node})
    history.exits(1, exit_code=code)
    assert history.checked_by(Exits).counts == ({} if is_explained else {"NoUnexplainedExit": 1})


@pytest.mark.parametrize(
    ("state", "is_cut_off", "exit_s", "is_explained"),
    [
        (None, True, 20, True),
        (None, False, 20, False),
        (None, True, 10, False),
        (None, True, 30, False),
        ("ZK_MIGRATION", True, 10, True),
        ("ZK_MIGRATION", False, 10, False),
        ("DUAL_WRITE", True, 10, False),
    ],
)
def test_a_migrating_controller_may_exit_without_zookeeper_in_its_start_or_its_copy(
    state, is_cut_off, exit_s, is_explained
):
    history = Servers(zookeepers=[201])
    history.observe("node-started", 1)
    if state:
        history.observe("migration-state", 1, {"state": state}, leader_epoch=1)
    if is_cut_off:
        history.hits("isolate", 201, 70)
    history.observe("node-stopped", 1, {"how": "shutdown", "exit_code": 1}, at_us=exit_s * S)
    assert history.checked_by(Exits).counts == ({} if is_explained else {"NoUnexplainedExit": 1})


@pytest.mark.parametrize(("node", "at_s", "is_explained"), [(11, 3, True), (11, 1, False), (12, 3, False)])
def test_a_server_may_log_a_fault_while_a_migration_shuts_it_down(node, at_s, is_explained):
    history = Servers()
    history.header.update(Header(virtual_time=True, observations=["server-fault", "metadata-applied", "log-append"]))
    history.observe("migration-step", None, {"step": "kraft", "node": node}, at_us=2 * S)
    history.exits(4)
    history.observe("server-fault", 11, {"at_us": at_s * S, "lines": ["ERROR"]})
    assert history.checked_by(ServerFaults).counts == ({} if is_explained else {"NoServerFault": 1})


@pytest.mark.parametrize(
    ("exception", "owner", "hit", "at_s", "is_explained"),
    [
        ("ControllerMovedException", 2, 11, 3, True),
        ("ControllerMovedException", 1, 201, 3, False),
        ("ZooKeeperClientExpiredException", 1, 201, 3, True),
        ("KeeperException$SessionExpiredException", 1, 1, 3, True),
        ("ZooKeeperClientExpiredException", 1, 201, 70, False),
        ("ZooKeeperClientExpiredException", 2, 11, 3, False),
        ("NullPointerException", 2, 201, 3, False),
    ],
)
def test_a_migration_driver_may_log_that_it_is_fenced_or_has_lost_its_session(
    exception, owner, hit, at_s, is_explained
):
    history = Servers(zookeepers=[201])
    history.header.update(Header(virtual_time=True, observations=["server-fault", "metadata-applied", "log-append"]))
    history.observe("migration-state", owner, {"state": "BECOME_CONTROLLER"})
    history.hits("isolate", hit)
    history.observe("server-fault", 1, {"at_us": at_s * S, "lines": ["Encountered zk migration fault", exception]})
    assert history.checked_by(ServerFaults).counts == ({} if is_explained else {"NoServerFault": 1})


def counts_after_fault(history, at_s, *lines):
    history.header.update(Header(virtual_time=True, observations=["server-fault", "metadata-applied", "log-append"]))
    history.observe("server-fault", 11, {"at_us": at_s * S, "lines": list(lines)})
    return history.checked_by(ServerFaults).counts


@pytest.mark.parametrize(
    ("task", "hit", "at_s", "is_explained"),
    [
        ("isr-change-propagation", 11, 3, True),
        ("isr-change-propagation", 12, 3, False),
        ("isr-change-propagation", 11, 70, False),
        ("isr-expiration", 11, 3, False),
    ],
)
def test_an_expired_session_may_fail_the_notification_of_isr_changes(task, hit, at_s, is_explained):
    history = Servers(zookeepers=[201])
    history.hits("isolate", hit)
    lines = f"Uncaught exception in scheduled task '{task}'", "ZooKeeperClientExpiredException"
    assert counts_after_fault(history, at_s, *lines) == ({} if is_explained else {"NoServerFault": 1})


@pytest.mark.parametrize(("node", "at_s", "is_explained"), [(11, 3, True), (11, 1, False), (12, 3, False)])
def test_a_server_may_log_a_fault_while_an_upgrade_shuts_it_down(node, at_s, is_explained):
    history = Servers()
    history.observe("upgrade-restart", node, {"release": "4.4.0"}, at_us=2 * S)
    history.exits(4)
    assert counts_after_fault(history, at_s, "ERROR") == ({} if is_explained else {"NoServerFault": 1})


@pytest.mark.parametrize(
    "change", [{}, {"node": 12}, {"key": "orders-1"}, {"deleted": False}, {"at_s": 1}, {"at_s": 63}, {"task": "other"}]
)
def test_a_queued_flush_may_find_its_deleted_log_closed(change):
    case = {"node": 11, "key": KEY, "deleted": True, "at_s": 62, "task": "flush-log"} | change
    history, stopped = Servers(), {"topic_id": "t", "deleted": case["deleted"]}
    history.observe("replica-stopped", case["node"], stopped, case["key"], at_us=2 * S, leader_epoch=0)
    lines = f"ERROR Uncaught exception in scheduled task '{case['task']}'", f"The log for {KEY} is already closed"
    assert counts_after_fault(history, case["at_s"], *lines) == ({"NoServerFault": 1} if change else {})


def test_an_exit_is_shown_with_the_end_of_the_log():
    history = Servers()
    history.exits(1, exit_code=-6, log_tail=["one", "two"])
    (violation,) = history.checked_by(Exits).violations
    assert "on signal 6" in violation.message
    assert violation.message.endswith("ends with: one | two.")


@pytest.mark.parametrize(
    ("zookeepers", "start_s", "exit_s", "is_cut_off", "is_explained"),
    [
        ([1, 2, 3], 2, 5, False, True),
        ([1, 2, 3], 50, 55, False, False),
        ([1, 2, 3], 50, 55, True, True),
        ([], 2, 5, True, False),
        ([], 2, 65, True, True),
        ([], 2, 65, False, False),
    ],
)
def test_a_start_may_fail_while_the_broker_cannot_register(zookeepers, start_s, exit_s, is_cut_off, is_explained):
    history = Servers(zookeepers=zookeepers)
    history.observe("node-stopped", 11, {"how": "kill"})
    history.observe("node-started", 11, at_us=start_s * S)
    if is_cut_off:
        history.hits("isolate", 11, 70)
    history.exits(exit_s, exit_code=1)
    result = history.checked_by(Exits)
    assert (bool(result.notes), not result.violations) == (is_explained, is_explained)


@pytest.mark.parametrize(("start_s", "is_explained"), [(5, True), (40, False)])
def test_a_broker_that_has_halted_may_hold_its_id_until_its_session_expires(start_s, is_explained):
    history = Servers(zookeepers=[1, 2, 3])
    history.hits("full-disk", 11)
    history.exits(1, exit_code=1)
    history.observe("node-started", 11, at_us=start_s * S)
    history.exits(start_s + 1, exit_code=1)
    assert (not history.checked_by(Exits).violations) == is_explained


@pytest.mark.parametrize(("kind", "start_s", "unexplained"), [("io-error", 5, 0), ("io-error", 40, 1), ("pause", 5, 1)])
def test_a_broker_may_halt_and_hold_its_id_before_it_has_answered_a_poll(kind, start_s, unexplained):
    history = Servers(zookeepers=[1, 2, 3])
    history.observe("node-started", 11)
    history.hits(kind, 11)
    history.exits(1, exit_code=1)
    history.observe("node-started", 11, at_us=start_s * S)
    history.exits(start_s + 1, exit_code=1)
    assert len(history.checked_by(Exits).violations) == unexplained


@pytest.mark.parametrize(
    ("silent", "isr", "rule"),
    [([13], [11, 12, 13], "ServerEventuallyReturns"), ([], [11, 12], "IsrEventuallyConverges")],
)
@pytest.mark.parametrize(
    ("end_s", "outside", "verdict"), [(31, [], "invalid"), (20, [], "unknown"), (31, [13], "valid")]
)
def test_every_broker_answers_and_rejoins(silent, isr, rule, end_s, outside, verdict):
    history = Servers()
    history.heals(outside=outside)
    history.polls(11)
    history.reports(isr)
    history.polls(end_s, silent)
    result = history.checked_by(Returns)
    assert result.verdict == verdict
    assert {(one.rule, one.node) for one in result.violations} <= {(rule, 13)}


def test_a_replica_that_left_during_a_fault_breaks_the_rule_only_at_the_end():
    history = Servers()
    history.reports([11, 12])
    history.heals()
    history.polls(31)
    (violation,) = history.checked_by(Returns).violations
    assert (violation.rule, violation.key, violation.time_us >= 31 * S) == ("IsrEventuallyConverges", KEY, True)


@pytest.mark.parametrize(
    ("shown", "verdict"),
    [
        ({}, "valid"),
        (None, "unknown"),
        ({"unanswered": ["DescribeQuorum"]}, "invalid"),
        *(({"stuck_in": how}, "invalid") for how in ("loop", "event", "lock")),
        ({"stuck_in": "result"}, "unknown"),
    ],
)
@pytest.mark.parametrize(("end_s", "outside"), [(31, []), (20, []), (31, [3])])
def test_a_standby_controller_must_still_do_its_work(shown, verdict, end_s, outside):
    history = Servers(examined=True)
    history.heals(outside=outside)
    history.polls(end_s)
    for node in (1, 2, 11, 12, 13):
        history.observe("server-examined", node, {"unanswered": []})
    if shown is not None and not outside:
        thread = {"thread": "main", "since_us": S, "place": "Server.work:7"} if "stuck_in" in shown else {}
        history.observe("server-examined", 3, {"unanswered": [], **shown, **thread})
    result = history.checked_by(Returns)
    assert result.verdict == ("valid" if outside else "unknown" if (verdict, end_s) == ("invalid", 20) else verdict)
    for violation in result.violations:
        assert (violation.node, "at Server.work:7" in violation.message) == (3, "stuck_in" in shown)


def test_one_missed_poll_and_a_stale_report_are_no_absence():
    history = Servers()
    history.heals()
    history.reports([11], told_by=12)
    history.polls(30)
    history.polls(31, silent=[13])
    assert history.checked_by(Returns).verdict == "valid"


@pytest.mark.parametrize(("reported", "verdict"), [("old", "valid"), ("new", "invalid")])
def test_a_topic_that_is_first_reported_after_its_deletion_needs_no_isr(reported, verdict):
    history = Servers()
    for f, topic_id in (("create-topic", "old"), ("delete-topic", None), ("create-topic", "new")):
        history.client("invoke", f, "brief", {})
        history.client("ok", f, "brief", {"topic_id": topic_id})
    value = {"topic_id": reported, "isr": [11], "replicas": [11, 12], "told_by": 11}
    history.observe("leader-seen", 11, value, "brief-0", leader_epoch=0)
    history.heals()
    history.polls(31)
    assert history.checked_by(Returns).verdict == verdict


def test_brokers_that_nobody_polled_are_not_blamed():
    history = Servers()
    history.heals()
    history.now_us = 40 * S
    assert history.checked_by(Returns).verdict == "unknown"


@pytest.mark.parametrize(("length_s", "has_fault", "stalls"), [(14, False, 3), (6, False, 1), (14, True, 0)])
def test_a_stall_without_a_fault_is_noted(length_s, has_fault, stalls):
    history, write = Servers(clients=[1001]), {"records": ["a"], "acks": -1}

    def ask(f, key, value, answer, type_="ok", error=None):
        history.client("invoke", f, key, value)
        history.client(type_, f, key, {**value, **answer}, error=error)

    ask("create-topic", "orders", {}, {})
    ask("produce", KEY, {**write, "records": ["b", "c"]}, {"base_offset": 0})
    ask("poll", None, {"group": "g"}, {"records": {KEY: [[0, "b"]]}})
    if has_fault:
        history.hits("pause", 13)
    for at_s in (40, 40 + length_s // 2, 40 + length_s):
        history.polls(at_s, silent=[13])
        ask("poll", None, {"group": "g"}, {"records": {}})
        ask("produce", KEY, write, {}, "info", "TIMED_OUT")
    ask("final-read", KEY, {}, {"records": [[0, "b"], [1, "c"]]})
    result = history.checked_by(Failures)
    assert (len(checker_notes("valid", [(result.checker, result.notes)])), result.violations) == (stalls, [])


@pytest.mark.parametrize(("node", "code", "is_explained"), [(11, None, True), (12, None, False), (11, 1, False)])
def test_an_upgrade_explains_only_the_shutdown_that_it_asked_for(node, code, is_explained):
    history = Servers()
    history.observe("upgrade-restart", node, {"release": "4.4.0"})
    history.exits(1, exit_code=code)
    assert history.checked_by(Exits).counts == ({} if is_explained else {"NoUnexplainedExit": 1})
