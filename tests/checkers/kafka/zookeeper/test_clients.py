"""The rules about the clients of an ensemble, each with a violating history and a valid one."""

import pytest

from fencepost.checkers.core.rule import ENSEMBLE
from fencepost.checkers.core.verdict import INVALID, UNKNOWN
from fencepost.checkers.suite.checker_set import run_checkers
from fencepost.checkers.suite.settlement import conclude
from fencepost.histories.event import FAIL, INFO, INVOKE, OK
from fencepost.histories.recorder import Recorder

HEADER = {"mode": ENSEMBLE, "clients": [1001, 1002]}


class ClientHistory:
    """The operations of two clients. By default process 0 has session 10, and process 1 has session 11."""

    def __init__(self) -> None:
        self.recorder = Recorder()

    def invoke(self, process: int, f: str, key: str | None = "/a", value: int | None = None, **epochs: int) -> None:
        self._note(INVOKE, process, f, key, value, None, epochs)

    def answer(self, process: int, f: str, key: str | None = "/a", value: int | None = None, **epochs: int) -> None:
        self._note(OK, process, f, key, value, None, {"session": 10 + process, **epochs})

    def ok(self, process: int, f: str, key: str | None = "/a", value: int | None = None, **epochs: int) -> None:
        self.invoke(
            process, f, key, value, **{name: epochs.pop(name) for name in ("expected_version",) if name in epochs}
        )
        self.answer(process, f, key, value, **epochs)

    def refuse(self, process: int, f: str, error: str, key: str = "/a", **epochs: int) -> None:
        self.invoke(process, f, key)
        self._note(FAIL, process, f, key, None, error, {"session": 10 + process, **epochs})

    def _note(
        self,
        type_: str,
        process: int,
        f: str,
        key: str | None,
        value: int | None,
        error: str | None,
        epochs: dict[str, int],
    ) -> None:
        self.recorder.client(10 * len(self.recorder.events), type_, f, process, key, value, error, epochs)

    def rules(self) -> list[str]:
        results = run_checkers(HEADER, self.recorder.events)
        assert all((result.verdict == INVALID) == bool(result.counts) for result in results)
        return [rule for result in results for rule in result.counts]


@pytest.mark.parametrize(("version", "rules"), [(2, []), (1, ["OneValue", "LinearizableWrites"])])
def test_every_update_makes_a_version_of_its_own(version, rules):
    history = ClientHistory()
    history.ok(0, "write", value=1, version=1, zxid=1)
    history.ok(1, "write", value=2, version=version, zxid=2)
    assert sorted(history.rules()) == sorted(rules)


def test_an_indeterminate_update_may_explain_a_version_that_no_other_update_created():
    history = ClientHistory()
    history.invoke(0, "write", value=1)
    history._note(INFO, 0, "write", "/a", None, "ConnectionLoss", {})
    history.ok(1, "write", value=2, version=2, zxid=2)
    assert history.rules() == []


@pytest.mark.parametrize(("later_call", "rules"), [(True, ["ZxidOrder"]), (False, [])])
def test_a_later_update_has_a_higher_zxid_across_znodes(later_call, rules):
    history = ClientHistory()
    if not later_call:
        history.invoke(1, "write", "/b", 2)
    history.ok(0, "write", "/a", 1, version=1, zxid=9)
    if later_call:
        history.invoke(1, "write", "/b", 2)
    history.answer(1, "write", "/b", 2, version=1, zxid=8)
    assert history.rules() == rules


@pytest.mark.parametrize(("session", "rules"), [(11, ["SessionOrder"]), (12, [])])
def test_a_session_never_sees_the_ensemble_go_back(session, rules):
    """This holds across znodes. A new session may begin at a server that is behind."""
    history = ClientHistory()
    history.ok(0, "write", "/a", 1, version=1, zxid=1)
    history.ok(0, "write", "/a", 2, version=2, zxid=2)
    history.ok(0, "write", "/b", 3, version=1, zxid=3)
    history.ok(1, "read", "/b", 3, version=1, zxid=3)
    history.ok(1, "read", "/a", 1, version=1, zxid=1, session=session)
    assert history.rules() == rules


def test_a_plain_read_may_be_old():
    history = ClientHistory()
    history.ok(0, "write", value=1, version=1, zxid=1)
    history.ok(0, "write", value=2, version=2, zxid=2)
    history.ok(1, "read", value=1, version=1, zxid=1)
    assert history.rules() == []


def test_a_lost_update_is_found_by_a_session_that_reads_after_its_own_write():
    history = ClientHistory()
    history.ok(0, "write", "/a", 1, version=1, zxid=1)
    history.ok(1, "write", "/b", 2, version=1, zxid=2)
    history.ok(1, "read", "/a", 0, version=0, zxid=0)
    assert history.rules() == ["SessionOrder"]


@pytest.mark.parametrize(
    ("found", "own_write", "rules"), [(2, True, []), (1, True, ["NoAckedUpdateLost", "SessionOrder"]), (1, False, [])]
)
def test_acknowledged_updates_survive_the_faults(found, own_write, rules):
    """A session that has not written since the faults may read stale data."""
    history = ClientHistory()
    history.ok(0, "write", value=1, version=1, zxid=1)
    history.ok(0, "write", value=2, version=2, zxid=2)
    history.recorder.fault(1_000, "heal", None, {})
    if own_write:
        history.ok(1, "write", "/b", 3, version=1, zxid=3)
    history.ok(1, "read", value=found, version=found, zxid=found)
    assert history.rules() == rules


@pytest.mark.parametrize(("taken", "rules"), [(5, []), (3, ["LockExclusion"])])
def test_no_session_takes_a_lock_that_another_still_holds(taken, rules):
    history = ClientHistory()
    history.ok(0, "acquire", version=0, zxid=2)
    history.ok(0, "renew", version=1, zxid=4)
    history.invoke(0, "release")
    history.answer(0, "release")
    history.invoke(1, "acquire")
    history.answer(1, "acquire", version=0, zxid=taken)
    assert [rule for rule in history.rules() if rule != "ZxidOrder"] == rules


@pytest.mark.parametrize(("released", "rules"), [(False, ["EphemeralLasts"]), (True, [])])
def test_a_lock_lasts_as_long_as_its_session(released, rules):
    history = ClientHistory()
    history.ok(0, "acquire", version=0, zxid=2)
    if released:
        history.ok(0, "release")
    history.refuse(0, "renew", "NoNode")
    assert history.rules() == rules


@pytest.mark.parametrize(("goes", "rules"), [(False, ["EphemeralEnds"]), (True, [])])
def test_the_znodes_of_an_expired_session_are_gone_at_the_end(goes, rules):
    """They may stay for a while, because the leader that expired the session may have failed."""
    history = ClientHistory()
    history.ok(0, "close", None)
    history.ok(1, "owner", version=0, zxid=1, owner=10)
    if goes:
        history.ok(1, "owner")
    assert history.rules() == rules


@pytest.mark.parametrize(("served", "rules"), [((0, 1), []), ((0,), ["ServesAfterHeal"])])
def test_every_client_is_served_after_the_faults(served, rules):
    history = ClientHistory()
    for process in (0, 1):
        history.ok(process, "write", f"/{process}", 1, version=1, zxid=1 + process)
    history.recorder.fault(1_000, "heal", None, {})
    for process in served:
        history.ok(process, "write", f"/{process}", 2, version=2, zxid=3 + process)
    history.recorder.fault(2_000, "quiet-end", None, {})
    assert history.rules() == rules


def test_a_server_that_does_not_come_back_is_named():
    history = ClientHistory()
    history.ok(0, "write", "/0", 1, version=1, zxid=1)
    for time_us, f in ((100, "node-stopped"), (200, "node-started"), (1_500, "node-stopped")):
        history.recorder.observe(time_us, f, 203, None, {}, None, None)
        if f == "node-started":
            history.recorder.fault(1_000, "heal", None, {})
    history.recorder.fault(2_000, "quiet-end", None, {})
    messages = [
        violation.message for result in run_checkers(HEADER, history.recorder.events) for violation in result.violations
    ]
    assert messages
    assert all(message.endswith("ZooKeeper server 203 exited by itself at 0.002 s.") for message in messages)


def test_a_run_in_which_nothing_was_answered_proves_nothing():
    history = ClientHistory()
    history.refuse(0, "connect", "no server")
    assert conclude(HEADER, [], run_checkers(HEADER, history.recorder.events)).verdict == UNKNOWN
