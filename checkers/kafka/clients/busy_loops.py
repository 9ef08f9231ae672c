"""Checks that Java's clients wait without using a processor.

*NoBusyClient.* Example: a heartbeat's response is late, and the consumer's network thread polls its connections with a
timeout of 0 until it arrives (KAFKA-21031). No fault explains that. Loops of less than 5 s are not recorded.
"""

from fencepost.checkers.core.claims import ClaimKind
from fencepost.checkers.core.routing import handles
from fencepost.checkers.core.rule import Layer, Rule
from fencepost.checkers.kafka.checker import BaseChecker, HistorySource
from fencepost.histories import vocabulary as ev
from fencepost.histories.text.durations import seconds

BUSY = Rule("NoBusyClient", "A client that waits does not spin in a busy loop.", "manual", layer=Layer.CLIENTS)


class BusyLoops(BaseChecker):
    """Reports each recorded busy loop, because a known flaw may explain only the first."""

    name = "busy-loops"
    claim = ClaimKind.RECOVERY
    rules = (BUSY,)
    targets = (HistorySource.REAL_KAFKA,)
    needs = frozenset({ev.ClientSpun.F})

    @handles()
    def _on_start(self, start: ev.NodeStarted) -> None:
        self.compared(BUSY, int(start.node in self.header.clients))

    @handles()
    def _on_loop(self, loop: ev.ClientSpun) -> None:
        message = (
            f"At {seconds(loop.time_us)} thread {loop.thread} of client {loop.node} had polled its connections for "
            f"{seconds(loop.lasted_us)} in a busy loop"
        )
        self.report(BUSY, message, loop, node=loop.node)
