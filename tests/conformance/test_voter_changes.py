"""Changes of a quorum's voters must give the same answers, leaders, voters and control records on both sides.

This also shows how Kafka's quorum of two locks itself out.
"""

from typing import Any

import pytest

pytest.importorskip("kio", reason="kio is not installed, so real Kafka cannot be tested")

from real_side.processes import Processes
from real_side.voters import RealVoters
from sequences.settings import jars_or_skip
from steps.voters import CHANGES, FETCH_TIMEOUT_S, FIRST, SECOND, Change, VotersStatus
from suite.exhaustive import first_or_all

from fencepost.harness.spec.timing import latencies
from fencepost.histories.recorder import Recorder
from fencepost.model.bugs.catalogue import composer_with
from fencepost.model.cluster.kraft_cluster import KRaftCluster
from fencepost.model.cluster.simulated_cluster import ClusterSetup
from fencepost.model.configuration.effective import effective_config
from fencepost.model.configuration.shape import Shape
from fencepost.model.kernel.node import Node
from fencepost.model.protocol.controller import AdminRequest
from fencepost.model.protocol.raft import CONTROL_RECORDS

_PATIENCE_S = 120.0
#: Longer than any timeout: a leader without followers resigns after 1.5 fetch timeouts.
_LONG_S = FETCH_TIMEOUT_S * 2.5


class Asker(Node):
    """Sends one request at a time."""

    def on_start(self) -> None:
        self.answers: list[Any] = []

    def on_answer(self, response: Any) -> None:
        self.answers.append(response)


class ModelVoters:
    """The model's two controllers. There is also a broker, which plays no part."""

    def __init__(self, *bugs: str) -> None:
        config = effective_config(
            "kafka-defaults",
            {"fencepost.quorum.dynamic": "true", "controller.quorum.fetch.timeout.ms": str(FETCH_TIMEOUT_S * 1000)},
            1,
        )
        self._cluster = KRaftCluster(
            ClusterSetup(
                1,
                Shape(controllers=1, brokers=1, clients=1),
                config.kafka,
                config.client,
                latencies("kafka-defaults"),
                composer_with(bugs, "kraft"),
                Recorder(),
            )
        )
        self._asker = Asker(3000, "asker", self._cluster.simulation, self._cluster.network)
        self._cluster.start()
        self._asker.start()
        assert self._cluster.add_controller() == SECOND

        self.kill = self._cluster.kill

    def start_all(self) -> None:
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
        request = AdminRequest(
            "add-controller" if change.adds else "remove-controller",
            {"node_id": change.node, "directory_id": directory},
        )
        asker.answers.clear()
        asker.request(change.asked, "question", request, 60_000_000, asker.on_answer)
        while not asker.answers:
            self.let_time_pass()
        return asker.answers[0].error or "ok"

    def status(self) -> VotersStatus | None:
        leaders = self._cluster.roles()["raft-leader"]
        return VotersStatus(leaders[0], tuple(sorted(self._cluster.voters()))) if leaders else None

    def control_records(self, leader: int) -> list[str]:
        raft = self._cluster.nodes[leader].raft
        assert raft is not None
        batches = raft.log.read(0, raft.log_end_offset, raft.log_end_offset)
        return [
            type(record).__name__
            for batch in batches
            for record in batch.records
            if isinstance(record, CONTROL_RECORDS)
        ]


Voters = ModelVoters | RealVoters


def until(quorum: Voters, status: VotersStatus) -> None:
    """Wait until the quorum has that status."""
    deadline_s = quorum.now_s() + _PATIENCE_S
    while quorum.status() != status:
        assert quorum.now_s() < deadline_s, f"{quorum.status()} instead of {status}"
        quorum.let_time_pass()


def lasts(quorum: Voters, status: VotersStatus | None) -> bool:
    """Return whether the quorum keeps that status for longer than any of its timeouts."""
    end_s = quorum.now_s() + _LONG_S
    while quorum.now_s() < end_s:
        if quorum.status() != status:
            return False
        quorum.let_time_pass()
    return True


def apply_changes(quorum: Voters) -> list[object]:
    """Run `CHANGES` and return the outcomes. An addition that times out is retried, because the voter may still lag."""
    lines: list[object] = []
    until(quorum, VotersStatus(FIRST, (FIRST,)))
    for change, status in CHANGES:
        error = quorum.ask(change)
        while error == "REQUEST_TIMED_OUT" and change.node in (FIRST, SECOND):
            quorum.let_time_pass()
            error = quorum.ask(change)
        until(quorum, status)
        lines.append((change, error))
    return [*lines, quorum.control_records(SECOND)]


def remove_leader(quorum: Voters) -> list[object]:
    """Remove the leader of two voters while the other is down, then start the other.

    Return the error, whether the leader stays without followers, and whether it stays although it is not a voter.
    """
    quorum.ask(Change(SECOND, True, FIRST))
    until(quorum, VotersStatus(SECOND, (FIRST, SECOND)))
    quorum.kill(FIRST)
    error = quorum.ask(Change(SECOND, False, SECOND))
    alone = lasts(quorum, VotersStatus(SECOND, (FIRST,)))
    quorum.start_all()
    return [error, alone, lasts(quorum, VotersStatus(SECOND, (FIRST,)))]


def lock_out(quorum: Voters) -> bool:
    """Remove the leader and restart it before the other voter learns of it. Return whether no leader is elected."""
    quorum.kill(SECOND)
    until(quorum, VotersStatus(FIRST, (FIRST,)))
    quorum.start_all()
    while quorum.ask(Change(FIRST, True, SECOND)) != "DUPLICATE_VOTER":
        quorum.let_time_pass()
    quorum.kill(SECOND)
    quorum.ask(Change(FIRST, False, FIRST))
    quorum.kill(FIRST)
    quorum.start_all()
    return lasts(quorum, None)


#: The flaws that Kafka has and the clean model does not.
FLAWS = ("ONLY-VOTER-AWAY", "REMOVED-LEADER-STAYS", "REMOVED-LEADER-NEEDED", "VOTER-CHANGE-MISDIRECTED")
#: The releases that are known to have them.
VERSIONS = ("4.1.0", "4.0.0")


@pytest.mark.conformance
@pytest.mark.parametrize("version", first_or_all(VERSIONS))
def test_voters_come_and_go_alike(version: str) -> None:
    jars_or_skip(version)
    model = ModelVoters(*FLAWS)
    expected = apply_changes(model), remove_leader(model), lock_out(model)
    assert expected[1:] == (["REQUEST_TIMED_OUT", True, True], True)
    with Processes() as processes:
        real = RealVoters(version, processes)
        assert (apply_changes(real), remove_leader(real), lock_out(real)) == expected


def test_the_clean_model_has_none_of_these_flaws() -> None:
    model = ModelVoters()
    apply_changes(model)
    assert remove_leader(model)[1:] == [False, False]
    until(model, VotersStatus(FIRST, (FIRST,)))
    assert not lock_out(model)
