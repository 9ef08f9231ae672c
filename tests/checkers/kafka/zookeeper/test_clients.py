"""Rules about what an ensemble promises its clients: each fires on a guilty history, and on no innocent one."""

import pytest

from fencepost.checkers.core.findings import INVALID, UNKNOWN
from fencepost.checkers.core.rule import ENSEMBLE
from fencepost.checkers.suite.checker_set import run_checkers
from fencepost.checkers.suite.conclusion import conclude
from fencepost.histories.event import FAIL, INFO, INVOKE, OK
from fencepost.histories.recorder import Recorder

HEADER = {"mode": ENSEMBLE, "clients": [1001, 1002]}


class Told:
    """A history of what two clients were told; process 0 has session 10, process 1 has 11, unless it is said."""

    def __init__(self) -> None:
        self.recorder = Recorder()

    def invoke(self, process: int, f: str, key: str | None = "/a", value: int | None = None, **epochs: int) -> None:
        self._note(INVOKE, process, f, key, value, None, epochs)

    def answer(self, process: int, f: str, key: str | None = "/a", value: int | None = None, **epochs: int) -> None:
        self._note(OK, process, f, key, value, None, {"session": 10 + process, **epochs})

    def ok(self, process: int, f: str, key: str | None = "/a", value: int | None = None, **epochs: int) -> None:
        self.invoke(process, f, key, value, **{
            name: epochs.pop(name) for name in ("expected_version",) if name in epochs})
        self.answer(process, f, key, value, **epochs)

    def refuse(self, process: int, f: str, error: str, key: str = "/a", **epochs: int) -> None:
        self.invoke(process, f, key)
        self._note(FAIL, process, f, key, None, error, {"session": 10 + process, **epochs})

    def _note(self, type_: str, process: int, f: str, key: str | None, value: int | None, error: str | None,
              epochs: dict[str, int]) -> None:
        self.recorder.client(10 * len(self.recorder.events), type_, f, process, key, value, error, epochs)

    def rules(self) -> list[str]:
        results = run_checkers(HEADER, self.recorder.events)
        assert all((result.verdict == INVALID) == bool(result.counts) for result in results)
        return [rule for result in results for rule in result.counts]


@pytest.mark.parametrize(("version", "rules"), [(2, []), (1, ["OneValue", "LinearizableWrites"])])
def test_every_update_makes_a_version_of_its_own(version, rules):
    told = Told()
    told.ok(0, "write", value=1, version=1, zxid=1)
    told.ok(1, "write", value=2, version=version, zxid=2)
    assert sorted(told.rules()) == sorted(rules)


def test_an_update_in_doubt_may_have_made_a_version_that_nobody_else_has():
    told = Told()
    told.invoke(0, "write", value=1)
    told._note(INFO, 0, "write", "/a", None, "ConnectionLoss", {})
    told.ok(1, "write", value=2, version=2, zxid=2)
    assert told.rules() == []


@pytest.mark.parametrize(("later_call", "rules"), [(True, ["ZxidOrder"]), (False, [])])
def test_the_later_update_has_the_higher_zxid_whatever_it_is_of(later_call, rules):
    told = Told()
    if not later_call:
        told.invoke(1, "write", "/b", 2)
    told.ok(0, "write", "/a", 1, version=1, zxid=9)
    if later_call:
        told.invoke(1, "write", "/b", 2)
    told.answer(1, "write", "/b", 2, version=1, zxid=8)
    assert told.rules() == rules


@pytest.mark.parametrize(("session", "rules"), [(11, ["SessionOrder"]), (12, [])])
def test_a_session_never_sees_the_ensemble_go_back(session, rules):
    """Neither of one znode nor of another; the next session may begin at an older server."""
    told = Told()
    told.ok(0, "write", "/a", 1, version=1, zxid=1)
    told.ok(0, "write", "/a", 2, version=2, zxid=2)
    told.ok(0, "write", "/b", 3, version=1, zxid=3)
    told.ok(1, "read", "/b", 3, version=1, zxid=3)
    told.ok(1, "read", "/a", 1, version=1, zxid=1, session=session)
    assert told.rules() == rules


def test_a_plain_read_may_be_old():
    told = Told()
    told.ok(0, "write", value=1, version=1, zxid=1)
    told.ok(0, "write", value=2, version=2, zxid=2)
    told.ok(1, "read", value=1, version=1, zxid=1)
    assert told.rules() == []


def test_a_lost_update_is_found_by_who_reads_after_a_write_of_their_own():
    told = Told()
    told.ok(0, "write", "/a", 1, version=1, zxid=1)
    told.ok(1, "write", "/b", 2, version=1, zxid=2)
    told.ok(1, "read", "/a", 0, version=0, zxid=0)
    assert told.rules() == ["SessionOrder"]


@pytest.mark.parametrize(("found", "own_write", "rules"), [
    (2, True, []), (1, True, ["NoAckedUpdateLost", "SessionOrder"]), (1, False, [])])
def test_what_was_acknowledged_is_there_after_the_faults(found, own_write, rules):
    """Who has not written since may read what is old."""
    told = Told()
    told.ok(0, "write", value=1, version=1, zxid=1)
    told.ok(0, "write", value=2, version=2, zxid=2)
    told.recorder.fault(1_000, "heal", None, {})
    if own_write:
        told.ok(1, "write", "/b", 3, version=1, zxid=3)
    told.ok(1, "read", value=found, version=found, zxid=found)
    assert told.rules() == rules


@pytest.mark.parametrize(("taken", "rules"), [(5, []), (3, ["LockExclusion"])])
def test_nobody_takes_a_lock_that_another_session_still_shows_to_hold(taken, rules):
    told = Told()
    told.ok(0, "acquire", version=0, zxid=2)
    told.ok(0, "renew", version=1, zxid=4)
    told.invoke(0, "release")
    told.answer(0, "release")
    told.invoke(1, "acquire")
    told.answer(1, "acquire", version=0, zxid=taken)
    assert [rule for rule in told.rules() if rule != "ZxidOrder"] == rules


@pytest.mark.parametrize(("released", "rules"), [(False, ["EphemeralLasts"]), (True, [])])
def test_a_lock_lasts_as_long_as_its_session(released, rules):
    told = Told()
    told.ok(0, "acquire", version=0, zxid=2)
    if released:
        told.ok(0, "release")
    told.refuse(0, "renew", "NoNode")
    assert told.rules() == rules


@pytest.mark.parametrize(("goes", "rules"), [(False, ["EphemeralEnds"]), (True, [])])
def test_what_an_expired_session_owned_is_gone_in_the_end(goes, rules):
    """Not at once: the leader that ended the session may have failed before the others knew."""
    told = Told()
    told.ok(0, "close", None)
    told.ok(1, "owner", version=0, zxid=1, owner=10)
    if goes:
        told.ok(1, "owner")
    assert told.rules() == rules


@pytest.mark.parametrize(("served", "rules"), [((0, 1), []), ((0,), ["ServesAfterHeal"])])
def test_everybody_is_served_after_the_faults(served, rules):
    told = Told()
    for process in (0, 1):
        told.ok(process, "write", f"/{process}", 1, version=1, zxid=1 + process)
    told.recorder.fault(1_000, "heal", None, {})
    for process in served:
        told.ok(process, "write", f"/{process}", 2, version=2, zxid=3 + process)
    told.recorder.fault(2_000, "quiet-end", None, {})
    assert told.rules() == rules


def test_a_server_that_does_not_come_back_is_named():
    told = Told()
    told.ok(0, "write", "/0", 1, version=1, zxid=1)
    for time_us, f in ((100, "node-stopped"), (200, "node-started"), (1_500, "node-stopped")):
        told.recorder.observe(time_us, f, 203, None, {}, None, None)
        if f == "node-started":
            told.recorder.fault(1_000, "heal", None, {})
    told.recorder.fault(2_000, "quiet-end", None, {})
    messages = [violation.message for result in run_checkers(HEADER, told.recorder.events)
                for violation in result.violations]
    assert messages
    assert all(message.endswith("ZooKeeper server 203 exited by itself at 0.002 s.") for message in messages)


def test_a_run_in_which_nothing_was_answered_proves_nothing():
    told = Told()
    told.refuse(0, "connect", "no server")
    assert conclude(HEADER, [], run_checkers(HEADER, told.recorder.events)).verdict == UNKNOWN
