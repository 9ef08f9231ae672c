"""Checks what one process of a broker must remember, and how it must stop. Neither needs a fault to show.

`epoch_fencing` compares a request with the epoch that the receiver claims to have. Here that claim is compared with
what the receiver has accepted.

*EpochFencing.* Example: broker 2 obeys the controller of epoch 4, and later still has epoch 3. It would obey the
deposed controller too.

*ShutdownIsControlled.* Example: broker 2 gets SIGTERM and exits at once. Its partitions have no leader until the
controller notices. A ZooKeeper-mode broker that has joined a migration may exit like that, because the quorum can
refuse it.

*ShutdownIsControlled.* A running broker that ignores SIGTERM until it is killed also breaks it, unless it was paused.
That is not checked in a migration.
"""

from types import MappingProxyType

from fencepost.checkers.core.claims import ClaimKind
from fencepost.checkers.core.routing import handles
from fencepost.checkers.core.rule import MECHANISM, MIGRATION, Layer, Rule
from fencepost.checkers.kafka.checker import BaseChecker, View
from fencepost.checkers.kafka.metadata.epoch_fencing import EPOCH_FENCING
from fencepost.checkers.state.shared import SharedState
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import Event
from fencepost.histories.header import Header
from fencepost.histories.text.durations import seconds

CONTROLLED = Rule(
    "ShutdownIsControlled", "Brokers obey `controlled.shutdown.enable`.", "manual", kind=MECHANISM, layer=Layer.METADATA
)


class BrokerProcess(BaseChecker):
    """Checks that a broker's process remembers the epochs that it has obeyed, and follows controlled.shutdown.enable.

    Takes constant time for each event.
    """

    name = "broker-process"
    claim = ClaimKind.EPOCH_FENCING
    rules = (EPOCH_FENCING, CONTROLLED)
    other_claims = MappingProxyType({CONTROLLED: ClaimKind.RECOVERY})
    due = MappingProxyType({CONTROLLED: ev.BrokerState})
    views = (View.WHOLE,)

    def __init__(self, header: Header, state: SharedState) -> None:
        super().__init__(header, state)
        setting = header.properties.get("controlled.shutdown.enable")
        self._must_ask = str(setting).lower() == "true"
        #: node -> its accepted request with the highest controller epoch
        self._obeyed: dict[int | None, tuple[int, Event]] = {}

    @handles()
    def _on_started(self, event: ev.NodeStarted) -> None:
        self._obeyed.pop(event.node, None)

    @handles()
    def _on_obeyed(self, event: ev.RequestAccepted) -> None:
        own = event.local_controller_epoch
        if own is None:
            return
        highest, obeyed = self._obeyed.get(event.node, (-1, event))
        self.compared(EPOCH_FENCING)
        if own < highest:
            self.report(
                EPOCH_FENCING,
                f"At {seconds(event.time_us)} node {event.node} had the controller epoch {own}, "
                f"although it had obeyed the controller of epoch {highest} at {seconds(obeyed.time_us)}. So it would "
                "not refuse a deposed controller",
                event,
                (obeyed.index,),
            )
        if event.controller_epoch is not None and event.controller_epoch > highest:
            self._obeyed[event.node] = event.controller_epoch, event

    @handles()
    def _on_state(self, event: ev.BrokerState) -> None:
        before = self.state.timeline.last_of_process(event.index, ev.BrokerState, node=event.node) or event
        self.compared(CONTROLLED)
        if (
            self._must_ask
            and (before.state, event.state) == ("RUNNING", "SHUTTING_DOWN")
            and not self._is_hybrid(event)
        ):
            self.report(
                CONTROLLED,
                f"At {seconds(event.time_us)} broker {event.node} shut down without asking the controller "
                "to move its leaderships, although controlled.shutdown.enable is true",
                event,
                (before.index,),
            )

    @handles()
    def _on_stopped(self, stop: ev.NodeStopped) -> None:
        timeline = self.state.timeline
        state = timeline.last_of_process(stop.index, ev.BrokerState, node=stop.node)
        if state is None or state.state != "RUNNING" or self.header.mode == MIGRATION:
            return
        for signal in timeline.later(state.index, ev.Injected, node=stop.node):
            if signal.f == "shutdown" and signal.error is None and signal.time_us < stop.time_us:
                pause = timeline.last_of_process(signal.index, ev.NodePaused, ev.NodeResumed, node=stop.node)
                if not isinstance(pause, ev.NodePaused):
                    message = (
                        f"Broker {stop.node} got SIGTERM at {seconds(signal.time_us)}, and never began to shut down"
                    )
                    self.report(CONTROLLED, message, stop, (signal.index,))

    def _is_hybrid(self, event: ev.BrokerState) -> bool:
        """Whether the process is registered in ZooKeeper and follows the quorum, which may refuse it."""
        last = self.state.timeline.last_of_process
        return all(last(event.index, kind, node=event.node) for kind in (ev.BrokerRegistered, ev.RaftState))
