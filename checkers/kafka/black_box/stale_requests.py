"""Checks that a real cluster refuses requests with stale epochs (EpochFencing).

After the workload, Fencepost sends the requests that a server would send if it had missed a failover. It does so only
to clusters that it started itself. Example: a heartbeat of broker 2 has the broker epoch from before its restart. The
controller must answer STALE_BROKER_EPOCH.
"""

from fencepost.checkers.core.routing import handles
from fencepost.checkers.kafka.checker import BaseChecker, Target
from fencepost.checkers.kafka.metadata.epoch_fencing import EPOCH_FENCING
from fencepost.histories.durations import seconds
from fencepost.histories.vocabulary import StaleRequest


class StaleRequests(BaseChecker):
    """Reports every `stale-request` that was accepted."""

    name = "stale-requests"
    rules = (EPOCH_FENCING,)
    targets = (Target.REAL_KAFKA,)
    needs = frozenset({"stale-request"})

    @handles()
    def _check(self, event: StaleRequest) -> None:
        if event.error is None:
            epochs = ", ".join(f"{name.replace('_', ' ')} {epoch}" for name, epoch in (event.epochs or {}).items())
            self.report(
                EPOCH_FENCING,
                f"At {seconds(event.time_us)} node {event.node} accepted {event.request} with "
                f"{epochs}. It must refuse this stale request.",
                event,
            )
