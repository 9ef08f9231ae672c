"""A flaw explains only what it predicts. Its damage spreads along one graph, and has an extent."""

from dataclasses import replace
from types import SimpleNamespace

import pytest
from written.partition_history import KEY, OK, PartitionHistory

from fencepost.checkers.core.claims import Checks, Claim, ClaimKind, Count
from fencepost.checkers.core.conclusion import AFTER_FLAW
from fencepost.checkers.core.findings import KEPT_PER_RULE, LossByDesign, Offsets, Result, Violation
from fencepost.checkers.core.gaps import Gap, GapKind
from fencepost.checkers.core.observations import NEVER
from fencepost.checkers.core.plugin_claims import plugin_claims
from fencepost.checkers.core.series import Series
from fencepost.checkers.policy.exemptions import WHOLE_CLUSTER
from fencepost.checkers.suite.damage import Account, Checked, Damage, DamageKind, Relation
from fencepost.checkers.suite.settlement import conclude
from fencepost.harness.judging.damage import account as accounts
from fencepost.harness.judging.damage import healing
from fencepost.harness.judging.damage.share import damaged_checks
from fencepost.harness.judging.questions.damage import ask_about_damage
from fencepost.harness.judging.triggers.history import Sign, name_of
from fencepost.harness.spec.run_spec import RunSpec
from fencepost.histories.header import Header

FLAW, LOSS = "ELR-RAISED-MINIMUM", "NoAckedRecordLost"
ACCEPTED = Gap(GapKind.ACCEPTED_FLAW, "accepted")


class Loss(PartitionHistory):
    """Broker 2 leads in epoch 1 without offsets 2 and 3 of a log that stores the id "app". Then it commits a write."""

    def __init__(self, **header):
        super().__init__(**header)
        self.observe("txn-state-written", 1, "app", {"state": "Ongoing", "partition": KEY, "partitions": []})
        self.stored = self.events[-1]
        self.acknowledge(3)
        self.occasion = self.of_log("log-append", 1, {"role": "leader", "base_offset": 0, "records": list("abcd")}, 0)
        self.start = self.of_log("leader-start", 2, {"end_offset": 2}, 1)
        self.of_log("log-append", 2, {"role": "leader", "base_offset": 2, "records": list("ef")}, 1)
        self.of_log("high-watermark", 2, {"role": "leader", "high_watermark": 4}, 1)
        self.later = self.acknowledge(3)
        self.sign = Sign(self.occasion, FLAW, name_of(self.start), DamageKind.CANDIDATE, node=2, offsets=range(2, 4))

    def of_log(self, f, node, facts, epoch):
        self.about(f, node, facts, leader_epoch=epoch)
        return self.events[-1]

    def acknowledge(self, offset):
        return self.add(OK, "produce", process=1, key=KEY, value={"base_offset": offset, "records": ["d"], "acks": -1})

    def finding(self, rule, *cited, key=KEY, **fields):
        return Violation(rule, "", tuple(event.index for event in cited), self.later.time_us, 2, key, **fields)

    def account(self, monkeypatch, *violations, **of_sign):
        monkeypatch.setattr(accounts, "signs_of", lambda *_: [self.sign._replace(**of_sign)])
        return accounts.account_of([FLAW], [Result("checker", list(violations))], self.header, self.events)

    def relations(self, monkeypatch, *violations, **of_sign):
        standings = self.account(monkeypatch, *violations, **of_sign).standings
        return [standings[one.identity].relation if one.identity in standings else None for one in violations]


@pytest.mark.parametrize(
    ("offsets", "relation"),
    [
        (Offsets(2, 3, 0), Relation.EXPLAINED),
        (Offsets(1, 3, 0), None),
        (Offsets(2, 4, 0), None),
        (Offsets(2, 3, 1), None),
    ],
    ids=["predicted", "one before", "one beyond", "written again"],
)
def test_a_loss_covers_only_its_own_records(monkeypatch, offsets, relation):
    loss = Loss()
    assert loss.relations(monkeypatch, loss.finding(LOSS, loss.start, offsets=offsets)) == [relation]


@pytest.mark.parametrize(
    ("rule", "cited", "key", "relation"),
    [
        ("PollContinuesAtPosition", "occasion", KEY, Relation.AFTER),
        ("PollContinuesAtPosition", "later", KEY, None),
        ("TxnResponseIsTrue", "stored", "app", Relation.AFTER),
        ("TxnResponseIsTrue", None, "other", None),
        ("IsrEventuallyConverges", "occasion", KEY, None),
        ("a_rule_of_the_user", "occasion", KEY, None),
    ],
)
def test_what_rests_on_a_loss_is_not_judged_once_a_violation_has_proved_it(monkeypatch, rule, cited, key, relation):
    loss = Loss()
    other = loss.finding(rule, *([getattr(loss, cited)] if cited else []), key=key)
    proof = loss.finding(LOSS, offsets=Offsets(2, 3, 0))
    assert loss.relations(monkeypatch, proof, other) == [Relation.EXPLAINED, relation]
    assert loss.relations(monkeypatch, other) == [None]


def test_a_finding_that_cites_a_loss_rests_on_it_although_it_has_an_earlier_time(monkeypatch):
    loss = Loss()
    early = replace(loss.finding("LatestOffsetCommitted", loss.start), time_us=0)
    found = loss.finding(LOSS, offsets=Offsets(2, 3, 0)), early, replace(early, events=())
    assert loss.relations(monkeypatch, *found) == [Relation.EXPLAINED, Relation.AFTER, None]


@pytest.mark.parametrize(
    ("kind", "rule", "offset", "is_covered"),
    [
        (DamageKind.REPLICA, "LogMatching", 3, True),
        (DamageKind.REPLICA, "LogMatching", 1, False),
        (DamageKind.REPLICA, LOSS, 3, False),
        (DamageKind.CANDIDATE, "LogMatching", 3, False),
    ],
)
def test_the_replicas_may_differ_once_a_wrong_log_has_led(monkeypatch, kind, rule, offset, is_covered):
    loss = Loss()
    monkeypatch.setitem(healing._HEALING, DamageKind.REPLICA, lambda *_: None)
    later = replace(loss.finding(rule, loss.later, offsets=Offsets(offset, offset, 1)), node=3)
    proof = loss.finding(LOSS, offsets=Offsets(2, 3, 0))
    assert (loss.relations(monkeypatch, proof, later, kind=kind)[1] is not None) == is_covered


def test_an_occasion_alone_names_no_flaw_and_makes_no_damage(monkeypatch):
    loss = Loss()
    found = loss.finding(LOSS, offsets=Offsets(2, 3, 0)), loss.finding("ConsistentRead", loss.start)
    assert loss.relations(monkeypatch, *found, is_proof=False) == [Relation.MAY_BE, None]
    assert loss.account(monkeypatch, *found, is_proof=False).flaws_by_subject == {}


def test_what_a_setting_permits_gets_no_flaw_and_neither_does_its_consequence(monkeypatch):
    loss = Loss()
    lost = loss.finding("LeaderCompleteness", loss.start, offsets=Offsets(2, 3, 0), setting="min.insync.replicas=1")
    assert loss.relations(monkeypatch, lost, loss.finding("TxnAtomicity", loss.start)) == [Relation.SETTING] * 2


def test_a_new_violation_beyond_the_listed_ones_is_judged_and_listed(monkeypatch):
    loss = Loss()
    known = [replace(loss.finding(LOSS, offsets=Offsets(2, 3, 0)), node=node) for node in range(KEPT_PER_RULE + 1)]
    new = loss.finding(LOSS, loss.later, offsets=Offsets(2, 3, 1))
    monkeypatch.setattr(accounts, "signs_of", lambda *_: [loss.sign])
    for unlisted, flaws in (([known[-1]], {(LOSS, KEY): (FLAW,)}), ([known[-1], new], {})):
        results = [Result("checker", known[:-1], unlisted=list(unlisted))]
        account = accounts.account_of([FLAW], results, loss.header, loss.events)
        run = SimpleNamespace(account=account, results=results, header=Header(), events=loss.events, spec=RunSpec(1))
        ask_about_damage(run, False)
        assert account.flaws_by_subject == flaws
        assert results[0].violations[KEPT_PER_RULE:] == unlisted[1:]


@pytest.mark.parametrize(
    ("fields", "is_covered"),
    [
        ({}, True),
        ({"since_us": 151}, False),
        ({"until_us": 149}, False),
        ({"subject": "audit"}, False),
        ({"node": 2}, False),
        ({"events": range(8, 20)}, False),
        ({"kind": DamageKind.PARTITION}, False),
    ],
)
def test_an_entry_covers_only_its_subject_and_its_extent(fields, is_covered):
    entry = Damage(FLAW, DamageKind.GROUP, "billing", 0, 150, 150, node=1, events=range(7, 8))._replace(**fields)
    assert entry.covers("NoSpuriousMemberFencing", Checked(["billing"], 150, 0, [1], (3, 7))) == is_covered


@pytest.mark.parametrize(("header", "unasked"), [({}, 1), ({"asked": ["power-loss"]}, 0)])
def test_a_loss_by_design_takes_its_own_write_and_not_the_next_at_that_offset(header, unasked):
    loss = Loss(**header)
    tolerated = LossByDesign("LeaderCompleteness", "reason", "", (loss.start.index,), 0, 2, KEY, Offsets(2, 3, 0))
    account = accounts.account_of([], [Result("checker", excused=[tolerated])], loss.header, loss.events)
    assert damaged_checks(account, loss.header, loss.events) == (2, 1, unasked)


@pytest.mark.parametrize(("unasked", "is_alone", "is_open"), [(5, True, False), (6, True, True), (6, False, False)])
def test_a_single_run_is_unknown_if_over_half_of_it_is_damaged(unasked, is_alone, is_open):
    history = PartitionHistory(damaged_checks=[10, 10, unasked], is_judged_alone=is_alone)
    gaps = conclude(history.header, history.events, []).gaps
    assert any("60% of the checks fell within damage" in gap.message for gap in gaps) == is_open


def accepted_run(damaged):
    whole = Claim(ClaimKind.COMPLETE_RUN, confirmed=1)
    whole.counts.update({Count.OPERATIONS: 10, Count.WITHIN_DAMAGE: damaged, Count.WITHIN_UNASKED_DAMAGE: damaged})
    return [Claim(ClaimKind.ACKNOWLEDGED_RECORDS, rules={LOSS: Checks(9, violated=2)}), whole]


@pytest.mark.parametrize(("damaged", "verdict"), [((5,), "valid"), ((6,), "unknown"), ((9, 1), "valid")])
def test_accepted_runs_count_unless_over_half_of_their_checks_are_damaged(damaged, verdict):
    series = Series([])
    for number in damaged:
        series.add("unknown", [ACCEPTED], accepted_run(number))
    conclusion = series.conclude()
    checks = conclusion.claims[0].rules[LOSS]
    assert conclusion.verdict == verdict
    assert (checks.compared, checks.violated, checks.skipped) == (7 * len(damaged), 0, {AFTER_FLAW: 2 * len(damaged)})


@pytest.mark.parametrize(("kind", "verdict"), [(GapKind.IDLE_WORKLOAD, "valid"), (GapKind.NOT_CHECKED, "unknown")])
def test_a_gap_outside_the_damage_gives_what_it_would_give_alone(kind, verdict):
    series = Series([GapKind.IDLE_WORKLOAD])
    series.add("unknown", [ACCEPTED], accepted_run(0))
    series.add("unknown", [ACCEPTED, Gap(kind, "other")], accepted_run(0))
    assert (series.conclude().verdict, series.accepted_flaws) == (verdict, 1)


@pytest.mark.parametrize(("times_us", "counts"), [({"Log.java:7": 4}, True), ({"Log.java:7": 5}, False), ({}, False)])
def test_a_line_of_a_patch_counts_only_if_it_ran_before_any_damage(times_us, counts):
    series = Series([])
    header = Header(different_decisions=1, changed_lines={"Log.java:7": True}, changed_classes={"Log": True})
    lines = plugin_claims(header, ())
    damaged = header.updated(Header(first_damage_us=5, line_times_us=times_us))
    series.add("unknown", [ACCEPTED], [*accepted_run(1), *plugin_claims(damaged, ())])
    gaps = [gap.message.partition(";")[0] for gap in series.conclude().gaps]
    assert gaps == ([] if counts else ["the patch changes Log.java:7, which never ran before a run's first damage"])
    series.add("valid", [], lines)
    assert series.conclude().verdict == "valid"


@pytest.mark.parametrize(("until_us", "is_covered"), [(NEVER, True), (9, False)])
def test_only_lasting_damage_explains_a_write_after_the_final_reads(until_us, is_covered):
    account = Account([Damage("GAP-AFTER-ROLL", DamageKind.PARTITION, KEY, 0, 0, until_us)])
    assert any(account.flaws_behind_gap(WHOLE_CLUSTER)) == is_covered
    assert not any(account.flaws_behind_gap("payments-0"))


def test_a_loss_covers_no_record_of_a_later_topic_with_the_same_name(monkeypatch):
    loss = Loss()
    loss.recreates()
    write = loss.acknowledge(3)
    found = [
        replace(loss.finding(LOSS, cited, offsets=Offsets(2, 3, 0)), time_us=write.time_us)
        for cited in (loss.occasion, write)
    ]
    assert loss.relations(monkeypatch, *found) == [Relation.EXPLAINED, None]
