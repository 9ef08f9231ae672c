"""The diagnosis of a skipped input follows from the last step of its story, and is true of the history."""

from random import Random

import pytest
from oracles.diagnosis_truth import CLAUSES, assert_is_true
from written.application_history import Run, consumer

from fencepost.histories.event import FAIL, INFO, OK


def transactional(type_: str, state: str | None) -> Run:
    """Return a run that has sent the output of its first input in a transaction."""
    return consumer("ab").produce("a", type_, state, transactional=True)


def second(run: Run) -> Run:
    return run.produce("b", transactional=True).commit(2, transactional=True).end(True)


@pytest.mark.parametrize(
    ("run", "ending"),
    [
        (
            second(transactional(FAIL, None)),
            "its transaction committed without it. Check each delivery before you commit the transaction.",
        ),
        (second(transactional(OK, "aborted").end(False)), "Seek to the committed offsets after an abort."),
        (second(transactional(OK, "aborted").commit(1).end(False)), "the transaction that has their output."),
        (
            second(
                consumer("ab")
                .commit(1, transactional=True)
                .end(True)
                .produce("a", OK, "aborted", transactional=True)
                .end(False)
            ),
            "Commit the offsets only in the transaction that has their output.",
        ),
        (second(transactional(OK, "aborted").end(False).fetch()), "it fetched the record again, and sent no output."),
        (
            second(transactional(OK, "aborted").end(False).kill().join().fetch(1)),
            "went on at offset 1 of in-0. It needs auto.offset.reset=earliest, and no seek to the end.",
        ),
        (
            consumer("ab").ask("app-commit", "g", FAIL, offsets={"in-0": 1}).kill().fetch().produce("b").commit(2),
            "also in the first poll.",
        ),
    ],
)
def test_the_last_step_decides(run: Run, ending: str) -> None:
    [violation] = run.check().violations
    assert violation.message.endswith(ending)
    assert_is_true(violation.message, run.recorder.events)


def test_a_false_or_unknown_clause_fails_the_check() -> None:
    run = second(transactional(FAIL, None))
    lead = run.check().violations[0].message.partition("is at fault: ")[0] + "is at fault: "
    for clause in ("the transaction of its output was aborted", "it commits no offsets"):
        with pytest.raises(AssertionError):
            assert_is_true(lead + clause, run.recorder.events)


def careless(random: Random) -> Run:
    """Return the run of a program that takes random steps with its first input, and then processes the second."""
    run, in_transactions = Run().produce("ab", to="in-0").end_setup().join(), random.random() < 0.5
    if random.random() < 0.3:
        run.commit(0)
    run.fetch(int(random.random() < 0.1))

    def write() -> None:
        type_ = random.choice([OK, FAIL, INFO] if in_transactions else [FAIL, INFO])
        run.produce("a", type_, "aborted" if type_ == OK else None, transactional=in_transactions)
        if in_transactions and (type_ == OK or random.random() < 0.5):
            run.end(False)

    steps = [
        write,
        write,
        run.join,
        run.fetch,
        lambda: run.commit(1),
        lambda: run.ask("app-commit", "g", FAIL, offsets={"in-0": 1}),
        lambda: run.kill().join().fetch(random.randrange(2)),
    ]
    for step in random.choices(steps, k=random.randrange(4)):
        step()
    return second(run) if in_transactions else run.produce("b").commit(2)


def test_each_clause_of_a_diagnosis_is_true_of_a_random_program() -> None:
    used: set[str] = set()
    for seed in range(300):
        run = careless(Random(seed))
        [skipped] = [violation for violation in run.check().violations if violation.rule == "NoSkippedInput"]
        used |= assert_is_true(skipped.message, run.recorder.events)
    assert len(used) >= len(CLAUSES) - 4, CLAUSES.keys() - used


def message(run: Run, rule: str = "NoSkippedInput", **facts: object) -> str:
    return next(one.message for one in run.check(is_strict=True, **facts).violations if one.rule == rule)


def test_a_lost_acknowledged_output_is_the_cause_whatever_failed_later() -> None:
    run = consumer("ab").produce("a", OK, None, acks=1).produce("a", FAIL, None).produce("b").commit(2)
    assert message(run).endswith("its output was written with acks=1, and then lost. Set acks=all.")


@pytest.mark.parametrize("is_early", [True, False])
def test_retention_is_the_cause_only_if_it_came_before_the_jump(is_early: bool) -> None:
    run = Run().produce("ab", to="in-0").end_setup().join().commit(0)
    if not is_early:
        run.fetch(1)
    deletion = {"log_start_offset": 1, "why": "size"}
    run.recorder.observe(run.now_us, "log-start", 1, "in-0", deletion, None, None)
    assert ("retention" in message(run.fetch(1).produce("b").commit(2))) == is_early


@pytest.mark.parametrize(("caller", "is_cause"), [(0, True), (1, False)])
def test_a_failed_call_is_the_cause_only_if_its_instance_has_passed_the_input(caller: int, is_cause: bool) -> None:
    run = consumer("ab")
    run.ask("app-fetch", "in-0", instance=caller, offset=0, read_committed=False, batches=[["b0", 0, 2]])
    call = {"instance": caller, "connection": 5, "cut": True}
    run.recorder.observe(run.now_us, "app-dependency-call", None, "db", call, None, None)
    assert ("to db failed" in message(run.fetch().produce("b").commit(2), hosts=[1001, 1002])) == is_cause


@pytest.mark.parametrize(
    ("run", "words"),
    [
        (consumer("a").produce("a").fetch(), "its offset was not committed before the record was delivered again"),
        (consumer("a").produce("a").commit(1).fetch(), "although its group had committed past it"),
        (consumer("a").produce("a"), "fault: it read the record once, and it wrote two outputs"),
        (consumer("a").fetch().produce("a"), "fault: it wrote two outputs"),
    ],
)
def test_the_diagnosis_of_a_repetition_has_the_fetches_and_commits_of_the_history(run: Run, words: str) -> None:
    assert words in message(run.produce("A").commit(1), "NoRepeatedInput")
