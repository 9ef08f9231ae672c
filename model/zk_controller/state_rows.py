"""The controller's context as rows of plain data, for the observation `derived-state`."""

from typing import Any

from fencepost.model.zk_controller.context import NON_EXISTENT_REPLICA, ControllerContext


def context_rows(context: ControllerContext) -> dict[str, Any]:
    """Return the rows that mirror znodes. Any entry for a broker or topic makes a row, so that leftovers show."""
    brokers = (*context.live_brokers, *context.shutting_down, *context.on_offline_directories)
    rows: dict[str, Any] = {f"broker/{broker_id}": context.live_brokers.get(broker_id, -1) for broker_id in brokers}
    replicas = (replica[0] for replica, state in context.replica_states.items() if state != NON_EXISTENT_REPLICA)
    partitions = (*context.leadership, *context.partition_states, *context.being_reassigned, *replicas)
    topics = (
        *context.topics,
        *context.assignments,
        *(topic for topic, _ in partitions),
        *context.topics_with_deletion_started,
        *context.topics_ineligible_for_deletion,
    )
    rows.update((f"topic/{topic}", context.topics.get(topic, "")) for topic in dict.fromkeys(topics))
    for partition, state in context.leadership.items():
        name = f"{partition[0]}-{partition[1]}/{context.topics.get(partition[0])}"
        rows[f"replicas/{name}"] = [list(part) for part in context.assignment(partition)]
        rows[f"leadership/{name}"] = [state.leader, state.leader_epoch, state.partition_epoch, list(state.isr)]
    return rows
