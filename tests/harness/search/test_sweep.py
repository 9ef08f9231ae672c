"""`campaign --sweep`: its steps, its cases, its verdict and its page."""

import json
import pickle
from dataclasses import replace
from itertools import islice

import pytest
from suite.browser import tab
from suite.command_line import in_process
from suite.locations import ROOT

from fencepost.checkers.core.gaps import Gap, GapKind
from fencepost.harness.judging.run import run
from fencepost.harness.results.report.campaign.files import rewrite_campaign_page
from fencepost.harness.results.report.campaign.sweep_grid import CaseState
from fencepost.harness.results.runs.replay import stored_spec
from fencepost.harness.runtime import forking
from fencepost.harness.runtime.pool import ThisProcess
from fencepost.harness.search.campaign import run_campaign
from fencepost.harness.search.failovers import tracing
from fencepost.harness.search.failovers.catalogue import FAILOVERS, run_around
from fencepost.harness.search.failovers.handovers import HandoverKind
from fencepost.harness.search.failovers.plan import swept_kinds
from fencepost.harness.search.failovers.tracing import trace_failover
from fencepost.harness.search.outcome import SeedOutcome
from fencepost.harness.search.results import Campaign, CampaignConfig
from fencepost.harness.search.sweep import subject
from fencepost.harness.search.sweep.subject import FailoverSweep
from fencepost.harness.simulation.execution import Execution
from fencepost.harness.spec.contents import uses_transactions
from fencepost.harness.spec.run_spec import RunSpec
from fencepost.harness.spec.validation import check_spec
from fencepost.histories.vocabulary import Injected
from fencepost.model.cluster.purposes import kind_of_znode
from fencepost.model.configuration.shape import Shape
from fencepost.nemesis.core.faults import Fault

QUORUM_LEADER, BROKER_RESTART = FAILOVERS["kraft"][0], FAILOVERS["kraft"][4]
DEFAULT = RunSpec(0, draws_cluster=True)


@pytest.fixture
def fencepost(monkeypatch, capsys):
    return in_process(monkeypatch, capsys)


@pytest.fixture
def one_failover(monkeypatch):
    monkeypatch.setattr(subject, "FAILOVERS", {"kraft": (QUORUM_LEADER,)})


@pytest.fixture
def one_step(monkeypatch, one_failover, traced):
    monkeypatch.setattr(subject, "trace_failover", lambda *_: traced._replace(steps=traced.steps[:1]))


@pytest.fixture(scope="module")
def traced():
    return trace_failover(QUORUM_LEADER, DEFAULT)


@pytest.fixture(scope="module")
def scheduled():
    """A run with the user's own fault and workload."""
    return run_around(QUORUM_LEADER, DEFAULT, 2_500_000, 3_000_000)


def campaign_of(sweep, store, **options):
    return run_campaign(CampaignConfig(sweep, 0, 0, 1, store, **options), lambda _: None, make_pool=ThisProcess)


def injection_of(spec, fault):
    execution = Execution(spec.with_schedule([*spec.schedule, fault]))
    execution.run_until(fault.begin_us + 1)
    return [event for event in execution.recorder.events if isinstance(event, Injected)][-1]


@pytest.mark.parametrize(
    ("mode", "names"),
    [
        (
            "kraft",
            "quorum-leader controller partition-leader group-coordinator broker-restart reassignment voter-change",
        ),
        ("zk", "zookeeper-leader controller partition-leader group-coordinator broker-restart reassignment"),
        pytest.param("migration", "takeover quorum-leader rollback", marks=pytest.mark.soak),
    ],
)
def test_every_failover_of_a_mode_happens_and_unseen_kinds_of_step_come_first(mode, names):
    sweep = FailoverSweep(replace(DEFAULT, mode=mode, seed=1))
    assert [failover.name for failover in sweep.failovers if not failover.is_episode] == names.split()
    assert sum(failover.is_episode for failover in sweep.failovers) == (0 if mode == "migration" else 8)
    assert sweep.untested(len(sweep.cases)) is None
    assert len({case.name for case in sweep.cases}) == len(sweep.cases)
    assert {case.fault.kind for case in sweep.cases if case.fault} == set(swept_kinds("all", mode))
    tried = [(case.step_kind, case.fault.kind) for case in sweep.cases if case.fault and not case.failover.is_episode]
    for keys in (tried, [kind for kind, _ in tried]):
        assert set(keys[: len(set(keys))]) == set(keys)


@pytest.mark.slow
def test_a_role_episode_adds_only_new_kinds_of_step_and_passes(monkeypatch):
    episode = next(one for one in FAILOVERS["kraft"] if one.name == "quorum-missed-changes")
    monkeypatch.setattr(subject, "FAILOVERS", {"kraft": (QUORUM_LEADER, episode)})
    sweep = FailoverSweep(DEFAULT)
    plain, new = ({step.kind for step in failover.steps} for failover in sweep.failovers)
    assert len(new & plain) <= 1 < len(new)
    assert run(sweep.failovers[1].spec).verdict == "valid"
    assert [one.name for one in FailoverSweep(RunSpec(0)).failovers] == [QUORUM_LEADER.name]


@pytest.mark.slow
def test_a_role_episode_without_its_handover_makes_the_sweep_unknown(monkeypatch):
    episode = FAILOVERS["kraft"][-1]._replace(handover=HandoverKind.MIGRATION_STEP)
    monkeypatch.setattr(subject, "FAILOVERS", {"kraft": (episode,)})
    assert "did not happen" in FailoverSweep(DEFAULT).untested(0)


@pytest.mark.slow
def test_a_failover_on_zookeeper_has_a_step_for_each_operation_and_meets_busy_clients():
    failover = trace_failover(FAILOVERS["zk"][1], replace(DEFAULT, mode="zk"))
    kinds = " | ".join(step.kind for step in failover.steps)
    for purpose in ("SetData /brokers/topics/*/partitions/*/state", "Delete /admin/delete_topics/*"):
        assert f"ClientRequest ({purpose})" in kinds
        assert f"ClientReply ({purpose})" in kinds
    during = [one for one in failover.spec.operations if abs(one.at_us - failover.times.begin_us) < 100_000]
    assert {one.client for one in during} == set(range(6))
    assert any(one.restart == "leave" or one.f == "unsubscribe" for one in during)


@pytest.mark.slow
def test_a_broker_that_is_away_during_a_failover_can_miss_a_whole_deletion(monkeypatch, tmp_path):
    monkeypatch.setattr(subject, "FAILOVERS", {"zk": FAILOVERS["zk"][:2]})
    sweep = FailoverSweep(replace(DEFAULT, mode="zk", bugs=("ZK-MISSED-DELETION",)), "isolate")
    config = CampaignConfig(sweep, 0, 0, 1, tmp_path, search_only=True)
    outcomes = (case.perform(config.store_policy) for case in islice(sweep.runnable(config), 100))
    assert "MetadataMatchesRecords" in (violation.rule for outcome in outcomes for violation in outcome.violations)


@pytest.mark.parametrize(
    ("path", "kind"),
    [
        ("/controller", "/controller"),
        ("/config/topics/orders", "/config/topics/*"),
        ("/isr_change_notification/isr_change_0000000007", "/isr_change_notification/*"),
        ("/consumers/billing/offsets/orders/0", "/consumers/*/offsets/*/*"),
    ],
)
def test_the_kind_of_a_znode_has_no_name_of_an_object(path, kind):
    assert kind_of_znode(path) == kind


@pytest.mark.slow
@pytest.mark.parametrize(
    "spec",
    [
        RunSpec(0, shape=Shape(1, 1)),
        RunSpec(
            1, "zk", consumer_config={"offsets.storage": "zookeeper", "fencepost.offsets.zookeeper.fencing": "true"}
        ),
        RunSpec(2, consumer_properties={"group.protocol": "consumer"}),
        RunSpec(3, properties={"allow.everyone.if.no.acl.found": "false"}),
    ],
)
def test_the_clients_of_a_sweep_suit_a_described_cluster(spec):
    failover = trace_failover(BROKER_RESTART, spec)
    check_spec(failover.spec, "the failover")
    assert failover.steps
    assert run(failover.spec).verdict == "valid"


def test_the_steps_are_the_messages_and_fsyncs_of_the_election(traced):
    words = " | ".join(step.words for step in traced.steps)
    for expected in ("sends VoteRequest", "sends BeginQuorumEpochRequest", "begins an fsync", "ends an fsync"):
        assert expected in words
    assert {"produce", "commit-offsets", "alter-config"} <= {operation.f for operation in traced.spec.operations}


def test_the_steps_of_combined_nodes_do_not_call_them_brokers():
    steps = trace_failover(QUORUM_LEADER, RunSpec(0, shape=Shape(combined=True))).steps
    assert all(step.words.startswith("node ") for step in steps)
    assert steps


def test_the_seed_varies_the_timing(traced):
    assert trace_failover(QUORUM_LEADER, replace(DEFAULT, seed=1)).steps[0].time_us != traced.steps[0].time_us


@pytest.mark.parametrize("is_known", [True, False])
def test_a_fault_hits_its_message_even_if_no_list_has_that_type(monkeypatch, is_known):
    if not is_known:
        monkeypatch.setattr(tracing, "MESSAGES", {"kraft": ()})
    failover = trace_failover(QUORUM_LEADER, DEFAULT)
    steps = [step for step in failover.steps if "Vote" in step.words or "QuorumEpoch" in step.words]
    assert steps
    for step in steps[::4]:
        assert (step.trigger.point == "sent:new") != is_known
        hit = injection_of(failover.spec, Fault("hold-message", 1000, at_point=step.trigger, target="here", draws=1))
        assert (hit.f, hit.time_us, hit.node) == ("hold-message", step.time_us, step.node)
        assert f"sends {hit.message} to" in step.words


_TWO_MESSAGES = """
from typing import NamedTuple

from fencepost.plugin import LeaderElection, ReplicaManager


class Prepare(NamedTuple):
    partition: str


class Confirm(NamedTuple):
    partition: str


class Answers(ReplicaManager):
    def __init__(self, *arguments):
        super().__init__(*arguments)
        self.host.answer(Prepare, lambda request, sender: True)
        self.host.answer(Confirm, lambda request, sender: True)


class Announces(LeaderElection):
    def choose_leader(self, election):
        self.host.send(3, Prepare(election.partition), self._confirm, election.partition)
        return super().choose_leader(election)

    def _confirm(self, answer, partition):
        self.host.send(3, Confirm(partition), lambda answer: None)
"""


def test_each_message_of_a_plugin_is_a_step_of_its_own(tmp_path):
    (tmp_path / "announce.py").write_text(_TWO_MESSAGES)
    failover = trace_failover(BROKER_RESTART, DEFAULT.with_plugins([tmp_path / "announce.py"]))
    for words in ("Prepare", "Confirm", "the answer to Prepare", "the answer to Confirm"):
        step = next(step for step in failover.steps if f"sends {words} to" in step.words)
        hit = injection_of(failover.spec, Fault("hold-message", 1000, at_point=step.trigger, target="here", draws=1))
        assert (hit.f, hit.time_us, hit.node, hit.error) == ("hold-message", step.time_us, step.node, None)


def test_a_whole_sweep_is_valid_and_claims_no_proof(fencepost, one_step, tmp_path):
    code, output, error = fencepost("campaign", "--sweep", "--faults", "kill,pause", "--jobs", 1, "--store", tmp_path)
    assert code == 0, error
    assert "3 cases at" in output
    assert "0 did not run, 0 did not fire" in " ".join(output.split())
    assert "no proof" in " ".join(output.split())


def test_a_sweep_that_is_cut_short_is_unknown_and_can_be_resumed(one_step, tmp_path):
    sweep = FailoverSweep(DEFAULT, "kill,pause")
    cut = campaign_of(sweep, tmp_path, time_limit_s=1e-9)
    assert (cut.verdict, cut.can_resume) == ("unknown", True)
    assert cut.conclusion().gaps[0].message == "2 of the sweep's 3 cases did not run"
    assert sweep.grid(cut).counts["not run"] == 2
    resumed = run_campaign(replace(cut.config, time_limit_s=None), lambda _: None, make_pool=ThisProcess, resume=True)
    assert (resumed.verdict, resumed.resumed, resumed.done) == ("valid", 1, 3)


def test_a_case_whose_fault_does_not_fire_is_not_valid(one_step, tmp_path):
    sweep = FailoverSweep(DEFAULT, "kill,pause")
    case = sweep.cases[1]
    sweep.cases[1] = case._replace(fault=replace(case.fault, at_point=replace(case.fault.at_point, count=10**6)))
    campaign = campaign_of(sweep, tmp_path)
    assert campaign.named[case.name].verdict == "unknown"
    assert sweep.grid(campaign).counts == dict.fromkeys(CaseState, 0) | {"valid": 2, "not fired": 1}
    assert campaign.verdict == "unknown"
    assert [gap.message for gap in campaign.conclusion().gaps] == [
        f"no case with the fault {case.fault.kind} fired, so it was not swept"
    ]


def test_a_sweep_is_valid_only_if_a_case_of_each_failover_fired(monkeypatch, traced, tmp_path):
    monkeypatch.setattr(subject, "FAILOVERS", {"kraft": (QUORUM_LEADER, BROKER_RESTART)})
    steps = list({(step.time_us, step.node): step for step in traced.steps}.values())[:2]
    monkeypatch.setattr(subject, "trace_failover", lambda one, _: traced._replace(name=one.name, steps=steps))
    sweep = FailoverSweep(DEFAULT, "kill")
    campaign = Campaign(CampaignConfig(sweep, 0, 0, 1, tmp_path))
    for number, case in enumerate(sweep.cases):
        campaign.add(SeedOutcome(number, "valid", case=case.name))

    def miss(name):
        campaign.named[name] = SeedOutcome(0, "unknown", gaps=[Gap(GapKind.NOT_TRIGGERED, "missed")], case=name)

    miss("broker-restart/1/kill")
    assert not sweep.gaps(campaign)
    miss("broker-restart/2/kill")
    assert "no case of the failover broker-restart fired" in campaign.conclusion().gaps[0].message


def test_a_case_with_an_idle_rule_is_not_counted_as_not_fired(one_step, tmp_path):
    sweep = FailoverSweep(DEFAULT, "kill")
    idle = SeedOutcome(0, "unknown", gaps=[Gap(GapKind.IDLE_RULE, "idle")], case=sweep.cases[1].name)
    grid = sweep.grid(Campaign(CampaignConfig(sweep, 0, 0, 1, tmp_path), [idle]))
    assert grid.lines()[0].endswith("1 did not run, 0 did not fire, 1 had nothing to check")


def test_a_sweep_does_not_resume_one_on_another_cluster(one_step, tmp_path):
    cut = campaign_of(FailoverSweep(DEFAULT, "kill"), tmp_path, time_limit_s=1e-9)
    described = replace(cut.config, subject=FailoverSweep(replace(DEFAULT, draws_cluster=False), "kill"))
    assert cut.can_resume
    assert not run_campaign(described, lambda _: None, make_pool=ThisProcess, resume=True).resumed


def test_a_transactional_id_gives_a_sweep_transactions(one_failover):
    [failover] = FailoverSweep(RunSpec(0, producer_properties={"transactional.id": "app"}), "kill").failovers
    assert uses_transactions(failover.spec)


def test_the_failovers_hit_the_partition_of_the_users_workload(monkeypatch, tmp_path):
    monkeypatch.setattr(subject, "FAILOVERS", {"kraft": FAILOVERS["kraft"][2:4]})
    write = {"at": "1s", "client": 0, "f": "produce", "topic": "ledger", "partition": 1, "count": 1, "acks": "all"}
    (tmp_path / "workload.json").write_text(json.dumps([write | {"idempotent": True}]))
    sweep = FailoverSweep(RunSpec(0, workload_kind=str(tmp_path / "workload.json")), "kill")
    assert sweep.left_out == {"group-coordinator": "the workload has no consumer group"}
    assert sweep.failovers[0].spec.schedule[0].target["partition"] == "ledger-1"
    assert sweep.untested(len(sweep.cases)) is None


def test_offsets_in_zookeeper_leave_out_the_coordinator(monkeypatch):
    monkeypatch.setattr(subject, "FAILOVERS", {"zk": FAILOVERS["zk"][3:4]})
    spec = RunSpec(0, "zk", consumer_config={"offsets.storage": "zookeeper"})
    assert list(FailoverSweep(spec).left_out) == ["group-coordinator"]


@pytest.mark.parametrize(("arguments", "seed"), [((), 5), (("--seed", 0), 0)])
def test_a_sweep_of_a_stored_run_has_its_seed_unless_one_is_given(fencepost, scheduled, tmp_path, arguments, seed):
    (tmp_path / "spec.json").write_text(json.dumps(replace(scheduled, seed=5).to_data()))
    options = ("--schedule", tmp_path / "spec.json", "--time-limit", "1ms", "--jobs", 1, "--store", tmp_path)
    assert f"brokers, seed {seed} " in " ".join(fencepost("campaign", "--sweep", *options, *arguments)[1].split())


def test_a_sweep_says_what_a_bug_needs(fencepost, one_step, tmp_path):
    options = ("--bug", "KAFKA-13104", "--bug", "KAFKA-16530", "--time-limit", "1ms", "--jobs", 1, "--store", tmp_path)
    error = " ".join(fencepost("campaign", "--sweep", *options)[2].split())
    assert "KAFKA-13104 needs faults that a sweep does not inject (controller-exception)" in error
    assert "KAFKA-16530" not in error


def test_a_failover_that_does_not_happen_makes_the_sweep_unknown(monkeypatch, tmp_path):
    harmless = QUORUM_LEADER._replace(cause=lambda _, times: [Fault("pause", 10, times.begin_us, target="broker")])
    monkeypatch.setattr(subject, "FAILOVERS", {"kraft": (harmless,)})
    campaign = campaign_of(FailoverSweep(DEFAULT), tmp_path)
    assert campaign.verdict == "unknown"
    assert "quorum-leader did not happen" in campaign.conclusion().gaps[0].message
    assert "quorum-leader did not happen" in subject.grid_of(campaign).lines()


def test_a_failover_that_the_cluster_cannot_have_is_named(monkeypatch):
    monkeypatch.setattr(subject, "FAILOVERS", {"kraft": FAILOVERS["kraft"][::6]})
    assert list(FailoverSweep(RunSpec(0)).left_out) == ["voter-change"]
    sweep = FailoverSweep(RunSpec(0, shape=Shape(controllers=1)))
    assert list(sweep.left_out) == ["quorum-leader", "voter-change"]


@pytest.mark.skipif(not forking.CAN_FORK, reason="it needs fork")
def test_a_forked_case_of_a_schedule_has_the_history_of_its_spec(scheduled, tmp_path):
    sweep = FailoverSweep(scheduled)
    assert [failover.title for failover in sweep.failovers] == ["The fault isolate at 1.758 s"]
    config = CampaignConfig(sweep, 0, 0, 1, tmp_path)
    for planned, case in islice(zip(sweep.cases, sweep.runnable(config), strict=True), 1, 4):
        outcome = pickle.loads(pickle.dumps(case.perform))(config.store_policy)
        whole = run(scheduled.with_schedule([*scheduled.schedule, planned.fault]))
        assert (outcome.verdict, outcome.digest) == ("valid", whole.digest)


def test_a_failure_of_a_forked_case_is_stored_as_an_ordinary_spec(scheduled, tmp_path):
    sweep = FailoverSweep(replace(scheduled, bugs=("VOTE-NOT-FSYNCED",)), "power-loss")
    sweep.cases = [case for case in sweep.cases if case.fault and case.fault.at_point.point == "sent:VoteResponse"]
    [failure] = campaign_of(sweep, tmp_path, until_failure=True).found()
    spec = stored_spec(tmp_path / failure.run_directory)
    assert [fault.kind for fault in spec.schedule] == ["isolate", "power-loss"]
    assert run(spec).digest == failure.digest


@pytest.mark.parametrize(
    ("arguments", "words"),
    [
        (("--runs", 3), "--runs: a sweep has its own cases"),
        (("--branches", 3), "--branches: a sweep has its own cases"),
        (("--duration", "1m"), "--duration: each run of a sweep lasts as long as its failover"),
        (("--clients", 5), "--clients: a sweep has its own six clients"),
        (("--faults", "flap"), "--faults 'flap': in this mode a sweep has kill, "),
        (("--faults", "expire-session"), "in this mode a sweep has"),
    ],
)
def test_a_sweep_refuses_options_that_it_cannot_follow(fencepost, tmp_path, arguments, words):
    code, _, error = fencepost("campaign", "--sweep", "--store", tmp_path, *arguments)
    assert code == 254
    assert words in " ".join(error.split())


@pytest.mark.parametrize(
    ("when", "words"),
    [
        ({"at": "1s"}, "no role moves in this schedule"),
        ({"at_point": {"point": "broker.appended", "count": 10**5}}, "no fault of this schedule is injected"),
    ],
)
def test_a_schedule_without_a_failover_is_refused(fencepost, tmp_path, when, words):
    schedule = tmp_path / "calm.json"
    schedule.write_text(json.dumps([{"kind": "pause", "duration": "1ms", "target": "broker", **when}]))
    code, _, error = fencepost("campaign", "--sweep", "--schedule", schedule, "--duration", "2s", "--store", tmp_path)
    assert code == 254
    assert words in error


@pytest.mark.soak
def test_the_page_has_a_grid_that_leads_to_a_failing_case(fencepost, one_failover, tmp_path):
    options = ("--bug", "VOTE-NOT-FSYNCED", "--faults", "power-loss", "--until-failure", "--no-shrink", "--jobs", 1)
    code, output, _ = fencepost("campaign", "--sweep", *options, "--store", tmp_path, "--json")
    result = json.loads(output)
    assert (code, result["sweep"]["kinds"], result["sweep"]["counts"]["invalid"]) == (1, ["power-loss"], 1)
    page = rewrite_campaign_page(tmp_path / result["summary"])
    with tab(tmp_path / "profile") as browser:
        for width in (1280, 400):
            browser.open(page.as_uri(), width)
            rows = browser.value("document.querySelectorAll('.swept th[scope=row]').length")
            assert rows == len(result["sweep"]["failovers"][0]["steps"])
            assert browser.overflow() == 0
        browser.follow(".swept a.seed")
        assert "INVALID" in browser.value("document.body.textContent")


def test_a_sweep_refutes_the_change_of_a_plugin(monkeypatch, tmp_path):
    monkeypatch.setattr(subject, "FAILOVERS", {"kraft": (BROKER_RESTART,)})
    sweep = FailoverSweep(DEFAULT.with_plugins([ROOT / "examples" / "proposal" / "proposal.py"]), "pause")
    del sweep.cases[4:]
    [failure] = campaign_of(sweep, tmp_path, until_failure=True).found()
    assert failure.first_rule == "WeakIsr"


@pytest.mark.soak
def test_a_sweep_on_dask_has_the_results_of_a_local_one(fencepost, one_step, tmp_path):
    pytest.importorskip("distributed")
    command = ("campaign", "--sweep", "--faults", "kill,pause", "--jobs", 1, "--json", "--keep", "all")
    local = json.loads(fencepost(*command, "--store", tmp_path / "local")[1])
    remote = json.loads(fencepost(*command, "--store", tmp_path / "remote", "--dask", "local")[1])
    assert (remote["verdict"], remote["digest"]) == ("valid", local["digest"])
    assert remote["sweep"]["runs"] == local["sweep"]["runs"]
    assert len(local["sweep"]["runs"]) == 3
