"""Changes of a quorum's voters, on two real controllers and in the model: the same answers, leaders, voters and control
records; and how Kafka's quorum of two locks itself out."""

from typing import Any

import pytest

pytest.importorskip("kio", reason="kio is not installed, so nothing can be asked of a real Kafka")

from real_kafka import VERSIONS
from real_voters import RealVoters
from scenarios.processes import Processes
from sequences import jars_or_skip
from voter_steps import FETCH_TIMEOUT_S, FIRST, SECOND, STORY, Change, Standing

from fencepost.harness.simulation.timing import physics
from fencepost.histories.recorder import Recorder
from fencepost.model.bugs.catalogue import composer_with
from fencepost.model.cluster.kraft_cluster import KRaftCluster
from fencepost.model.configuration.effective import effective_config
from fencepost.model.configuration.shape import Shape
from fencepost.model.kernel.node import Node
from fencepost.model.protocol.controller import AdminRequest
from fencepost.model.protocol.raft import CONTROL_RECORDS

_PATIENCE_S = 120.0
#: A leader without followers gives up after 1.5 times as long, and who hears of none wants an election before.
_LONG_S = FETCH_TIMEOUT_S * 2.5


class Asker(Node):
    """Asks one question at a time."""

    def on_start(self) -> None:
        self.answers: list[Any] = []

    def on_answer(self, response: Any) -> None:
        self.answers.append(response)


class ModelVoters:
    """The same two controllers; there is a broker, too, of whom nobody hears."""

    def __init__(self, *bugs: str) -> None:
        config = effective_config("kafka-defaults", {
            "fencepost.quorum.dynamic": "true", "controller.quorum.fetch.timeout.ms": str(FETCH_TIMEOUT_S * 1000)}, 1)
        self._cluster = KRaftCluster(
            1, Shape(controllers=1, brokers=1, clients=1), config.kafka, config.client, physics("kafka-defaults"),
            composer_with(bugs, "kraft"), Recorder())
        self._asker = Asker(3000, "asker", self._cluster.simulation, self._cluster.network)
        self._cluster.start()
        self._asker.start()
        assert self._cluster.add_controller() == SECOND

        self.kill = self._cluster.kill

    def start_both(self) -> None:
        for node in (FIRST, SECOND):
            self._cluster.start_node(node)

    def now_s(self) -> float:
        return self._cluster.now_us / 1e6

    def let_time_pass(self) -> None:
        self._cluster.run_until(self._cluster.now_us + 10_000)

    def ask(self, change: Change) -> str:
        cluster, asker = self._cluster, self._asker
        known = change.right_directory and change.node in cluster.controllers
        directory = cluster.directory_of(change.node) if known else "nobody's"
        request = AdminRequest("add-controller" if change.adds else "remove-controller", {
            "node_id": change.node, "directory_id": directory})
        asker.answers.clear()
        asker.request(change.asked, "question", request, 60_000_000, asker.on_answer)
        while not asker.answers:
            self.let_time_pass()
        return asker.answers[0].error or "ok"

    def standing(self) -> Standing | None:
        leaders = self._cluster.roles()["raft-leader"]
        return Standing(leaders[0], tuple(sorted(self._cluster.voters()))) if leaders else None

    def control_records(self, leader: int) -> list[str]:
        raft = self._cluster.nodes[leader].raft
        assert raft is not None
        batches = raft.log.read(0, raft.log_end_offset, raft.log_end_offset)
        return [type(record).__name__ for batch in batches for record in batch.records
                if isinstance(record, CONTROL_RECORDS)]


Voters = ModelVoters | RealVoters


def until(quorum: Voters, standing: Standing) -> None:
    """Until the quorum stands so."""
    deadline_s = quorum.now_s() + _PATIENCE_S
    while quorum.standing() != standing:
        assert quorum.now_s() < deadline_s, f"{quorum.standing()} instead of {standing}"
        quorum.let_time_pass()


def lasts(quorum: Voters, standing: Standing | None) -> bool:
    """Whether the quorum stands so for much longer than any time-out of its."""
    end_s = quorum.now_s() + _LONG_S
    while quorum.now_s() < end_s:
        if quorum.standing() != standing:
            return False
        quorum.let_time_pass()
    return True


def come_and_go(quorum: Voters) -> list[object]:
    """What comes of each step. Kafka asks for patience where a new voter has not caught up: then it is asked again."""
    lines: list[object] = []
    until(quorum, Standing(FIRST, (FIRST,)))
    for change, standing in STORY:
        error = quorum.ask(change)
        while error == "REQUEST_TIMED_OUT" and change.node in (FIRST, SECOND):
            quorum.let_time_pass()
            error = quorum.ask(change)
        until(quorum, standing)
        lines.append((change, error))
    return [*lines, quorum.control_records(SECOND)]


def remove_leader(quorum: Voters) -> list[object]:
    """The leader of two voters is removed while the other is down, which comes back after that request: the answer, and
    whether the leader goes on without followers, and as no voter."""
    quorum.ask(Change(SECOND, True, FIRST))
    until(quorum, Standing(SECOND, (FIRST, SECOND)))
    quorum.kill(FIRST)
    error = quorum.ask(Change(SECOND, False, SECOND))
    alone = lasts(quorum, Standing(SECOND, (FIRST,)))
    quorum.start_both()
    return [error, alone, lasts(quorum, Standing(SECOND, (FIRST,)))]


def lock_out(quorum: Voters) -> bool:
    """The same, but the leader is started anew before the other one has heard of it: whether nobody leads any more."""
    quorum.kill(SECOND)
    until(quorum, Standing(FIRST, (FIRST,)))
    quorum.start_both()
    while quorum.ask(Change(FIRST, True, SECOND)) != "DUPLICATE_VOTER":
        quorum.let_time_pass()
    quorum.kill(SECOND)
    quorum.ask(Change(FIRST, False, FIRST))
    quorum.kill(FIRST)
    quorum.start_both()
    return lasts(quorum, None)


#: What Kafka does, and the clean model does not.
FLAWS = ("ONLY-VOTER-AWAY", "REMOVED-LEADER-STAYS", "REMOVED-LEADER-NEEDED")


@pytest.mark.conformance
@pytest.mark.parametrize("version", VERSIONS)
def test_voters_come_and_go_alike(version: str) -> None:
    jars_or_skip(version)
    model = ModelVoters(*FLAWS)
    expected = come_and_go(model), remove_leader(model), lock_out(model)
    assert expected[1:] == (["REQUEST_TIMED_OUT", True, True], True)
    with Processes() as processes:
        real = RealVoters(version, processes)
        assert (come_and_go(real), remove_leader(real), lock_out(real)) == expected


def test_the_clean_model_has_none_of_these_flaws() -> None:
    model = ModelVoters()
    come_and_go(model)
    assert remove_leader(model)[1:] == [False, False]
    until(model, Standing(FIRST, (FIRST,)))
    assert not lock_out(model)
