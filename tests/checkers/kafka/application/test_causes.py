"""Stalls that a shutdown ends, exits, identities, and the advice that each cause gets."""

import pytest
from written.application_history import HOST, Run, consumer, pipeline

from fencepost.checkers.core.findings import Result
from fencepost.checkers.kafka.application.effects import FoundEffects, PartialRequest

TWO = {"hosts": [HOST, HOST + 1]}


def messages(result: Result) -> str:
    return " ".join([*(violation.message for violation in result.violations), *map(str, result.gaps)])


def join(run: Run, group: str, partition: str = "in-0", instance: int = 0, connection: int = 1) -> Run:
    sender = {"instance": instance, "connection": connection}
    run.ask("app-join", group, topics=["in"], session_timeout_ms=6000, rebalance_timeout_ms=14_000, **sender)
    return run.ask("app-assignment", group, partitions=[partition], **sender)


@pytest.mark.parametrize("committed", [1, 3])
@pytest.mark.parametrize(("idle_s", "verdict"), [(29, "valid"), (31, "invalid")])
def test_work_at_the_stop_ends_no_stall(committed: int, idle_s: int, verdict: str) -> None:
    run = consumer("abc").produce("a").commit(committed).wait(idle_s)
    stopped_us = run.now_us
    result = run.produce("bc").commit(3).check(was_stopped=True, ended_us=stopped_us)
    assert (result.verdict, "only when it was stopped" in messages(result)) == (verdict, verdict == "invalid")


def test_a_run_that_was_ended_for_a_stall_is_not_valid() -> None:
    assert consumer("a").produce("a").commit(1).check(was_stopped=True, was_stalled=True).verdict == "unknown"


@pytest.mark.parametrize(("idle_s", "verdict"), [(9, "unknown"), (11, "invalid")])
def test_an_accepted_request_starts_the_recovery_timeout(idle_s: int, verdict: str) -> None:
    facts = {"pipelines": [["", "out"]], "accepted_ids": ["a"], "accepted_us": {"a": 1}}
    assert Run().wait(idle_s).check(was_stopped=True, **facts).verdict == verdict


@pytest.mark.parametrize(
    ("event", "words"), [("exit", "exited before"), ("rebalance", "before a rebalance"), ("none", "meant to filter")]
)
def test_a_filter_is_named_only_if_nothing_else_explains_a_loss(event: str, words: str) -> None:
    run = consumer("abc").produce("a").commit(2)
    exits = [[0, len(run.recorder.events)]] * (event == "exit")
    if event == "rebalance":
        run.join()
    said = messages(run.produce("c").commit(3).check(exits=exits))
    assert (words in said, "baseline" in said) == (True, event == "none"), said


@pytest.mark.parametrize(("has_exited", "verdict"), [(False, "valid"), (True, "unknown")])
def test_a_loss_by_an_exit_is_no_baseline(has_exited: bool, verdict: str) -> None:
    run = consumer("abc").produce("a").commit(2)
    exits = [[0, len(run.recorder.events)]] * has_exited
    assert run.produce("c").commit(3).check(exits=exits, expect="baseline").verdict == verdict


@pytest.mark.parametrize(
    ("services", "second_id", "verdict"), [("ab", "t", "invalid"), ("aa", "t", "valid"), ("ab", "u", "valid")]
)
def test_two_services_must_not_share_a_transactional_id(services: str, second_id: str, verdict: str) -> None:
    run = pipeline("a").ask("app-init-producer", "t").ask("app-init-producer", second_id, instance=1)
    result = run.produce("a").commit(1).check(services=list(services), **TWO)
    assert (result.verdict, "share the transactional id" in messages(result)) == (verdict, verdict == "invalid")


@pytest.mark.parametrize(("start", "verdict"), [(0, "invalid"), (1, "valid"), (2, "invalid")])
def test_a_new_group_explains_damage_and_alone_is_a_note(start: int, verdict: str) -> None:
    run = join(consumer("abc").produce("a").commit(1).kill(), "h", connection=2).fetch(start, connection=2)
    result = run.produce("abc"[start:]).commit(3, "h").wait(40).check(was_stopped=True)
    assert (result.verdict, "same group.id" in messages(result)) == (verdict, verdict == "invalid")
    assert any("another group" in note for note in result.notes)


@pytest.mark.parametrize(("outputs", "verdict"), [(["out", "mail"], "invalid"), (["out,mail"], "valid")])
def test_members_with_different_outputs_explain_a_loss(outputs: list[str], verdict: str) -> None:
    run = Run().produce("abcdefgh", to="in-0").produce("ijklmnop", to="in-1").end_setup()
    join(join(run, "g"), "g", "in-1", connection=2).fetch().fetch(of="in-1")
    run.produce("abcdefgh").produce("ijklmnop", to="mail-0").commit(8).commit(8, of="in-1")
    result = run.check(pipelines=[["in", topics] for topics in outputs])
    assert (result.verdict, "its own group.id" in messages(result)) == (verdict, verdict == "invalid")
    assert any("different outputs" in note for note in result.notes)


@pytest.mark.parametrize("has_loaded", [False, True])
def test_state_that_was_not_loaded_explains_a_loss(has_loaded: bool) -> None:
    run = Run().produce("p", to="prices-0").produce("ab", to="in-0").end_setup()
    if has_loaded:
        run.fetch(of="prices-0")
    result = run.join().fetch().produce("b").commit(2).check(reading=["in-0", "prices-0"])
    assert ("before it had read prices-0" in messages(result)) != has_loaded


@pytest.mark.parametrize(
    ("doubtful", "held", "verdict", "words"),
    [
        ([], [], "invalid", "not atomic"),
        (["table:a"], [], "unknown", "records attempts"),
        ([], ["b"], "unknown", "still holds"),
    ],
)
def test_a_partial_request(doubtful: list[str], held: list[str], verdict: str, words: str) -> None:
    effects = FoundEffects(
        unsure=["b"], partial=[PartialRequest("b", ["table:a"], ["topic:out"], not doubtful, doubtful)]
    )
    result = Run().produce("a").check(effects=effects.to_data(), held_ids=held, was_stopped=True)
    assert (result.verdict, words in messages(result)) == (verdict, True)


@pytest.mark.parametrize(
    ("usual", "now", "verdict"), [("a", "a", "unknown"), ("a", "", "invalid"), ("", "a", "invalid")]
)
def test_a_dead_letter_is_not_lost_while_a_usual_place_keeps_it(usual: str, now: str, verdict: str) -> None:
    facts = {"dead_letter": ["", "dlq"], "keepers": list(usual), "effects": FoundEffects(keepers=list(now)).to_data()}
    assert consumer("abc").produce("ac").commit(3).check(droppable=["b"], **facts).verdict == verdict


@pytest.mark.parametrize("is_restarted", [False, True])
def test_the_first_poll_of_a_new_process_explains_a_skipped_input(is_restarted: bool) -> None:
    run = Run().produce("ab", to="in-0").end_setup()
    result = (run.kill() if is_restarted else run).join().fetch().produce("b").commit(2).check()
    assert ("also in the first poll" in messages(result)) == is_restarted
