"""Chooses who coordinates the groups in a run."""

from fencepost.model.broker.coordinator_log import CoordinatorLog
from fencepost.model.broker.groups.coordinator import GroupCoordinator
from fencepost.model.broker.groups.service import GroupService
from fencepost.model.configuration.modelled import KafkaConfig
from fencepost.model.kernel.composition import Composer
from fencepost.model.kernel.node import Node
from fencepost.model.metadata.image import MetadataImage


class CoordinatorSource:
    """Makes the model's coordinators. A subclass takes its place as a variant of the run's `Composer`."""

    def coordinator(
        self, node: Node, config: KafkaConfig, log: CoordinatorLog, image: MetadataImage, composer: Composer
    ) -> GroupService:
        """Return the coordinator of a new broker process. image: the broker's live image."""
        return composer(GroupCoordinator)(node, config, log, image, composer)
