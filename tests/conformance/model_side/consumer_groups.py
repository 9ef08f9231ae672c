"""Sends the requests of a `steps.consumer_group.Script` to the model's group coordinator."""

from typing import Any

from steps.consumer_group import TOPICS

from fencepost.model.configuration.modelled import KafkaConfig
from fencepost.model.protocol import group
from fencepost.model.protocol.controller import AdminRequest, EnvelopeRequest
from model_side.broker import NODE, SmallCluster


class ModelConsumerGroups:
    """A broker of the model that coordinates all groups."""

    def __init__(self, config: KafkaConfig, patches: tuple[type, ...] = ()) -> None:
        self._world = SmallCluster(config, patches)
        for topic, partitions in TOPICS.items():
            arguments = {"name": topic, "assignments": [[NODE]] * partitions, "configs": {}}
            assert self._world.ask(EnvelopeRequest(NODE, AdminRequest("create-topic", arguments))).error is None
        while self.send(group.OffsetFetchRequest("g", ())).error is not None:
            self.send(group.FindCoordinatorRequest("g"))

    def send(self, request: Any) -> Any:
        return self._world.ask_node(NODE, request)
