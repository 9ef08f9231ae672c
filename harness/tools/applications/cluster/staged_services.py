"""Lets an application's consumers work one after the other, to learn which of them writes where.

Suppose that `billing` reads the topic `orders` and writes `invoices`, and `mail` reads `invoices` and fills a table. If
both run at once, a row of that table could be the work of either. So the second run without faults has stages:

1. All services start, but the brokers give empty fetch responses to each consumer except `billing`.
2. The input is written. When nothing changes any more, the tracer dumps all topics, tables and files. Whatever is new
   in that dump is the work of `billing`.
3. `mail` is released, because its topic has records now. Whatever is new in the next dump is its work.

A consumer here is one service with one of its sources: a topic, or the HTTP requests of a feed.
"""

from collections.abc import Sequence
from dataclasses import replace

from fencepost.harness.runtime.progress_listener import ProgressListener
from fencepost.harness.tools.applications.cluster.fed_input import reversed_feed
from fencepost.harness.tools.applications.cluster.run_context import RunContext
from fencepost.harness.tools.applications.cluster.scripted_services import ScriptedServices
from fencepost.harness.tools.applications.cluster.tracer import Tracer
from fencepost.harness.tools.applications.cluster.watch import Status
from fencepost.harness.tools.applications.deployment.script import Script
from fencepost.harness.tools.applications.effects.expected import ServiceInput
from fencepost.harness.tools.applications.effects.items import Dump
from fencepost.harness.tools.applications.effects.places import Kind
from fencepost.harness.tools.applications.effects.traces import REQUESTS

#: A fetch that is already waiting for records ends within this time.
_LONG_POLL_S = 1


class StagedServices(ScriptedServices):
    """Writes the input of a script without faults, and releases the application's consumers one at a time."""

    def __init__(
        self,
        context: RunContext,
        watch: ProgressListener,
        tracer: Tracer,
        script: Script,
        consumers: Sequence[ServiceInput],
    ) -> None:
        super().__init__(context, watch, tracer, script)
        self._stage_tracer = tracer
        self._held_back = list(consumers)
        self._last_release_us = 0

    def _take_steps(self) -> bool:
        self._release(self._consumer_of_feed(), dump=None)
        # A fetch from before its consumer was held back would still get the first records.
        self._server.sleep(_LONG_POLL_S)
        if not super()._take_steps():  # writes all input
            return False
        while self._held_back:
            if not self._until(lambda _: self._has_stage_ended()):
                return False
            dump = self._stage_tracer.dump()
            self._release(self._consumer_with_records(dump), dump)
        return True  # the last stage ends as any run does

    def _consumer_of_feed(self) -> ServiceInput:
        """Return a consumer that gets its input directly from a feed, or else the first."""
        fed_sources = (REQUESTS, *self._deployment.fed)
        return next((consumer for consumer in self._held_back if consumer.source in fed_sources), self._held_back[0])

    def _consumer_with_records(self, dump: Dump) -> ServiceInput:
        """Return a waiting consumer whose topic has records in this dump, or else the first."""
        ready = (consumer for consumer in self._held_back if dump.get(Kind.TOPIC.place(consumer.source)))
        return next(ready, self._held_back[0])

    def _release(self, consumer: ServiceInput, dump: Dump | None) -> None:
        """Let a consumer fetch, and take all changes since `dump`, or since the start, as its work."""
        self._stage_tracer.begin_stage(consumer, dump)
        self._stage_tracer.begin_waiting()
        self._held_back.remove(consumer)
        with self._server.locked() as execution:
            self._last_release_us = execution.cluster.now_us
            execution.context.held_back = {
                (execution.hosts[instance].node_id, waiting.source)
                for waiting in self._held_back
                for instance in self._deployment.numbers_of(waiting.service)
            }

    def _has_stage_ended(self) -> bool:
        is_fed = self._feeder is None or self._feeder.is_done
        return is_fed and self._stage_tracer.is_settled(self.fed_so_far(), self._progress.last.limit_us)

    def _has_stalled(self, status: Status) -> bool:
        # A consumer that is held back cannot advance, so the recovery timeout counts from the last release.
        return status.is_stalled and not self._held_back and status.time_us > self._last_release_us + status.limit_us


def with_reversed_input(context: RunContext, script: Script) -> RunContext:
    """Reverse the feeds' input. A comparison with the first run then shows which results depend on its order."""
    amount_us = sum(step.amount_us for step in script.steps)
    feeds = [reversed_feed(feed, position, amount_us) for position, feed in enumerate(context.setup.feeds, 1)]
    return replace(context, setup=replace(context.setup, feeds=feeds))
