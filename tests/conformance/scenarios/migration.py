"""A cluster migrates from ZooKeeper to KRaft, one restart at a time.

The quorum starts. The brokers restart with the migration enabled, and then in KRaft mode. Finally the controller
restarts without the migration. In between, topics, settings, ACLs, quotas, credentials and producer ids change.

The controller is paused during each broker's first restart until all replicas are in sync, so that it always copies the
same metadata.
"""

from steps.controller import AddAcl, CreateTopic, DeleteTopic, SetConfig, SetCredential, SetQuota
from testbeds.migration import MigrationTestbed

from fencepost.model.migration.mixed_cluster import HYBRID, KRAFT


def run(bed: MigrationTestbed) -> None:
    bed.await_brokers()
    _begin(bed)
    _copy(bed)
    _change(bed)
    _leave_zookeeper(bed)
    bed.note("the controller restarts without the migration")
    bed.restart(bed.controller, KRAFT)
    bed.await_brokers()
    bed.must_administer(bed.brokers[0], CreateTopic("late", (bed.brokers,)))
    bed.await_replicas("orders", "late")
    bed.note_changes()
    bed.note(f"states of the driver: {', '.join(bed.driver_states())}")


def _begin(bed: MigrationTestbed) -> None:
    first, second = bed.brokers
    bed.must_administer(first, CreateTopic("orders", ((first, second), (second, first))))
    bed.must_administer(first, SetConfig("orders", "min.insync.replicas", "2"))
    bed.must_administer(first, AddAcl("User:reader", "READ", "ALLOW", "topic", "orders"))
    for step in (
        SetQuota("user", "alice", "producer_byte_rate", "1000"),
        SetCredential("alice", "first"),
        SetQuota("user", "", "consumer_byte_rate", "2000"),
        SetQuota("client", "reports", "consumer_byte_rate", "3000"),
    ):
        bed.must_administer(first, step)
    bed.note(f"producer id {bed.first_producer_id(second)}")
    bed.await_replicas("orders")
    bed.note_changes()
    bed.set_up(bed.controller, HYBRID)
    bed.start(bed.controller)
    bed.await_driver("WAIT_FOR_BROKERS")
    bed.note_changes()


def _copy(bed: MigrationTestbed) -> None:
    for broker in bed.brokers:
        bed.note(f"broker {broker} restarts with the migration")
        bed.pause(bed.controller)
        bed.restart(broker, HYBRID)
        bed.await_replicas("orders")
        bed.note_znodes()
        bed.resume(bed.controller)
        bed.await_admission(broker)
        if broker == bed.brokers[-1]:
            bed.await_driver("DUAL_WRITE")
            bed.await_mirror()
        # The last broker is unfenced before the copy or after it.
        bed.note_records(in_order=False)
        bed.note_znodes()


def _change(bed: MigrationTestbed) -> None:
    first, second = bed.brokers
    bed.must_administer(first, CreateTopic("payments", ((second, first),), (("retention.ms", "1000"),)))
    bed.must_administer(first, SetConfig("orders", "min.insync.replicas", "1"))
    bed.must_administer(second, AddAcl("User:writer", "READ", "DENY", "topic", "payments"))
    bed.await_replicas("orders", "payments")
    bed.await_mirror()
    bed.note_changes()
    for step in (
        DeleteTopic("payments"),
        SetQuota("user", "alice", "producer_byte_rate", "4000"),
        SetCredential("alice", "second"),
        SetCredential("alice", None),
    ):
        bed.must_administer(second, step)
        bed.await_mirror()
        bed.note_changes()
    bed.must_administer(second, SetQuota("client", "reports", "consumer_byte_rate", None))
    bed.let_time_pass()
    bed.must_administer(second, SetQuota("user", "alice", "producer_byte_rate", "5000"))
    bed.await_mirror()
    bed.note_changes()


def _leave_zookeeper(bed: MigrationTestbed) -> None:
    for broker in bed.brokers:
        bed.note(f"broker {broker} restarts in KRaft mode")
        bed.restart(broker, KRAFT)
        bed.await_admission(broker)
        bed.await_replicas("orders")
        bed.await_mirror()
        bed.note_changes()
        bed.note(f"producer id {bed.first_producer_id(broker)}")
        bed.await_mirror()
        bed.note_changes()
