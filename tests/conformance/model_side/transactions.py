"""Sends the requests of transactions to a broker of the model."""

from typing import Any

from steps.transaction import LAST_EPOCH, IdState, Outcome

from fencepost.model.configuration.modelled import KafkaConfig
from fencepost.model.protocol import errors
from fencepost.model.protocol.controller import AdminRequest, EnvelopeRequest
from fencepost.model.protocol.data import InitProducerIdRequest
from fencepost.model.protocol.group import FindCoordinatorRequest, OffsetFetchRequest
from fencepost.model.protocol.transaction import AddPartitionsToTxnRequest
from model_side.broker import NODE, REST_US, SECOND, SmallCluster


class ModelTransactions:
    """A `Side`."""

    def __init__(self, config: KafkaConfig, patches: tuple[type, ...] = ()) -> None:
        self._world = world = SmallCluster(config, patches)
        arguments = {"name": "orders", "assignments": [[NODE], [NODE]], "configs": {}}
        assert world.ask(EnvelopeRequest(NODE, AdminRequest("create-topic", arguments))).error is None
        while (
            world.ask(OffsetFetchRequest("first", ())).error
            or world.ask(InitProducerIdRequest("User:admin", "first", SECOND)).error
        ):
            for for_transactions in (False, True):
                world.ask(FindCoordinatorRequest("first", for_transactions=for_transactions))

    def ask(self, request: Any) -> Outcome:
        response = self._world.ask(request)
        if isinstance(request, AddPartitionsToTxnRequest):
            return Outcome(
                tuple(response.refused.get(one) if response.refused else response.error for one in request.partitions)
            )
        if isinstance(request, OffsetFetchRequest):
            return Outcome((response.error,), offset=response.offsets[0][1])
        return Outcome((response.error,), getattr(response, "producer_id", -1), getattr(response, "producer_epoch", -1))

    def settled_state(self, transactional_id: str, unsettled: tuple[str, ...]) -> IdState | None:
        for _ in range(100):
            found = self._world.broker.transactions.find(transactional_id)
            if found == errors.INVALID_PRODUCER_ID_MAPPING:
                return None
            if found.value.state not in unsettled:
                break
            self._world.run(REST_US)
        value = found.value
        return IdState(value.state, value.producer_id, value.producer_epoch, value.partitions)

    def exhaust(self, transactional_id: str) -> None:
        found = self._world.broker.transactions.find(transactional_id)
        found.value = found.value._replace(producer_epoch=LAST_EPOCH - 1)
