"""Admin requests in ZooKeeper mode (ZkAdminManager, AdminZkClient, AclAuthorizer).

Each request writes znodes that the controller or the brokers watch. The active controller's broker creates and deletes
topics, but outside the controller's thread and without its epoch check. It writes under /brokers/topics or
/admin/delete_topics, and responds when the controller has acted, or with REQUEST_TIMED_OUT. Any broker may change
configurations and ACLs. A sequential znode under /config/changes or /kafka-acl-changes notifies the others.

The model is more careful than 3.9 in two ways, so that no update is lost. It writes topic and configuration znodes by
compare-and-set. And it acknowledges a deletion when the topic's znode is gone, not when this broker's cache has dropped
the topic (in between, a creation would get TOPIC_ALREADY_EXISTS). It reads that znode once its own controller is
no longer working on the topic (ZK-LOST-SETTING, ZK-EARLY-DELETION).

Not modelled: Kafka refuses a creation while the name is under /admin/delete_topics (AdminZkClient.validateTopicCreate).
Its controller also takes back partitions that were added just as it queued the topic for deletion.
"""

from typing import Any, Protocol

from fencepost.model.configuration.modelled import KafkaConfig
from fencepost.model.controller.client_control import client_setting
from fencepost.model.controller.configuration_control import is_legal_topic_name, is_valid_config
from fencepost.model.kernel.node import Node
from fencepost.model.metadata.placement import Placement
from fencepost.model.protocol import errors
from fencepost.model.protocol import zookeeper as zk
from fencepost.model.protocol.controller import AdminResponse
from fencepost.model.zk_controller import znodes
from fencepost.model.zk_controller.admin_changes import (
    added_entry,
    changed_setting,
    more_partitions,
    removed_entry,
    striped,
)
from fencepost.model.zk_controller.controller import ZkController
from fencepost.model.zk_controller.election_events import AdminCallback
from fencepost.model.zk_controller.kafka_zk_client import KafkaZkClient, ZkOutcome
from fencepost.model.zk_controller.metadata_records import offset_of
from fencepost.model.zk_controller.znode_update import ZnodeUpdate

#: How often the progress of a topic creation or deletion is checked.
POLL_US = 5_000


class TopicView(Protocol):
    """The metadata that the broker has received in UpdateMetadata requests."""

    def has_leaders(self, topic: str, partitions: int) -> bool:
        """Whether that many partitions of the topic have leaders."""


class ZkAdminManager:
    """Executes the operations of `AdminRequest`. The process has already authorized them."""

    def __init__(
        self,
        node: Node,
        config: KafkaConfig,
        client: KafkaZkClient,
        controller: ZkController,
        view: TopicView,
    ) -> None:
        self._node = node
        self._config = config
        self._client = client
        self._controller = controller
        self._view = view
        self._stream = node.simulation.streams(f"zk admin {node.node_id}")
        self._operations = {
            "create-topic": self._create_topic,
            "delete-topic": self._delete_topic,
            "create-partitions": self._create_partitions,
            "alter-config": self._alter_config,
            "create-acl": self._create_acl,
            "delete-acl": self._delete_acl,
            "alter-client": self._alter_client,
            "elect-leader": controller.elect_leader,
            "reassign": controller.reassign,
        }

    def execute(self, operation: str, arguments: dict[str, Any], done: AdminCallback) -> None:
        """Execute an operation, and call `done(response)` exactly once."""
        handler = self._operations.get(operation)
        if handler is None:
            done(AdminResponse(errors.INVALID_REQUEST))
        elif operation in ("create-topic", "delete-topic", "create-partitions") and not self._controller.is_active:
            done(AdminResponse(errors.NOT_CONTROLLER))
        else:
            handler(arguments, done)

    def update(self, client: KafkaZkClient, path: str, *how: Any) -> ZnodeUpdate:
        """Create the update of a znode. A migrating broker overrides this."""
        return ZnodeUpdate(client, path, *how)

    # --- creating a topic -------------------------------------------------------------------------------------------

    def _create_topic(self, arguments: dict[str, Any], done: AdminCallback) -> None:
        name, configs = arguments["name"], arguments.get("configs") or {}
        if not is_legal_topic_name(name):
            done(AdminResponse(errors.INVALID_TOPIC_EXCEPTION))
        elif not all(is_valid_config("topic", key, str(configs[key])) for key in configs):
            done(AdminResponse(errors.INVALID_CONFIG))
        else:
            reads: list[zk.Operation] = [zk.ExistsOp(znodes.topic_path(name)), zk.GetChildrenOp(znodes.BROKER_IDS)]
            self._client.request_all(reads, self._place_topic, arguments, done)

    def _place_topic(self, outcomes: list[ZkOutcome], arguments: dict[str, Any], done: AdminCallback) -> None:
        if outcomes[0].result.error is None:
            done(AdminResponse(errors.TOPIC_ALREADY_EXISTS))
            return
        broker_ids = sorted(int(name) for name in outcomes[1].result.value or ())
        assignments = self._assignments(arguments, broker_ids)
        if isinstance(assignments, str) or arguments.get("validate_only"):
            done(AdminResponse(assignments if isinstance(assignments, str) else None))
            return
        name, configs = arguments["name"], arguments.get("configs") or {}
        topic = znodes.TopicZnode(f"{name}@{self._stream.bits(64):016x}", tuple(enumerate(assignments)))
        entries = znodes.ConfigZnode(tuple((key, str(configs[key])) for key in sorted(configs)))
        self.update(
            self._client,
            znodes.config_path("topic", name),
            _replaced,
            (entries,),
            self._write_topic,
            (name, topic, done),
        ).run()

    def _assignments(self, arguments: dict[str, Any], broker_ids: list[int]) -> list[tuple[int, ...]] | str:
        """Return each partition's replicas, or an error. A missing or -1 argument means the default."""
        if arguments.get("assignments"):
            chosen = [tuple(replicas) for replicas in arguments["assignments"]]
            valid = all(
                replicas and len(set(replicas)) == len(replicas) and all(r in broker_ids for r in replicas)
                for replicas in chosen
            )
            return chosen if valid else errors.INVALID_REPLICA_ASSIGNMENT
        partitions, factor = arguments.get("partitions", -1), arguments.get("replication_factor", -1)
        partitions = self._config.num_partitions if partitions == -1 else partitions
        factor = self._config.default_replication_factor if factor == -1 else factor
        if partitions < 1:
            return errors.INVALID_PARTITIONS
        if not 1 <= factor <= len(broker_ids):
            return errors.INVALID_REPLICATION_FACTOR
        placement = self._node.simulation.shared(Placement)
        pinned = placement.pinned_replicas(arguments["name"], partitions)
        if pinned is not None:
            are_registered = all(broker in broker_ids for replicas in pinned for broker in replicas)
            return pinned if are_registered else errors.INVALID_REPLICATION_FACTOR
        return striped(broker_ids, partitions, factor, self._stream, placement)

    def _write_topic(
        self, error: str | None, zxid: int, name: str, topic: znodes.TopicZnode, done: AdminCallback
    ) -> None:
        if error is not None:
            done(AdminResponse(errors.UNKNOWN_SERVER_ERROR))
        else:
            create = zk.CreateOp(znodes.topic_path(name), topic)
            self._client.request_all([create], self._on_topic_written, name, topic, done)

    def _on_topic_written(
        self, outcomes: list[ZkOutcome], name: str, topic: znodes.TopicZnode, done: AdminCallback
    ) -> None:
        result = outcomes[0].result
        if result.error == zk.NODEEXISTS and outcomes[0].resent:
            self._client.request_all([zk.GetDataOp(znodes.topic_path(name))], self._recognise_topic, name, topic, done)
        elif result.error == zk.NODEEXISTS:
            done(AdminResponse(errors.TOPIC_ALREADY_EXISTS))
        elif result.error is not None:
            done(AdminResponse(errors.UNKNOWN_SERVER_ERROR))
        else:
            zxid = -1 if result.stat is None else result.stat.mzxid
            self._await_leaders(name, topic.topic_id, len(topic.replicas), zxid, self._deadline_us(), done)

    def _recognise_topic(
        self, outcomes: list[ZkOutcome], name: str, topic: znodes.TopicZnode, done: AdminCallback
    ) -> None:
        """Succeed if the znode has our topic id, because then the attempt whose response was lost created it."""
        found = outcomes[0].result.value
        if found is not None and found.topic_id == topic.topic_id:
            self._await_leaders(name, topic.topic_id, len(topic.replicas), -1, self._deadline_us(), done)
        else:
            done(AdminResponse(errors.TOPIC_ALREADY_EXISTS))

    def _await_leaders(
        self, name: str, topic_id: str, partitions: int, zxid: int, deadline_us: int, done: AdminCallback
    ) -> None:
        if self._view.has_leaders(name, partitions):
            done(_succeeded(topic_id, zxid))
        elif self._node.now_us >= deadline_us:
            done(AdminResponse(errors.REQUEST_TIMED_OUT))
        else:
            self._node.schedule(POLL_US, self._await_leaders, name, topic_id, partitions, zxid, deadline_us, done)

    def _deadline_us(self) -> int:
        return self._node.now_us + self._config.controller_socket_timeout_us // 2

    # --- more partitions, deletion ----------------------------------------------------------------------------------

    def is_queued_for_deletion(self, topic: str) -> bool:
        """Whether this broker's controller is deleting the topic (KafkaApis.handleCreatePartitionsRequest)."""
        return topic in self._controller.parts.context.topics_to_be_deleted

    def _create_partitions(self, arguments: dict[str, Any], done: AdminCallback) -> None:
        if self.is_queued_for_deletion(arguments["name"]):
            done(AdminResponse(errors.INVALID_TOPIC_EXCEPTION))
        else:
            self._client.request_all([zk.GetChildrenOp(znodes.BROKER_IDS)], self._add_partitions, arguments, done)

    def _add_partitions(self, outcomes: list[ZkOutcome], arguments: dict[str, Any], done: AdminCallback) -> None:
        broker_ids = sorted(int(name) for name in outcomes[0].result.value or ())
        name, found = arguments["name"], {"error": errors.UNKNOWN_TOPIC_OR_PARTITION, "topic_id": ""}
        self.update(
            self._client,
            znodes.topic_path(name),
            more_partitions,
            (arguments["count"], broker_ids, self._stream, self._node.simulation.shared(Placement), found),
            self._on_partitions_added,
            (name, arguments["count"], found, done),
        ).run()

    def _on_partitions_added(
        self,
        error: str | None,
        zxid: int,
        name: str,
        count: int,
        found: dict[str, str],
        done: AdminCallback,
    ) -> None:
        if error is not None:
            done(AdminResponse(errors.UNKNOWN_SERVER_ERROR))
        elif found["error"]:
            done(AdminResponse(found["error"]))
        else:
            self._await_leaders(name, found["topic_id"], count, zxid, self._deadline_us(), done)

    def _delete_topic(self, arguments: dict[str, Any], done: AdminCallback) -> None:
        name = arguments["name"]
        self._client.request_all([zk.GetDataOp(znodes.topic_path(name))], self._request_deletion, name, done)

    def _request_deletion(self, outcomes: list[ZkOutcome], name: str, done: AdminCallback) -> None:
        if outcomes[0].result.value is None:
            done(AdminResponse(errors.UNKNOWN_TOPIC_OR_PARTITION))
            return
        topic_id = outcomes[0].result.value.topic_id
        create = zk.CreateOp(znodes.delete_topic_path(name), None)
        self._client.request_all([create], self._on_deletion_requested, name, topic_id, done)

    def _on_deletion_requested(self, outcomes: list[ZkOutcome], name: str, topic_id: str, done: AdminCallback) -> None:
        """Wait for the deletion, even if another request started it."""
        if outcomes[0].result.error not in (None, zk.NODEEXISTS):
            done(AdminResponse(errors.UNKNOWN_SERVER_ERROR))
        else:
            self._await_deletion(name, topic_id, self._deadline_us(), done)

    def _await_deletion(self, name: str, topic_id: str, deadline_us: int, done: AdminCallback) -> None:
        controller = self._controller.parts
        is_pending = controller.is_active and controller.context.topics.get(name) == topic_id
        if is_pending and self._node.now_us < deadline_us:
            self._node.schedule(POLL_US, self._await_deletion, name, topic_id, deadline_us, done)
        else:
            self._client.request_all(
                [zk.GetDataOp(znodes.topic_path(name))], self._check_deletion, name, topic_id, deadline_us, done
            )

    def _check_deletion(
        self, outcomes: list[ZkOutcome], name: str, topic_id: str, deadline_us: int, done: AdminCallback
    ) -> None:
        result = outcomes[0].result
        if result.error == zk.NONODE or (result.value is not None and result.value.topic_id != topic_id):
            done(AdminResponse(None, {"topic_id": topic_id}))
        elif self._node.now_us >= deadline_us:
            done(AdminResponse(errors.REQUEST_TIMED_OUT))
        else:
            self._node.schedule(POLL_US, self._await_deletion, name, topic_id, deadline_us, done)

    # --- configurations and ACLs ------------------------------------------------------------------------------------

    def _alter_config(self, arguments: dict[str, Any], done: AdminCallback) -> None:
        kind, name = arguments["resource_type"], str(arguments["resource_name"])
        key, value = arguments["key"], arguments["value"]
        if kind not in ("topic", "broker"):
            done(AdminResponse(errors.INVALID_REQUEST))
        elif value is not None and not is_valid_config(kind, key, str(value)):
            done(AdminResponse(errors.INVALID_CONFIG))
        elif name == "":
            self._update_config([], kind, name, key, value, done)
        else:
            path = znodes.topic_path(name) if kind == "topic" else znodes.broker_path(int(name))
            self._client.request_all([zk.ExistsOp(path)], self._update_config, kind, name, key, value, done)

    def _alter_client(self, arguments: dict[str, Any], done: AdminCallback) -> None:
        setting = client_setting(arguments)
        if setting is None:
            done(AdminResponse(errors.INVALID_REQUEST))
        else:
            self._update_config([], *setting, done)

    def _update_config(
        self,
        outcomes: list[ZkOutcome],
        kind: str,
        name: str,
        key: str,
        value: str | None,
        done: AdminCallback,
    ) -> None:
        if outcomes and outcomes[0].result.error is not None:
            missing = errors.UNKNOWN_TOPIC_OR_PARTITION if kind == "topic" else errors.BROKER_ID_NOT_REGISTERED
            done(AdminResponse(missing))
            return
        change = znodes.ConfigChangeZnode(f"{kind}s/{name or znodes.DEFAULT_ENTITY}")
        self.update(
            self._client,
            znodes.config_path(kind, name),
            changed_setting,
            (key, value),
            self._notify,
            (f"{znodes.CONFIG_CHANGES}/config_change_", change, done),
        ).run()

    def _create_acl(self, arguments: dict[str, Any], done: AdminCallback) -> None:
        self._update_acl(arguments, added_entry, done)

    def _delete_acl(self, arguments: dict[str, Any], done: AdminCallback) -> None:
        self._update_acl(arguments, removed_entry, done)

    def _update_acl(self, arguments: dict[str, Any], change: Any, done: AdminCallback) -> None:
        if not self._config.authorizer_class_name:
            done(AdminResponse(errors.SECURITY_DISABLED))
            return
        kind, name = arguments["resource_type"], arguments["resource_name"]
        entry = (arguments["principal"], arguments["operation"], arguments["permission"])
        self.update(
            self._client,
            znodes.acl_path(kind, name),
            change,
            (entry,),
            self._notify,
            (f"{znodes.ACL_CHANGES}/acl_changes_", znodes.AclChangeZnode(kind, name), done),
        ).run()

    def _notify(self, error: str | None, zxid: int, prefix: str, data: Any, done: AdminCallback) -> None:
        """Create the notification that makes the brokers read the written change."""
        if error is not None:
            done(AdminResponse(errors.UNKNOWN_SERVER_ERROR))
        else:
            self._client.request_all([zk.CreateOp(prefix, data, sequential=True)], self._on_notified, zxid, done)

    def _on_notified(self, outcomes: list[ZkOutcome], zxid: int, done: AdminCallback) -> None:
        error = errors.UNKNOWN_SERVER_ERROR if outcomes[0].result.error is not None else None
        done(AdminResponse(error) if error else _succeeded(None, zxid))


def _replaced(present: Any, wanted: Any) -> Any:
    return wanted


def _succeeded(topic_id: str | None, zxid: int) -> AdminResponse:
    result = {} if topic_id is None else {"topic_id": topic_id}
    return AdminResponse(None, result, offset_of(zxid) if zxid >= 0 else -1)
