"""Describes the model's fencing checks in Kafka's terms. Their own names are those of modules and methods."""

_ALTER_PARTITION = {
    "is_stale_broker_epoch": "AlterPartition with an old broker epoch",
    "error_for_epochs_ahead": "AlterPartition with newer epochs than its own",
    "is_stale_leader_epoch": "AlterPartition with an old leader epoch",
    "is_stale_partition_epoch": "AlterPartition with an old partition epoch",
}
_CONTROL_REQUESTS = {
    "is_stale_broker_epoch": "a controller's request with an old broker epoch",
    "is_stale_leader_epoch": "LeaderAndIsr with an old leader epoch",
}
#: The beginning of a check's name -> the component that makes the check, and what each of its methods refuses.
_COMPONENTS = {
    "broker.groups.": (
        "A group coordinator",
        {
            "is_other_generation": "a member of another generation",
            "is_stale_epoch": "a commit with a wrong member epoch",
            "is_fenced_epoch": "a heartbeat with a wrong member epoch",
            "is_fenced_instance": "a static member that was replaced",
            "is_illegal_generation": "a commit of another generation",
        },
    ),
    "broker.partition": (
        "A replica",
        {
            "epoch_error": "a request with another leader epoch",
            "is_fenced": "a producer with an old epoch",
            "is_coordinator_fenced": "a marker of a replaced transaction coordinator",
        },
    ),
    "broker.share.": (
        "A share group's coordinator",
        {
            "is_stale_leader": "a replaced partition leader",
            "is_stale_state": "a write with an old state epoch",
            "is_fenced_member": "a member with a wrong epoch",
        },
    ),
    "controller.": (
        "The KRaft controller",
        {
            **_ALTER_PARTITION,
            "is_stale_heartbeat": "a heartbeat with an old broker epoch",
            "is_fenced_or_shutting_down": "an ISR with a broker that is fenced or shutting down",
            "is_other_incarnation": "an ISR with a broker that has restarted since",
        },
    ),
    "metadata.": ("A leader", {"is_stale_incarnation": "a follower with an old broker epoch"}),
    "migration.hybrid_requests.": ("A migrating broker", _CONTROL_REQUESTS),
    "migration.": (
        "The controller of a migration",
        {
            "is_outdated": "work that was queued in another quorum epoch",
            "is_claimed_since": "to take /controller from a later KRaft controller",
        },
    ),
    "raft.": ("A Raft replica", {"is_stale_epoch": "a message of an old epoch"}),
    "zk_broker.": (
        "A broker on ZooKeeper",
        {
            **_CONTROL_REQUESTS,
            "is_stale_leader_and_isr": "LeaderAndIsr from a replaced controller",
            "is_stale_update_metadata": "UpdateMetadata from a replaced controller",
            "is_stale_stop_replica": "StopReplica from a replaced controller",
            "is_stale_stop": "StopReplica with an old leader epoch",
        },
    ),
    "zk_controller.isr_propagation.": ("A leader", {"is_stale_version": "to change an ISR with an old znode version"}),
    "zk_controller.": (
        "The controller on ZooKeeper",
        {
            **_ALTER_PARTITION,
            "is_stale_shutdown": "ControlledShutdown with an old broker epoch",
            "is_of_later_controller": "to change a partition that a later controller has written",
        },
    ),
    "zookeeper.": (
        "A ZooKeeper server",
        {
            "is_ahead_of_leader": "to lead a follower that has a newer log",
            "is_behind_client": "a client that has seen a later zxid",
        },
    ),
}
UNKNOWN_CHECK = "A check that this release of Fencepost does not know."


def describe_check(name: str) -> str:
    """Return a sentence for a check such as `raft.core.is_stale_epoch`."""
    method = name.rpartition(".")[2]
    for prefix, (component, refusals) in _COMPONENTS.items():
        if name.startswith(prefix) and method in refusals:
            return f"{component} refuses {refusals[method]}."
    return UNKNOWN_CHECK
