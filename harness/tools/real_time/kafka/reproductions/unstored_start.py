"""KIP-932: a share group with the default `latest` loses the records that it holds before its first acknowledgement.

1. A member gets its first records, and has not acknowledged them yet.
2. The broker is killed, and starts again. No start offset is stored, so it starts the group at the end of the log.
3. A new member gets later records, but never those of step 1.

In the control, the member accepts one earlier record, which stores the start offset.
"""

from fencepost.harness.spec.generators.share_groups import SHARE_GROUPS
from fencepost.harness.tools.real_time.kafka.clients.share_workload import drain, write
from fencepost.harness.tools.real_time.kafka.reproductions.stage import TOPIC, Stage
from fencepost.histories.workload import Op

#: Kafka's default.
LOCK_MS = 30_000
_WRITER, _FIRST_MEMBER, _SECOND_MEMBER = range(3)
_GROUP = SHARE_GROUPS[0]
_POLL = Op(group=_GROUP, topics=[TOPIC])


def unstored_start(stage: Stage) -> None:
    """Reproduce the flaw by which a share group loses records before its first acknowledgement."""

    def gets_records(client: int, accepts: bool) -> bool:
        """Write a record, and poll once. Only a record that follows the leader's first fetch is delivered."""
        stage.must(_WRITER, write(TOPIC, 0) | Op(insist=True))
        member = stage.clients[client].share_member
        with stage.cluster.host(stage.cluster.client_ids[client]).entered():
            records = member.poll(_POLL)
        if records and accepts:
            member.acknowledge(_GROUP, records)
        return bool(records)

    if stage.is_control:
        stage.wait("the member has accepted a record", lambda: gets_records(_FIRST_MEMBER, accepts=True))
    stage.wait("the member holds a record", lambda: gets_records(_FIRST_MEMBER, accepts=False))
    stage.inject("kill", stage.cluster.brokers[0])
    stage.clients[_FIRST_MEMBER].share_member.crash()
    stage.heal()
    stage.wait("a new member gets a record", lambda: gets_records(_SECOND_MEMBER, accepts=True))
    stage.must(_SECOND_MEMBER, drain(_GROUP, [TOPIC], LOCK_MS * 1_000) | Op(partition_count=0))
