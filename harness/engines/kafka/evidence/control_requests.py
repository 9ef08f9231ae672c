"""ZooKeeper mode: the controller's requests to the brokers, and the epochs with which those accept them."""

from collections.abc import Iterator

from fencepost.harness.engines.kafka.evidence.journal import Journal
from fencepost.harness.engines.kafka.evidence.messages import Exchange, Moment, StaleEpoch, Subscription
from fencepost.harness.engines.kafka.evidence.zookeeper import Ensemble
from fencepost.histories import vocabulary as ev
from fencepost.histories.seen_epochs import EpochKind, SeenEpoch

_APIS = ("LeaderAndIsr", "UpdateMetadata", "StopReplica")


class ControlRequests:
    """Compares each request with the newest controller that its receiver's process has obeyed (KIP-380)."""

    def __init__(self, journal: Journal, ensemble: Ensemble) -> None:
        self._journal, self._ensemble = journal, ensemble
        self._obeyed = journal.obeyed_controllers

    def subscriptions(self) -> Iterator[Subscription]:
        yield _APIS, Moment.REQUEST_WRITTEN, self._take_request
        yield _APIS, Moment.REQUEST_READ, self._find_stale
        yield _APIS, Moment.RESPONSE_WRITTEN, self._take_response

    def stop(self, node: int) -> None:
        """Take note that a process has ended."""
        self._obeyed.pop(node, None)

    def _take_request(self, exchange: Exchange) -> None:
        value = {"request": exchange.api, "to": exchange.server}
        self._journal.add(ev.ControlRequest, exchange.client, None, value, None, **_epochs_of(exchange))

    def _find_stale(self, exchange: Exchange) -> None:
        # A process learns of a later registration some time after its commit, so only its first one is certain.
        known = (
            (EpochKind.CONTROLLER, exchange.request["controllerEpoch"], self._obeyed),
            (EpochKind.BROKER, exchange.request["brokerEpoch"], self._ensemble.registrations),
        )
        found = (StaleEpoch(kind, None, sent, SeenEpoch(own.get(exchange.server, -1))) for kind, sent, own in known)
        exchange.stale = [finding for finding in found if finding.seen.fences(finding.sent)]
        if exchange.request.get(
            "isKRaftController"
        ):  # It sends the epoch of the broker's registration with the quorum.
            exchange.stale = [finding for finding in exchange.stale if finding.kind != EpochKind.BROKER]

    def _take_response(self, exchange: Exchange) -> None:
        error, node = exchange.response["errorCode"], exchange.server
        self._journal.answered(exchange, error, None, **_epochs_of(exchange))
        if error is None:
            self._obeyed[node] = max(self._obeyed.get(node, -1), exchange.request["controllerEpoch"])
            for stale in exchange.stale:
                self._journal.obeyed(exchange, stale)


def _epochs_of(exchange: Exchange) -> dict[str, int]:
    return {"controller_epoch": exchange.request["controllerEpoch"], "broker_epoch": exchange.request["brokerEpoch"]}
