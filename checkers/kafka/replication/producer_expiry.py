"""ProducerKeptUntilExpiry: a replica forgets a producer only after `producer.id.expiration.ms`.

*ProducerKeptUntilExpiry.* Other rules tolerate what follows from an expiry, such as a batch out of order. Example:
after a restart a broker takes its producers for days old, and forgets their epochs. The age comes from the append
of the producer's last batch. It is not checked for a real client, which chooses its own timestamps.
"""

from types import MappingProxyType

from fencepost.checkers.core.claims import ClaimKind
from fencepost.checkers.core.routing import handles
from fencepost.checkers.core.rule import MECHANISM, Layer, Rule
from fencepost.checkers.kafka.checker import BaseChecker
from fencepost.checkers.policy.causes import NOT_OBSERVED
from fencepost.histories import vocabulary as ev
from fencepost.histories.text.durations import seconds

PRODUCER_KEPT = Rule(
    "ProducerKeptUntilExpiry",
    "A replica forgets a producer only after `producer.id.expiration.ms`.",
    "KIP-854",
    kind=MECHANISM,
    layer=Layer.REPLICATION,
)


class ProducerExpiry(BaseChecker):
    """Checks that a replica forgets a producer only after `producer.id.expiration.ms`.

    Compares each expiry with the producer's last batch or marker in that replica's log.
    """

    name = "producer-expiry"
    claim = ClaimKind.REPLICATED_LOGS
    rules = (PRODUCER_KEPT,)
    due = MappingProxyType({PRODUCER_KEPT: ev.ProducersExpired})
    needs = frozenset({ev.ProducersExpired.F})

    @handles()
    def _check_expiry(self, expiry: ev.ProducersExpired) -> None:
        limit_us = self.header.timing.get("producer_id_expiration_us", 0)
        for producer_id in expiry.producer_ids:
            if (append := self._last_append(expiry, producer_id)) is None:
                self.skip(PRODUCER_KEPT, NOT_OBSERVED)
                continue
            self.compared(PRODUCER_KEPT)
            if (age_us := self.state.clocks.longest_age_us(append, expiry)) < limit_us:
                message = (
                    f"At {seconds(expiry.time_us)} replica {expiry.node} of {expiry.key} forgot producer {producer_id} "
                    f"only {seconds(age_us)} after its last write. producer.id.expiration.ms is {seconds(limit_us)}"
                )
                self.report(PRODUCER_KEPT, message, expiry, (append.index,))

    def _last_append(self, expiry: ev.ProducersExpired, producer_id: int) -> ev.LogAppend | None:
        """Return the append from which the age counts; None if it is a real client's, or the replica has skipped it."""
        partition = self.state.ledger.of(expiry)
        log = partition.replica(expiry.node)
        for entry in reversed(log.entries):
            append = self.state.appends.of(partition, entry)
            if append is None or (append.producer is not None and append.producer[0] == producer_id):
                return None if entry.offset in log.absent else append
        return None
