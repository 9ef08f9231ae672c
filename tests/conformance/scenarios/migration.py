"""A cluster moves from ZooKeeper to KRaft, one process at a time: the quorum starts, the brokers restart with the
migration enabled, then in KRaft mode, and the controller without the migration. In between topics, settings, ACLs,
quotas, credentials and producer ids change.

While a broker joins in, the quorum has to wait until all replicas are in sync, so that it copies the same each time.
"""

from scenarios.migration_stage import MigrationStage
from steps import AddAcl, CreateTopic, DeleteTopic, SetConfig, SetCredential, SetQuota

from fencepost.model.migration.steps import HYBRID, KRAFT


def play(stage: MigrationStage) -> None:
    stage.await_brokers()
    _begin(stage)
    _copy(stage)
    _change(stage)
    _leave_zookeeper(stage)
    stage.tell("the controller restarts without the migration")
    stage.restart(stage.controller, KRAFT)
    stage.await_brokers()
    stage.provide(stage.brokers[0], CreateTopic("late", (stage.brokers,)))
    stage.await_replicas("orders", "late")
    stage.tell_changes()
    stage.tell(f"states of the driver: {', '.join(stage.driver_states())}")


def _begin(stage: MigrationStage) -> None:
    first, second = stage.brokers
    stage.provide(first, CreateTopic("orders", ((first, second), (second, first))))
    stage.provide(first, SetConfig("orders", "min.insync.replicas", "2"))
    stage.provide(first, AddAcl("User:reader", "READ", "ALLOW", "topic", "orders"))
    for step in (SetQuota("user", "alice", "producer_byte_rate", "1000"), SetCredential("alice", "first"),
                 SetQuota("user", "", "consumer_byte_rate", "2000"),
                 SetQuota("client", "reports", "consumer_byte_rate", "3000")):
        stage.provide(first, step)
    stage.tell(f"producer id {stage.first_producer_id(second)}")
    stage.await_replicas("orders")
    stage.tell_changes()
    stage.set_up(stage.controller, HYBRID)
    stage.start(stage.controller)
    stage.await_driver("WAIT_FOR_BROKERS")
    stage.tell_changes()


def _copy(stage: MigrationStage) -> None:
    for broker in stage.brokers:
        stage.tell(f"broker {broker} restarts with the migration")
        stage.pause(stage.controller)
        stage.restart(broker, HYBRID)
        stage.await_replicas("orders")
        stage.tell_znodes()
        stage.resume(stage.controller)
        stage.await_admission(broker)
        if broker == stage.brokers[-1]:
            stage.await_driver("DUAL_WRITE")
            stage.await_mirror()
        # The last broker is unfenced before the copy or after it.
        stage.tell_records(in_order=False)
        stage.tell_znodes()


def _change(stage: MigrationStage) -> None:
    first, second = stage.brokers
    stage.provide(first, CreateTopic("payments", ((second, first),), (("retention.ms", "1000"),)))
    stage.provide(first, SetConfig("orders", "min.insync.replicas", "1"))
    stage.provide(second, AddAcl("User:writer", "READ", "DENY", "topic", "payments"))
    stage.await_replicas("orders", "payments")
    stage.await_mirror()
    stage.tell_changes()
    for step in (DeleteTopic("payments"), SetQuota("user", "alice", "producer_byte_rate", "4000"),
                 SetCredential("alice", "second"), SetCredential("alice", None)):
        stage.provide(second, step)
        stage.await_mirror()
        stage.tell_changes()
    stage.provide(second, SetQuota("client", "reports", "consumer_byte_rate", None))
    stage.let_time_pass()
    stage.provide(second, SetQuota("user", "alice", "producer_byte_rate", "5000"))
    stage.await_mirror()
    stage.tell_changes()


def _leave_zookeeper(stage: MigrationStage) -> None:
    for broker in stage.brokers:
        stage.tell(f"broker {broker} restarts in KRaft mode")
        stage.restart(broker, KRAFT)
        stage.await_admission(broker)
        stage.await_replicas("orders")
        stage.await_mirror()
        stage.tell_changes()
        stage.tell(f"producer id {stage.first_producer_id(broker)}")
        stage.await_mirror()
        stage.tell_changes()
