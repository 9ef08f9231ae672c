"""The registry has every checker and every rule, and each rule has a text of its own."""

import pkgutil
from collections import Counter
from importlib import import_module

import pytest

from fencepost.checkers import kafka
from fencepost.checkers.core.rule import ENSEMBLE, KAFKA_MODES, Rule
from fencepost.checkers.kafka.checker import BaseChecker
from fencepost.checkers.suite.checker_set import CheckerSet
from fencepost.checkers.suite.registry import CHECKERS, RULES, find_rule
from fencepost.checkers.suite.requested import with_claims
from fencepost.checkers.suite.settlement import OWN_CHECKERS
from fencepost.harness.simulation.execution import Execution
from fencepost.harness.spec.run_spec import RunSpec
from fencepost.histories.header import Header
from fencepost.histories.vocabulary import APPLICATION_OPERATIONS, ENSEMBLE_OPERATIONS, MARKS, OBSERVATIONS, OPERATIONS
from fencepost.model.bugs.catalogue import all_bugs
from fencepost.nemesis.kinds import KINDS

DEFINED = [
    value
    for module in pkgutil.walk_packages(kafka.__path__, f"{kafka.__name__}.")
    for value in vars(import_module(module.name)).values()
]
NODES = {"voters": [101], "controllers": [101], "zookeepers": [201], "brokers": [1], "principals": ["User:a"]}


def test_every_checker_is_registered():
    named = {value for value in DEFINED if isinstance(value, type) and issubclass(value, BaseChecker) and value.name}
    missing = [each.__name__ for each in named if each not in CHECKERS and (each.rules or not each.__subclasses__())]
    assert not missing, "add them to CHECKERS in checkers/suite/registry.py"


def test_every_rule_belongs_to_a_checker():
    missing = {value.name for value in DEFINED if isinstance(value, Rule) and value not in RULES}
    assert not missing, "add them to the `rules` of their checker"


def test_each_rule_has_one_sentence_of_its_own():
    assert len({rule.statement for rule in RULES}) == len(RULES)
    assert [rule.name for rule in RULES if not rule.statement.endswith(".") or ". " in rule.statement] == []


def test_only_the_rules_of_both_kinds_of_log_share_a_name():
    shared = {name for name, count in Counter(rule.name for rule in RULES).items() if count > 1}
    assert shared == {"LeaderCompleteness", "LogMatching", "MonotonicHighWatermark"}


@pytest.mark.parametrize("mode", [*KAFKA_MODES, ENSEMBLE])
def test_each_rule_of_a_mode_has_a_checker_in_that_mode(mode):
    header = {**Execution(RunSpec(1, faults=[], workload=[])).header, **NODES, "mode": mode}
    header["timing"] = {**header["timing"], "log_retention_us": 1, "log_roll_us": 1}
    header["scheduled_operations"] = 1
    header["properties"] = {**header["properties"], "remote.log.storage.system.enable": "true"}
    header["workload"], header["has_record_keys"], header["java_calls"] = "tiered", True, ["membership"]
    suites = [
        CheckerSet({**header, "transactions": True, "reports_rebalances": True, **target})
        for target in ({}, {"target": "kafka"}, {"application": {"allow": []}}, {"application": {}, "client": {}})
    ]
    suites.append(CheckerSet({**header, "target": "kafka", "workload": "share", "observations": list(OBSERVATIONS)}))
    suites.append(CheckerSet({**header, "steps": ["restart brokers"], "writable_topics": ["canary"]}))
    checked = {rule for suite in suites for checker in suite.checkers for rule in checker.rules}
    assert [rule.name for rule in RULES if mode in rule.modes and rule not in checked] == []


@pytest.mark.parametrize("mode", [*KAFKA_MODES, ENSEMBLE])
def test_results_have_unique_names_and_checkers_consume_known_events(mode):
    suite = CheckerSet({**NODES, "mode": mode, "transactions": True})
    known = {*OBSERVATIONS, *OPERATIONS, *ENSEMBLE_OPERATIONS, *APPLICATION_OPERATIONS, *MARKS, *KINDS}
    unknown = [
        (checker.name, name)
        for checker in suite.checkers
        for name in sorted(checker.consumes or ())
        if name not in known
    ]
    assert not unknown, "no event has this name; correct `consumes`, or add the event to histories/vocabulary/"
    names = [result.checker for result in suite.finish()]
    assert len(names) == len(set(names))


def test_the_rules_that_catch_a_known_bug_are_rules_of_its_mode():
    unknown = [
        (bug.bug_id, name)
        for bug in all_bugs().values()
        for name in (*bug.rules, *bug.also)
        # A migration has the flaws of both other modes, which can also break its own rules.
        for modes in [{bug.mode, "migration"} if name in bug.also else {bug.mode}]
        if not any(rule.name == name and (modes & {*rule.modes} or bug.mode not in KAFKA_MODES) for rule in RULES)
    ]
    assert unknown == []


@pytest.mark.parametrize(
    ("name", "checker", "words"),
    [
        ("LogMatching", "replication", "replicas of a partition"),
        ("LogMatching", "raft-log", "Metadata logs"),
        ("NoAckedRecordLost", "client-guarantees", "acknowledged record"),
        ("VoteOncePerEpoch", None, "at most one candidate"),
        ("EventuallyLeaderElected", "liveness-in-zookeeper", "ZooKeeper servers"),
    ],
)
def test_a_rule_is_found_by_its_name_and_its_checker(name, checker, words):
    assert words in find_rule(name, checker).statement


def test_no_rule_is_found_if_there_is_none_or_two_could_be_meant():
    assert (find_rule("NoSuchRule"), find_rule("LogMatching")) == (None, None)


def test_every_checker_with_rules_works_for_a_guarantee():
    """The two checkers of a user's program choose their claims from the header."""
    unclaimed = [checker.name for checker in CHECKERS if checker.rules and not checker.claim.is_guarantee]
    assert unclaimed == list(OWN_CHECKERS), "set their `claim`"


@pytest.mark.parametrize("target", [None, "kafka"])
@pytest.mark.parametrize("mode", ["kraft", "zk"])
def test_each_claim_has_a_checker_that_can_settle_it(mode, target):
    header = Execution(RunSpec(1, mode=mode)).header.updated(Header(target=target, observations=None))
    settled = {checker.claim for checker in CheckerSet(header).checkers}
    assert {kind for kind, _ in with_claims(header).claims} <= settled
