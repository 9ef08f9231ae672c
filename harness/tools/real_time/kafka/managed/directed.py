"""The base of clients whose thread also decides when each fault begins and ends: a script, or a written schedule.

The nemesis is the thread that injects faults. This thread hands each fault to it, and waits.
"""

import threading
import time
from collections.abc import Callable
from concurrent.futures import Future, wait
from dataclasses import replace
from typing import Any

from fencepost.harness.runtime.deadlines import stop_clients
from fencepost.harness.tools.real_time.kafka.clients.application import Application
from fencepost.harness.tools.real_time.kafka.managed.kraft_cluster import KafkaCluster
from fencepost.harness.tools.real_time.run.spec import RealRunSpec
from fencepost.histories.tiered_storage import TIERED_BROKERS
from fencepost.nemesis.core.faults import Fault
from fencepost.nemesis.kinds import KINDS
from fencepost.nemesis.schedule.injector import Injector

#: How long to wait for a step that must happen. Long enough for a busy machine.
PATIENCE_S = 120.0
_POLL_S = 0.1


class StepFailed(Exception):
    """The run did not reach a state that it needs. The verdict is then UNKNOWN."""


class DirectedClients:
    """Runs `_perform` in a thread. Implements `run.execution.Clients` and `ScriptedClients`.

    clients: one for each client node. The faults are added to the spec as they happen.
    """

    def __init__(self, cluster: KafkaCluster, spec: RealRunSpec) -> None:
        self.cluster = cluster
        self._spec = spec
        self._stopping = threading.Event()
        for node in cluster.client_ids:
            cluster.host(node)  # creates the client's host, so that faults can hit its links
        self.clients = [
            Application(
                index,
                len(cluster.client_ids),
                cluster.connector,
                cluster.clock,
                cluster.recorder,
                self._stopping,
                node=node,
                is_tiered=TIERED_BROKERS in cluster.settings,
            )
            for index, node in enumerate(cluster.client_ids)
        ]
        self._thread = threading.Thread(target=self._run, name="script", daemon=True)
        self._failure: Exception | None = None

    # --- the run ----------------------------------------------------------------------------------------------------

    def direct(self, injector: Injector, heal: Callable[[], None]) -> None:
        self._injector, self._heal = injector, heal

    def prepare(self) -> None:
        """Do nothing: the script creates its topic."""

    def start(self) -> None:
        self._thread.start()

    def begin_recovery(self) -> None:
        """Do nothing: the script has ended the faults itself."""

    @property
    def have_ended(self) -> bool:
        return not self._thread.is_alive()

    def stop(self, limit_s: float) -> list[str]:
        self._stopping.set()
        return stop_clients([self._thread], lambda _: self._failure, limit_s)

    def afterwards(self) -> None:
        """Do nothing: the script has read everything back."""

    def _perform(self) -> None:
        """Take all steps, with the heal and the final reads."""
        raise NotImplementedError

    def _run(self) -> None:
        try:
            self._perform()
        except Exception as failure:
            self._failure = failure
        finally:
            for client in self.clients:
                client.close()

    # --- faults -----------------------------------------------------------------------------------------------------

    def begin_fault(self, fault: Fault) -> int:
        """Inject a fault now, whatever its times are, until `end` or the heal. Return its index."""

        def now() -> None:
            at_us = self.cluster.now_us
            duration_us = self._spec.duration_us - at_us if KINDS[fault.kind].lasts and not fault.remains else 0
            self._spec.schedule.append(replace(fault, at_us=at_us, duration_us=duration_us))
            self._injector.inject_now(self._spec.schedule[-1])

        self._as_nemesis(now)
        return len(self._spec.schedule) - 1

    def end(self, index: int) -> None:
        """End one fault."""
        self._as_nemesis(lambda: self._injector.end_now(index))
        self._note_end(index)

    def heal(self) -> None:
        """End all faults. `_perform` must call this."""
        for index in range(len(self._spec.schedule)):
            self._note_end(index)
        self._as_nemesis(self._heal)

    def _note_end(self, index: int) -> None:
        fault = self._spec.schedule[index]
        duration_us = min(fault.duration_us, self.cluster.now_us - fault.begin_us)
        self._spec.schedule[index] = replace(fault, duration_us=duration_us)
        self.cluster.recorder.amend_duration(index)

    def _as_nemesis[T](self, work: Callable[[], T]) -> T:
        done: Future[T] = Future()
        self.cluster.schedule(0, lambda: done.set_result(work()))
        wait([done], _POLL_S)  # usually enough, and sooner than the next poll
        self.wait("the nemesis has acted", done.done)
        return done.result()

    # --- waits ------------------------------------------------------------------------------------------------------

    def happens(self, condition: Callable[[], Any], limit_s: float) -> bool:
        """Wait until the condition holds, at most `limit_s`. Return whether it does."""
        until_s = time.monotonic() + limit_s
        while not condition():
            if self._stopping.wait(_POLL_S):
                raise StepFailed("the run has ended")
            if time.monotonic() > until_s:
                return False
        return True

    def wait(self, words: str, condition: Callable[[], Any]) -> None:
        """Wait until the condition holds.

        words: the condition, for the message of `StepFailed`.
        """
        if not self.happens(condition, PATIENCE_S):
            raise StepFailed(f"waited {PATIENCE_S:g} s in vain until {words}")
