"""Which calls to a dependency are refused or rejected, and for how long."""

import pytest
from written.application_history import HOST, Run

from fencepost.checkers.kafka.application.blockade import Blockade
from fencepost.harness.tools.applications.dependencies.rejections import Dialogue, dialogue_for
from fencepost.histories.vocabulary import DependencyCall


def packet(body: bytes, sequence: int = 0) -> bytes:
    return len(body).to_bytes(3, "little") + bytes([sequence]) + body


OK, ERROR = packet(bytes(7), 1), packet(b"\xff\x77\x05#XAE07", 1)
EXECUTE = packet(b"\x17\1\0\0\0")


def mysql_with_prepared_write() -> Dialogue:
    dialogue = dialogue_for(greeting := packet(b"\x0a8.4\0" + bytes(30)), is_of_server=True)
    dialogue.answer(greeting)
    dialogue.follow(packet(bytes(32), 1))
    dialogue.follow(packet(b"\x16INSERT INTO t VALUES (?)"))
    dialogue.answer(packet(b"\0\1\0\0\0", 1))
    return dialogue


@pytest.mark.parametrize(
    ("statement", "is_hit"),
    [
        ("SELECT ship_order($1, 'from here')", True),
        ("select * from shop.ship_order(1)", True),
        ("SELECT pg_advisory_xact_lock(1)", True),
        ("SELECT n FROM t FOR NO KEY UPDATE", True),
        ("SELECT n FROM t FOR\n SHARE", True),
        ("SELECT count(*) FROM t", False),
        ("SELECT n FROM t WHERE n IN (1)", False),
        ("select pg_catalog.version()", False),
        ("SELECT 1", False),
    ],
)
def test_postgresql_gets_a_deadlock_only_at_a_statement_that_may_lock(statement: str, is_hit: bool) -> None:
    dialogue = dialogue_for(start := b"\0\0\0\x08\0\3\0\0", is_of_server=False)
    dialogue.follow(start)
    assert bool(dialogue.follow(b"Q" + (len(statement) + 5).to_bytes(4) + statement.encode() + b"\0")) == is_hit


def test_mysql_reports_a_deadlock_only_if_its_rollback_has_succeeded() -> None:
    dialogue = mysql_with_prepared_write()
    dialogue.refusal(EXECUTE)
    assert b"Deadlock" in dialogue.answer(OK + OK + ERROR + OK)
    dialogue.refusal(EXECUTE)
    with pytest.raises(ConnectionResetError):
        dialogue.answer(ERROR + ERROR + OK + ERROR)


def test_mysql_gets_no_deadlock_in_an_xa_transaction() -> None:
    dialogue = mysql_with_prepared_write()
    dialogue.follow(packet(b"\x03XA START 'a'"))
    assert not dialogue.follow(EXECUTE)
    dialogue.follow(packet(b"\x03XA COMMIT 'a'"))
    assert dialogue.follow(EXECUTE)


@pytest.mark.parametrize(
    ("committed", "exits", "has_given_up"),
    [(2, [], False), (3, [], True), (0, [(0, 9)], True), (0, [(0, 1), (1, 9)], False)],
)
def test_a_dependency_refuses_until_an_exit_or_a_commit_of_later_input(
    committed: int, exits: list[tuple[int, int]], has_given_up: bool
) -> None:
    run, blockade = Run().produce("ab", to="in-0"), Blockade([0])
    run.recorder.observe(
        run.now_us, DependencyCall.F, HOST, "db", {"instance": 0, "connection": 1, "cut": True}, None, None
    )
    for event in run.produce("c", to="in-0").commit(committed).recorder.events:
        blockade.feed(event)
    assert blockade.has_given_up(exits) == has_given_up


@pytest.mark.parametrize(("committed", "has_given_up"), [(1, False), (3, True)])
def test_another_group_of_the_service_does_not_end_a_refusal(committed: int, has_given_up: bool) -> None:
    run, blockade = Run().produce("ab", to="in-0").commit(1), Blockade([0])
    call = {"instance": 0, "connection": 1, "cut": True}
    run.recorder.observe(run.now_us, DependencyCall.F, HOST, "db", call, None, None)
    run.produce("c", to="in-0").ask("app-commit", "metrics", offsets={"in-0": 3}, producer=None)
    for event in run.commit(committed).recorder.events:
        blockade.feed(event)
    assert blockade.has_given_up([]) == has_given_up


@pytest.mark.parametrize(("waited_s", "has_given_up"), [(34, False), (36, True)])
def test_another_partition_ends_a_refusal_only_if_it_was_held_up_too(waited_s: int, has_given_up: bool) -> None:
    run, blockade = Run().produce("ab", to="in-0").produce("cd", to="in-1"), Blockade([0])
    run.ask("app-commit", "shop", offsets={"in-0": 0, "in-1": 0}, producer=None)
    call = {"instance": 0, "connection": 1, "cut": True}
    run.recorder.observe(run.now_us, DependencyCall.F, HOST, "db", call, None, None)
    run.produce("e", to="in-1").now_us += waited_s * 1_000_000
    run.ask("app-commit", "shop", offsets={"in-1": 3}, producer=None)
    for event in run.recorder.events:
        blockade.feed(event)
    assert blockade.has_given_up([]) == has_given_up
