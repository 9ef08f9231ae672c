"""How checkers run together: what they are fed, what is kept of their findings, and what happens if one fails."""

from fencepost.checkers.core.findings import KEPT_PER_RULE
from fencepost.checkers.core.rule import ZK, Rule
from fencepost.checkers.core.verdict import INVALID, NOT_APPLICABLE, UNKNOWN, VALID
from fencepost.checkers.kafka.checker import BaseChecker
from fencepost.checkers.policy.causes import WIPED_DISK, Cause
from fencepost.checkers.suite.checker_set import CheckerSet, run_checkers
from fencepost.histories.event import FAULT, OBSERVE, Event

RULE = Rule("Rule", "Nothing is seen.", "this test")


def seen(*indexes: int) -> list[Event]:
    return [Event(index, index * 1_000, OBSERVE, "seen", node=1) for index in indexes]


class Complains(BaseChecker):
    name, rules, consumes = "complains", (RULE,), frozenset({"seen"})

    def feed(self, event):
        self.report(self.rules[0], "wrong", event, (0,))


def test_a_few_violations_are_kept_and_all_are_counted():
    (result,) = run_checkers({}, seen(*range(50)), [Complains])
    assert (result.verdict, len(result.violations), result.counts) == (INVALID, KEPT_PER_RULE, {"Rule": 50})
    assert (result.violations[0].events, result.violations[3].events) == ((0,), (0, 3))


def test_expected_losses_are_kept_but_do_not_count():
    class Explains(Complains):
        def feed(self, event):
            self.report(RULE, "gone", event, (5,), cause=Cause(WIPED_DISK, "The disk was wiped", (3,)))

    (result,) = run_checkers({}, seen(7), [Explains])
    (loss,) = result.excused
    assert result.verdict == VALID
    assert (loss.reason, loss.message, loss.events) == ("wiped-disk", "gone. The disk was wiped.", (3, 5, 7))


def test_a_checker_without_its_observations_is_not_applicable():
    class Needs(BaseChecker):
        rules, needs = (RULE,), frozenset({"seen", "heard"})

    headers = ({"observations": ["seen"]}, {"observations": ["seen", "heard"]}, {})
    assert [run_checkers(header, seen(0), [Needs])[0].verdict for header in headers] == [NOT_APPLICABLE, VALID, VALID]


def test_the_modes_of_its_rules_decide_whether_a_checker_runs():
    class OnZooKeeper(Complains):
        rules = (Rule("Rule", "Nothing is seen.", "this test", modes=(ZK,)),)

    verdicts = [run_checkers({"mode": mode}, seen(0), [OnZooKeeper])[0].verdict for mode in ("kraft", "zk", None)]
    assert verdicts == [NOT_APPLICABLE, INVALID, INVALID]


def test_a_new_checker_runs_in_every_mode():
    for mode in ("kraft", "zk", "migration"):
        header = {"mode": mode, "controllers": [101], "zookeepers": [201]}
        assert [result.verdict for result in run_checkers(header, seen(0), [Complains])] == [INVALID]


def test_a_rule_that_the_checker_does_not_declare_makes_it_unknown():
    class Undeclared(Complains):
        def feed(self, event):
            self.report(Rule("Other", "Something else.", "this test"), "wrong", event)

    (result,) = run_checkers({}, seen(0), [Undeclared])
    assert result.verdict == UNKNOWN
    assert "Other is not in Undeclared.rules" in result.gaps[0]


def test_a_checker_that_fails_is_unknown_and_the_others_go_on():
    class Fails(Complains):
        def feed(self, event):
            if event.index == 1:
                raise KeyError("leader_epoch")
            super().feed(event)

    first, second = run_checkers({}, seen(0, 1, 2), [Fails, Complains])
    assert (first.verdict, len(first.violations)) == (UNKNOWN, 1)
    assert "it failed at event 1 (seen): KeyError: 'leader_epoch'" in first.notes[0]
    assert second.counts == {"Rule": 3}


def test_a_checker_that_fails_at_the_end_is_unknown():
    class FailsAtTheEnd(Complains):
        def finish(self):
            raise ValueError("no end")

    assert run_checkers({}, [], [FailsAtTheEnd])[0].verdict == UNKNOWN


def test_only_the_checkers_that_read_a_failed_part_of_the_state_are_unknown():
    class ReadsLedger(Complains):
        def feed(self, event):
            assert not self.state.ledger.partitions

    malformed = Event(0, 0, OBSERVE, "metadata-applied", node=1, value={"records": [[0, "TopicRecord", {}]]})
    reader, other = run_checkers({}, [malformed, *seen(1)], [ReadsLedger, Complains])
    assert (reader.verdict, other.verdict) == (UNKNOWN, INVALID)
    assert "the shared state (ledger) failed at event 0 (metadata-applied)" in reader.gaps[0]


def test_a_failure_of_the_policy_is_a_gap():
    malformed = Event(0, 0, FAULT, "kill", value={"asked": True})
    assert run_checkers({"asked": ["kill"]}, [malformed], [Complains])[-1].verdict == UNKNOWN


def test_deadlines_see_the_state_before_the_event_and_rules_after_it():
    states = []

    class Watches(BaseChecker):
        consumes = frozenset({"node-stopped"})

        def before(self, event):
            states.append(self.state.faults.is_up(1))

        feed = before

    run_checkers({}, [Event(0, 0, OBSERVE, "node-stopped", node=1)], [Watches])
    assert states == [True, False]


def test_a_checker_gets_only_the_events_that_it_consumes():
    checkers = CheckerSet({}, [Complains])
    checkers.feed(Event(0, 0, OBSERVE, "unseen", node=1))
    assert not checkers.violated()
    checkers.feed(*seen(1))
    assert checkers.violated()


def test_a_handler_is_chosen_once_for_each_kind_of_event():
    asked, taken = [], []

    class Routes(BaseChecker):
        rules, consumes = (RULE,), frozenset({"seen"})

        def handler_for(self, event):
            asked.append(event.index)
            return None if event.node is None else lambda each: taken.append(each.index)

    fault = Event(3, 0, FAULT, "seen", node=1, value={"nodes": [1]})
    others = [Event(2, 0, OBSERVE, "seen"), fault, Event(4, 0, OBSERVE, "seen", 7, 1)]
    (result,) = run_checkers({}, [*seen(0, 1), *others, *seen(5)], [Routes])
    assert (asked, taken, result.verdict) == ([0, 2, 3, 4], [0, 1, 3, 4, 5], VALID)


def test_a_checker_that_cannot_choose_a_handler_is_unknown():
    class Fails(BaseChecker):
        rules, consumes = (RULE,), frozenset({"seen"})

        def handler_for(self, event):
            raise KeyError(event.f)

    first, second = run_checkers({}, seen(0, 1), [Fails, Complains])
    assert (first.verdict, second.counts) == (UNKNOWN, {"Rule": 2})


def test_a_checker_sees_every_field_of_an_event():
    recorded, copies = Event(0, 1, OBSERVE, "seen", 2, 3, "key", {"a": 4}, "ERROR", {"generation": 5}), []

    class Copies(Complains):
        def feed(self, event):
            copies.append(event._replace(index=9))

    run_checkers({}, [recorded], [Copies])
    assert copies == [recorded._replace(index=9)]
