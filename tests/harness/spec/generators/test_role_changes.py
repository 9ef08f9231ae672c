"""The role episodes of default seeds: each node's steps happen, a correct cluster passes, and flaws are found."""

from itertools import islice, product

import pytest

from fencepost.harness.judging.run import run
from fencepost.harness.simulation.execution import Execution
from fencepost.harness.spec.contents import has_role_episodes
from fencepost.harness.spec.run_spec import RunSpec
from fencepost.harness.spec.validation import check_spec
from fencepost.model.bugs.catalogue import all_bugs
from fencepost.nemesis.generators import role_episodes
from fencepost.nemesis.generators.holders import BrokerHolder, QuorumHolder
from fencepost.nemesis.generators.role_episodes import EPISODES, ROLE_SEEDS
from fencepost.nemesis.generators.themes import PERIOD, theme_of


def role_specs(mode, count, **fields):
    specs = (RunSpec(seed, mode, draws_cluster=True, **fields) for seed in range(count * PERIOD))
    return islice(filter(has_role_episodes, specs), count)


def test_role_episodes_take_no_themes_seed():
    assert [theme_of(seed) for seed in ROLE_SEEDS] == [None, None]


@pytest.mark.parametrize(
    "fields", [{"draws_cluster": False}, {"draw_from": "kill"}, {"mode": "migration"}, {"faults": []}]
)
def test_only_a_generated_cluster_with_all_faults_has_them(fields):
    assert has_role_episodes(RunSpec(ROLE_SEEDS[0], draws_cluster=True))
    assert not has_role_episodes(RunSpec(ROLE_SEEDS[0], **{"draws_cluster": True} | fields))


@pytest.mark.slow
@pytest.mark.parametrize("mode", ["kraft", "zk"])
def test_a_few_seeds_have_each_episode_for_each_holder(mode, monkeypatch):
    added, add_episode = set(), role_episodes.add_episode

    def note(opening, episode, holder, changes):
        add_episode(opening, episode, holder, changes)
        if opening.now_us < opening.timing.end_us * 3 // 4:
            added.add((episode, type(holder)))

    monkeypatch.setattr(role_episodes, "add_episode", note)
    for spec in role_specs(mode, 20):
        check_spec(Execution(spec).spec, "the seed")
    assert added == set(product(EPISODES, (BrokerHolder, QuorumHolder)))


@pytest.mark.slow
@pytest.mark.parametrize("workload", ["tiered", "share", "transactions"])
def test_no_episode_writes_to_an_internal_topic_or_trims_it(workload):
    for spec in role_specs("kraft", 3, workload_kind=workload):
        changes = [one for one in Execution(spec).spec.operations if one.f in ("produce", "delete-records")]
        assert [one for one in changes if one.topic.startswith("__")] == []


@pytest.mark.soak
@pytest.mark.parametrize("mode", ["kraft", "zk"])
def test_a_correct_cluster_passes_them(mode):
    assert {run(spec).verdict for spec in role_specs(mode, 6)} == {"valid"}


@pytest.mark.soak
@pytest.mark.parametrize("bug_id", ["GROUP-ELECTED-TWICE", "KAFKA-20734", "REVIVED-SETTING", "INHERITED-LOG-START"])
def test_they_find_a_flaw_that_reading_has_found(bug_id):
    bug = all_bugs()[bug_id]
    results = map(run, role_specs("kraft", 40, bugs=(bug_id,), workload_kind=bug.workload))
    assert any(rule in bug.rules for result in results for checked in result.results for rule in checked.counts)
