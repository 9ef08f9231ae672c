"""MISSED-VOTERS: a controller that has truncated its log misses two voter changes, and two controllers commit.

1. The active controller is cut off, and appends a topic with 200 partitions that is never committed.
2. Its successor removes it from the voters, and adds a fourth controller.
3. It returns, truncates and catches up, but keeps the old voters.
4. It is cut off again with one old voter, which elects it. Both leaders acknowledge the creation of the same topic.

The control has no uncommitted topic.
"""

from contextlib import suppress
from datetime import timedelta

from fencepost.harness.engines.servers.connection.wire import schema
from fencepost.harness.spec.topics import TOPICS
from fencepost.harness.tools.real_time.kafka.clients.process import ClientProcess
from fencepost.harness.tools.real_time.kafka.clients.share_workload import write
from fencepost.harness.tools.real_time.kafka.managed.directed import StepFailed
from fencepost.harness.tools.real_time.kafka.managed.dynamic_quorum import DynamicQuorumCluster, QuorumView
from fencepost.harness.tools.real_time.kafka.reproductions.stage import TOPIC, Stage
from fencepost.histories.event import INFO, INVOKE, OK
from fencepost.histories.workload import Op
from fencepost.model.protocol import errors

#: Without NoOpRecords, only the script moves the offsets. The timeouts are for a busy machine.
IDLE_QUORUM = {
    "metadata.max.idle.interval.ms": "0",
    "controller.quorum.fetch.timeout.ms": "6000",
    "controller.quorum.election.timeout.ms": "3000",
    "broker.session.timeout.ms": "60000",
}
_TAIL_PARTITIONS = 200
#: Less than their records need, and more than an election writes.
_TAIL_BYTES = 5_000
#: Several elections fit into this time.
_ELECTION_S = 45.0
#: Well above controller.quorum.request.timeout.ms.
_REQUEST_S = 6.0


def missed_voters(stage: Stage) -> None:
    """Reproduce the flaw by which a removed controller is elected beside the real leader."""
    cluster = stage.cluster
    assert isinstance(cluster, DynamicQuorumCluster)
    *voters, added = cluster.controllers
    administrator = ClientProcess(1, len(cluster.client_ids), cluster.clock, cluster.recorder)

    def settled(candidates: list[int], replicas: list[int]) -> QuorumView:
        views: list[QuorumView | None] = []

        def is_settled() -> bool:
            views.append(view := cluster.view_of(*candidates))
            return view is not None and view.caught_up.issuperset(replicas)

        stage.wait(f"a leader among {candidates} has brought {replicas} up to date", is_settled)
        assert views[-1] is not None
        return views[-1]

    stage.must(0, write(TOPIC, 0) | Op(insist=True))
    old = settled(voters, [*voters, added]).leader
    others = [node for node in voters if node != old]
    isolation = stage.inject("isolate", old)
    if not stage.is_control:
        _create(administrator, cluster, old, "wide", _TAIL_PARTITIONS)
        if cluster.log_bytes(old) <= cluster.log_bytes(others[0]) + _TAIL_BYTES:
            raise StepFailed(f"controller {old} has not appended the topic")
    new = settled(others, [*others, added]).leader
    (voting,) = (node for node in others if node != new)
    stage.wait(f"controller {old} is no voter", lambda: cluster.change_voter(new, old, is_voter=False))
    stage.wait(f"controller {added} is a voter", lambda: cluster.change_voter(new, added, is_voter=True))
    # Another flaw ends the leader if the removed voter still answers a BeginQuorumEpoch, so let that time out.
    stage.happens(lambda: False, _REQUEST_S)
    stage.end(isolation)
    settled([new], [*voters, added])
    # The removed controller needs the vote of `voting`, so that must not get a record more.
    for node in (voting, old):
        for other in (new, added, *cluster.brokers):
            stage.inject("link", node, other={"role": "node", "id": other})
    is_split = stage.happens(lambda: cluster.view_of(old), _ELECTION_S)
    for leader in (new, old) if is_split else (new,):
        if not _create(administrator, cluster, leader, TOPICS[1], 1):
            raise StepFailed(f"controller {leader} leads, but has not created a topic")
    stage.heal()


def _create(process: ClientProcess, cluster: DynamicQuorumCluster, node: int, name: str, partitions: int) -> bool:
    """Ask one controller for a topic, as a broker would for a client. Record that, and return whether it succeeded."""
    api, value = schema("create_topics", 7), {"partitions": partitions, "replication_factor": 1, "configs": {}}
    topic = api.CreatableTopic(name=name, num_partitions=partitions, replication_factor=1, assignments=(), configs=())
    error = errors.TIMED_OUT
    process.write(INVOKE, "create-topic", name, value)
    with suppress(OSError):
        (answer,) = cluster.ask(node, api.CreateTopicsRequest(topics=(topic,), timeout=timedelta(seconds=30))).topics
        if not answer.error_code:
            process.write(OK, "create-topic", name, value | {"topic_id": str(answer.topic_id)})
            return True
        error = answer.error_code.name.upper()
    process.write(INFO, "create-topic", name, value, error)  # A leader that resigns may have appended it.
    return False
