"""*EpochFencing.* A request whose epochs are over is refused, whoever sends it.

Once clients are done, Fencepost sends a cluster of its own what a server would send that had slept through a fail-over.
Example: a heartbeat of broker 2 under the broker epoch that it had before it was restarted; the controller answers
STALE_BROKER_EPOCH.
"""

from fencepost.checkers.kafka.checker import BaseChecker, Target
from fencepost.checkers.kafka.metadata.epoch_fencing import EPOCH_FENCING
from fencepost.histories.durations import seconds
from fencepost.histories.event import Event


class StaleRequests(BaseChecker):
    """Checks the rule in constant time per event."""

    name = "stale-requests"
    rules = (EPOCH_FENCING,)
    targets = (Target.REAL_KAFKA,)
    needs = frozenset({"stale-request"})
    consumes = frozenset({"stale-request"})

    def feed(self, event: Event) -> None:
        if event.error is None:
            epochs = ", ".join(f"{name.replace('_', ' ')} {epoch}" for name, epoch in (event.epochs or {}).items())
            self.report(
                EPOCH_FENCING, f"At {seconds(event.time_us)} node {event.node} accepted {event.value['request']} with {epochs}, "
                "though that is over.", event)
