"""The components of a node in a procedure that changes a release or a feature level.

Each node knows the levels that its release supports, and registers them. A controller exits at a higher one.
As in Kafka, that includes a level which a later record has lowered again, until a snapshot has replaced both records.
A broker only logs such a record. Its registration is refused, so it exits after initial.broker.registration.timeout.ms.

Not modelled: the versions of records and requests.
"""

from collections.abc import Mapping
from typing import Any

from fencepost.model.broker.controller_channel import ControllerChannel
from fencepost.model.broker.lifecycle import BrokerLifecycle
from fencepost.model.broker.metadata_loader import MetadataLoader
from fencepost.model.configuration.features import (
    KRAFT_VERSION,
    METADATA_VERSION,
    WITH_CONTROLLERS,
    WITH_DIRECTORIES,
    level_words,
)
from fencepost.model.configuration.startup import directories_of
from fencepost.model.controller.feature_control import (
    BROKER,
    CONTROLLER,
    FeatureControl,
    support_records,
    unsupported_level,
)
from fencepost.model.controller.quorum_controller import QuorumController
from fencepost.model.controller.result import ApiError, Result, refused
from fencepost.model.kernel.connection import Reply
from fencepost.model.metadata.delta import MetadataDelta
from fencepost.model.metadata.records import NoOpRecord
from fencepost.model.procedures.nodes import ConfiguredNode, KRaftProcess, SkippingLoader
from fencepost.model.procedures.quorum_upgrade import UpgradingReplica
from fencepost.model.protocol import errors
from fencepost.model.protocol.controller import (
    AdminResponse,
    BrokerRegistrationRequest,
    BrokerRegistrationResponse,
    ControllerRegistrationRequest,
)
from fencepost.model.protocol.raft import RaftBatch, SnapshotId
from fencepost.model.raft.replica import RaftReplica

UPDATE_FEATURE = "update-feature"


def _lacking(node: ConfiguredNode, level: str) -> str:
    return f"Kafka {node.own_config.release} does not support {level}"


class UpgradingController(QuorumController):
    """Registers itself (KIP-919), checks the levels of brokers, and serves UpdateFeatures.

    last_refusal: the message of its last INVALID_UPDATE_VERSION.
    """

    _node: ConfiguredNode
    _raft: UpgradingReplica
    last_refusal = ""

    def start(self) -> None:
        super().start()
        node, self._supported = self._node, self._node.own_config.supported
        self._features = FeatureControl(node.node_id, self._supported, self.image, self.configuration)
        self._admin.add_operation(UPDATE_FEATURE, self._update_feature)
        timeout_us = self._config.controller_channel_retry_timeout_us
        self._channel = ControllerChannel(node, self._config, self._raft, "registration", timeout_us)
        node.handlers[ControllerRegistrationRequest] = self._handle_controller_registration
        self._register_later()

    def _first_levels(self) -> Mapping[str, int]:
        return self._node.own_config.first_levels

    # --- registrations ------------------------------------------------------------------------------------------------

    def _register_later(self, _: AdminResponse | None = None) -> None:
        self._node.schedule(self._config.controller_channel_retry_backoff_us, self._register)

    def _register(self) -> None:
        """Register whenever the image has other levels for this node (ControllerRegistrationManager)."""
        request = ControllerRegistrationRequest(self._node.node_id, self._supported)
        if self._registration_records(request):
            self._channel.send(request, self._register_later)
        else:
            self._register_later()

    def _registration_records(self, request: ControllerRegistrationRequest) -> list[Any]:
        if self.image.level(METADATA_VERSION) < WITH_CONTROLLERS:
            return []
        return support_records(self.image, CONTROLLER, request.controller_id, request.supported)

    def _handle_controller_registration(self, request: ControllerRegistrationRequest, reply: Reply) -> None:
        self.queue.append(self._write, AdminResponse, reply, self._register_controller, request)

    def _register_controller(self, request: ControllerRegistrationRequest) -> Result:
        return Result(self._registration_records(request), AdminResponse(None))

    def _register_broker(self, request: BrokerRegistrationRequest) -> Result:
        if unsupported_level(self.image, request.supported):
            raise ApiError(errors.UNSUPPORTED_VERSION)
        result = super()._register_broker(request)
        result.records += support_records(self.image, BROKER, request.broker_id, request.supported)
        return result

    # --- UpdateFeatures -----------------------------------------------------------------------------------------------

    def _update_feature(self, arguments: dict[str, Any]) -> Result:
        feature, level, raft = arguments["feature"], arguments["level"], self._raft
        current = raft.kraft_version if feature == KRAFT_VERSION else self.image.level(feature)
        voters = raft.voters if raft.membership is None else ()
        refusal = next(self._features.refusals(feature, level, current, arguments["is_upgrade"], voters), None)
        if refusal is None and feature == KRAFT_VERSION:
            refusal = raft.change_kraft_version(level)
        if refusal is not None:
            self.last_refusal = refusal
            return refused(errors.INVALID_UPDATE_VERSION)
        # The answer waits for this record, and so for Raft's own records before it.
        records = [NoOpRecord()] if feature == KRAFT_VERSION else self._features.records(feature, level)
        return Result(records, AdminResponse(None))

    # --- replaying ----------------------------------------------------------------------------------------------------

    def _replay(self, batch: RaftBatch) -> bool:
        return super()._replay(batch) and not unsupported_level(self.image, self._supported)

    def _on_load_snapshot(self, snapshot_id: SnapshotId, entries: tuple[Any, ...]) -> None:
        super()._on_load_snapshot(snapshot_id, entries)
        if self._node.running and unsupported_level(self.image, self._supported):
            self._halt("")

    def _halt(self, reason: str) -> None:
        if level := unsupported_level(self.image, self._supported):
            reason = self._node.exit_reason = _lacking(self._node, level)
        super()._halt(reason)


class UpgradingLifecycle(BrokerLifecycle):
    """Registers the levels that the broker supports."""

    _node: ConfiguredNode

    def make_request(self) -> BrokerRegistrationRequest:
        request = super().make_request()
        request.supported = self._node.own_config.supported
        return request

    def _on_registration(self, response: BrokerRegistrationResponse | None) -> None:
        if response is not None and response.error == errors.UNSUPPORTED_VERSION:
            self._node.exit_reason = _lacking(self._node, "the cluster's feature levels (UNSUPPORTED_VERSION)")
        super()._on_registration(response)

    def register_directories(self) -> None:
        """Register again, as a running broker does when the level can store its directories (KAFKA-16757)."""
        if self.broker_epoch >= 0:
            self._channel.send(self.make_request(), self._on_directories_registered)

    def _on_directories_registered(self, _: BrokerRegistrationResponse | None) -> None:
        """Do nothing: the same incarnation keeps its epoch, and stays unfenced."""


class UpgradingLoader(SkippingLoader):
    """Follows the level from which the metadata has the broker's log directories (KIP-858)."""

    _node: KRaftProcess
    _level = 0

    def _apply(self, batch: RaftBatch, delta: MetadataDelta) -> None:
        super()._apply(batch, delta)
        self._follow_level()

    def _load_snapshot(self, snapshot_id: SnapshotId, entries: tuple[Any, ...]) -> None:
        super()._load_snapshot(snapshot_id, entries)
        self._follow_level()

    def start_publishing(self) -> None:
        if self._level < WITH_DIRECTORIES and len(directories_of(self._node.own_config.file).data) > 1:
            self._node.exit_reason = f"several log directories need {level_words(METADATA_VERSION, WITH_DIRECTORIES)}"
            self._node.schedule(0, self._node.kill)
        super().start_publishing()

    def _follow_level(self) -> None:
        node, before, self._level = self._node, self._level, self.image.level(METADATA_VERSION)
        if self._publishing and before < WITH_DIRECTORIES <= self._level and node.broker is not None:
            assert isinstance(node.broker.lifecycle, UpgradingLifecycle)
            node.broker.lifecycle.register_directories()


UPGRADING: dict[type, type] = {
    QuorumController: UpgradingController,
    BrokerLifecycle: UpgradingLifecycle,
    MetadataLoader: UpgradingLoader,
    RaftReplica: UpgradingReplica,
}
