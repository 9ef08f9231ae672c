"""Each exemption ends, and is about one object: a finding that is moved beyond it is a violation.

A *use* is a call of a function of `state.exemptions` by a checker. Its examples are the tolerated histories of
`tolerance_pairs` and `tolerance_scenarios`, and the tests in RULE_TESTS.
"""

import ast
import inspect
import runpy
import sys
from collections import Counter
from collections.abc import Callable, Iterator
from contextlib import ExitStack
from functools import cache
from pathlib import Path
from typing import NamedTuple
from unittest.mock import patch

import pytest
from tolerances.tolerance_pairs import PAIRS
from tolerances.tolerance_pairs.pair import Pair
from tolerances.tolerance_scenarios import SCENARIOS, Scenario
from written.kafka_transactions import TransactionHistory
from written.partition_history import KEY

from fencepost.checkers.policy.exemptions import END_OF_RUN, WHOLE_CLUSTER, End, Exemption, Scene
from fencepost.checkers.policy.policy import Policy
from fencepost.checkers.state import exemptions

CHECKERS = Path(exemptions.__file__).parents[1]
MAKERS = {
    name: function
    for name, function in inspect.getmembers(exemptions, inspect.isfunction)
    if function.__module__ == exemptions.__name__ and not name.startswith("_")
}
#: The exemptions whose cause is permanent, and those that concern all nodes and keys.
UNTIL_THE_RUN_ENDS = {
    *("deleted_topic", "removed_topic", "deletion_mark", "refused_tombstone"),
    *("lost_records", "shortened_log", "abandoned_write"),
    *("failed_node", "unregistered_broker", "no_majority", "missing_replica", "departed_member"),
    *("tight_timing", "left_to_other_rule", "suspended_rule"),
    *("forked_log", "lost_or_forked", "removed_record", "abandoned_log"),
    *("blocked_migration", "forgotten_metadata", "disordered_epochs", "untraced_loss"),
}
OF_THE_WHOLE_CLUSTER = {"tight_timing", "no_majority", "suspended_rule", "blocked_migration"}


class Use(NamedTuple):
    """function: the one that calls `maker`. number: tells its calls of that maker apart."""

    file: str
    function: str
    maker: str
    number: int

    def __str__(self) -> str:
        return f"{self.file}:{self.function}:{self.maker}{self.number or ''}"


def calls_in(path: Path) -> Iterator[tuple[str, ast.Call]]:
    """Yield each call in a file, with the name of its function."""
    for function in ast.walk(ast.parse(path.read_text())):
        if isinstance(function, ast.FunctionDef):
            yield from ((function.name, call) for call in ast.walk(function) if isinstance(call, ast.Call))


def find_uses() -> dict[tuple[str, int, str], Use]:
    """Return the uses by their file, line and maker."""
    found: dict[tuple[str, int, str], Use] = {}
    for path in sorted((CHECKERS / "kafka").rglob("*.py")):
        for function, call in calls_in(path) if "import exemptions" in path.read_text() else ():
            if (name := ast.unparse(call.func)).startswith("exemptions."):
                use = Use(str(path.relative_to(CHECKERS / "kafka")), function, name.removeprefix("exemptions."), 0)
                found[str(path), call.lineno, use.maker] = use._replace(
                    number=sum(other[:3] == use[:3] for other in found.values())
                )
    return found


class RuleTest(NamedTuple):
    """A test of a rule that needs an exemption. file: below `tests/checkers/kafka`."""

    file: str
    name: str
    arguments: Callable[[], tuple[object, ...]] = tuple

    def violated(self) -> list[str]:
        """Return its name if it fails."""
        try:
            runpy.run_path(str(Path(__file__).parents[1] / "kafka" / self.file))[self.name](*self.arguments())
        except AssertionError:
            return [self.name]
        return []


_DELETED, _LATE = "transactions/test_deleted_topics.py", "transactions/test_late_aborts.py"
RULE_TESTS = (
    RuleTest("groups/test_topic_ids.py", "test_two_members_own_one_name_only_in_two_topics", lambda: ("new", [])),
    RuleTest(
        "promises/test_decisions.py",
        "test_forgotten_records_explain_only_as_many_epochs_as_they_began",
        lambda: (2, False),
    ),
    RuleTest("promises/test_durability.py", "test_a_vote_lasts_for_its_epoch", lambda: (5, None, True, False)),
    RuleTest(
        "replication/test_min_isr.py",
        "test_a_proposed_replica_may_end_only_where_replicas_may_differ",
        lambda: (1, False),
    ),
    RuleTest(
        "replication/test_logs_and_isr.py", "test_a_replica_keeps_a_lost_record_only_until_it_fetches", lambda: (False,)
    ),
    RuleTest(
        "replication/test_logs_and_isr.py",
        "test_a_replaced_leader_may_list_a_replica_that_was_deleted_and_begins_again",
        lambda: (True,),
    ),
    RuleTest("replication/test_logs_and_isr.py", "test_a_member_need_not_have_a_record_whose_loss_was_reported"),
    RuleTest(
        _DELETED,
        "test_a_marker_is_needed_unless_the_coordinator_may_have_seen_its_topic_deleted",
        lambda: ("learns adds recreates", KEY, False),
    ),
    RuleTest(
        _DELETED,
        "test_a_deletion_explains_a_wrong_sequence_until_the_new_topic_has_accepted_a_batch",
        lambda: ("begin recreates", False),
    ),
    RuleTest(
        _DELETED, "test_a_read_is_compared_with_the_records_of_its_own_topic", lambda: ({0: "x", 1: "y", 2: "z"}, [])
    ),
    RuleTest(
        _DELETED,
        "test_a_transaction_stays_open_only_in_a_deleted_topic",
        lambda: ("starts batch commits recreates", []),
    ),
    RuleTest(
        "specification/test_failures.py",
        "test_only_a_leader_without_state_for_the_producer_explains_an_overtaken_batch",
        lambda: (8, "b", []),
    ),
    RuleTest(
        "replication/test_logs_and_isr.py",
        "test_a_cancelled_reassignment_may_restore_only_its_first_replica",
        lambda: ([3, 2], False),
    ),
    RuleTest(_LATE, "test_only_an_abort_that_was_postponed_is_counted"),
    RuleTest(_LATE, "test_an_open_transaction_blocks_only_a_partition_that_it_has_written_to", lambda: (True, [])),
    RuleTest(
        "transactions/test_what_clients_see.py",
        "test_failures_that_are_too_early_to_judge_are_counted",
        lambda: (TransactionHistory(),),
    ),
    RuleTest(
        "zookeeper/test_log.py",
        "test_an_epoch_in_which_a_server_followed_survives_a_power_loss",
        lambda: ("following", {"wiped": True}, []),
    ),
)
USES = find_uses()
Example = Pair | Scenario | RuleTest
Move = Callable[[Scene, Exemption], Scene]


def applied_in(
    pair: Example, moved: Use | None = None, move: Move | None = None
) -> tuple[dict[Use, Exemption], list[str]]:
    """Check a pair's tolerated history, and move the findings that one use covers.

    Return an exemption of each use that has covered a finding, and the violated rules.
    """
    made: dict[int, tuple[Use, Exemption]] = {}
    applied: dict[Use, Exemption] = {}
    apply = Policy.exemption

    def noting(name: str) -> Callable[..., list[Exemption]]:
        def maker(*arguments: object, **named: object) -> list[Exemption]:
            caller, found = sys._getframe(1), list(MAKERS[name](*arguments, **named))
            if use := USES.get((caller.f_code.co_filename, caller.f_lineno, name)):
                made.update((id(one), (use, one)) for one in found)
            return found

        return maker

    def moving(policy: Policy, candidates: list[Exemption], scene: Scene) -> Exemption | None:
        exemption = apply(policy, candidates, scene)
        if exemption is None or id(exemption) not in made:
            return exemption
        use, _ = made[id(exemption)]
        applied[use] = exemption
        return apply(policy, [exemption], move(scene, exemption)) if move and use == moved else exemption

    with ExitStack() as patches:
        patches.enter_context(patch.object(Policy, "exemption", moving))
        for name in MAKERS:
            patches.enter_context(patch.object(exemptions, name, noting(name)))
        if isinstance(pair, RuleTest):
            return applied, pair.violated()
        results = pair.build(False if isinstance(pair, Pair) else None)
    return applied, [violation.rule for result in results for violation in result.violations]


@cache
def examples() -> list[tuple[Use, Example, Exemption]]:
    checked = [(pair, *applied_in(pair)) for pair in (*PAIRS, *SCENARIOS, *RULE_TESTS)]
    return [
        (use, pair, exemption) for pair, applied, broken in checked if not broken for use, exemption in applied.items()
    ]


def past_the_end(scene: Scene, exemption: Exemption) -> Scene:
    index, time_us = exemption.until
    if index < END_OF_RUN.event:
        return scene._replace(first=index + 1, last=index + 1)
    return scene._replace(first_us=time_us + 1)


def before_the_beginning(scene: Scene, exemption: Exemption) -> Scene:
    return scene._replace(first=exemption.since - 1, last=exemption.since - 1)


def to_another_object(scene: Scene, _: Exemption) -> Scene:
    return scene._replace(subjects=["another"])


def is_shown_by(use: Use, pair: Example, exemption: Exemption) -> bool:
    assert (exemption.until == END_OF_RUN) <= (use.maker in UNTIL_THE_RUN_ENDS)
    assert (exemption.about == WHOLE_CLUSTER) <= (use.maker in OF_THE_WHOLE_CLUSTER)
    moves = [before_the_beginning if exemption.until == END_OF_RUN else past_the_end]
    return all(
        applied_in(pair, use, move)[1] for move in moves + [to_another_object] * (exemption.about != WHOLE_CLUSTER)
    )


@pytest.mark.parametrize("use", USES.values(), ids=str)
def test_a_finding_beyond_an_exemption_is_a_violation(use: Use) -> None:
    has_example = any(is_shown_by(*example) for example in examples() if example[0] == use)
    assert has_example, "add a pair to `tolerance_pairs` whose tolerated history is valid only by this exemption"


def test_each_exemption_is_used() -> None:
    assert {use.maker for use in USES.values()} == MAKERS.keys()


@pytest.mark.parametrize(
    ("scene", "is_covered"),
    [
        (Scene(["a"], 5, 0, 5), True),
        (Scene(["a"], 9, 100, 20), True),
        (Scene(["a"], 1, 0, 4), False),
        (Scene(["a"], 10, 0, 10), False),
        (Scene(["a"], 9, 101, 9), False),
        (Scene(["b", 1], 5, 0, 5), False),
    ],
)
def test_the_limits_of_an_exemption_are_inclusive(scene: Scene, is_covered: bool) -> None:
    assert Exemption(PAIRS[0].reason, "a", 5, End(9, 100)).covers(scene) is is_covered


#: The places that count a comparison as not made, and so exempt no finding. Do not add to it.
OTHER_SKIPS = {
    # The mechanisms themselves, which rules of users may call.
    "checker.py": 4,
    "deadlines.py": 2,
    # No log is left to compare: its records are lost, its topic is deleted, or its nodes are down.
    "guarantees/checker.py": 2,
    "transactions/reads.py": 4,
    # What the comparison needs has not come about: a group at rest, a log that can be written, a known position.
    "specification/convergence.py": 1,
    "groups/delivery.py": 2,
    "groups/sessions.py": 1,
    "transactions/offsets.py": 1,
    "transactions/timeouts.py": 1,
}


def test_new_code_states_its_exemptions_in_one_way() -> None:
    skips = Counter[str]()
    for path in sorted(CHECKERS.rglob("*.py")):
        name = path.relative_to(CHECKERS).as_posix()
        for _, call in calls_in(path) if name.startswith(("kafka", "state", "suite")) else ():
            called = ast.unparse(call.func)
            assert called != "Exemption" or name == "state/exemptions.py", (
                f"{name}: move this exemption to state/exemptions.py"
            )
            if called in ("self.skip", "self.withdraw", "self.skip_clock") and "application" not in name:
                skips[name.removeprefix("kafka/")] += not ast.unparse(call.args[-1]).endswith("NOT_OBSERVED")
    assert dict(+skips) == OTHER_SKIPS, "use `is_exempt`"
