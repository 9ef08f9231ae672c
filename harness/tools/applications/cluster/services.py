"""Leads an application's services through one run: starts them, gives them input, and waits until they are done.

`start` launches each service under a *supervisor*, which owns its processes. It waits until they are ready and read
their input, and then starts the feeds, which write that input. `wait_for_end` returns when the services have exited,
have caught up, have stalled, or are out of time.

Every wait polls the application's progress, as a `Status`, and ends early on a stall or a failure. What goes wrong is
reported to the run's `Diagnostics`, from which the verdict is made later.
"""

import contextlib
import time
from collections.abc import Callable, Sequence
from dataclasses import replace

from fencepost.checkers.core.gaps import Gap, GapKind
from fencepost.checkers.core.notes import Note, NoteKind
from fencepost.checkers.kafka.application.header import LONGEST_LEASE_US
from fencepost.harness.runtime.progress_listener import ProgressListener
from fencepost.harness.tools.applications.cluster.dead_members import DeadMembers
from fencepost.harness.tools.applications.cluster.feeder import Feeder, least_us
from fencepost.harness.tools.applications.cluster.readiness import Readiness
from fencepost.harness.tools.applications.cluster.request_sender import RequestSender
from fencepost.harness.tools.applications.cluster.run_context import RunContext
from fencepost.harness.tools.applications.cluster.topic_access import Writer
from fencepost.harness.tools.applications.cluster.tracer import Tracer
from fencepost.harness.tools.applications.cluster.waiting import WaitingState
from fencepost.harness.tools.applications.cluster.watch import ProgressWatch, Status
from fencepost.harness.tools.applications.deployment.description import Deployment, Service
from fencepost.harness.tools.applications.deployment.diagnostics import Diagnostics
from fencepost.harness.tools.applications.deployment.run_records import Backlog, FeedRecord, ServicesRecord
from fencepost.harness.tools.applications.effects.expected import ExpectedEffects
from fencepost.harness.tools.applications.effects.places import INTERNAL_TOPIC
from fencepost.harness.tools.applications.processes.cluster_server import ClusterServer
from fencepost.harness.tools.applications.processes.command import Command
from fencepost.harness.tools.applications.processes.instances import Supervisor
from fencepost.harness.tools.applications.results.wrong_address import wrong_address
from fencepost.harness.wire.server import WireServer
from fencepost.histories.errors import InputError
from fencepost.histories.text import flags
from fencepost.histories.text.durations import duration, seconds

#: The limit for one call of a service's `ready`.
_READY_S = 10
#: How often it looks whether a service that has not connected uses another address.
_CONNECT_S = 20
#: The usual and the longest wait for consumers that nothing names.
_JOIN_US = 6_000_000
_LONGEST_JOIN_US = 30_000_000
#: Reading an outbox may be slow, so it is read at most this often.
_OUTBOX_INTERVAL_US = 10_000_000
#: The wait for an outbox ends when the clock could not skip this much of it.
_MOST_UNSKIPPED_NS = 30_000_000_000
_CUT_OFF_GRACE_US = 1_000_000


def create_fed_topics(server: ClusterServer, deployment: Deployment, diagnostics: Diagnostics) -> None:
    """Create the topics of the feeds, because a consumer is not ready before it has their partitions."""
    try:
        for topic in deployment.fed:
            Writer(server).write(topic, [], None)
    except InputError as error:
        diagnostics.add_failures([f"--feed: {error}"])


class RunningServices:
    """Starts the user's programs, feeds them input, and waits until they are done. Close it before they are stopped.

    watch: gets the text of the progress line.
    """

    def __init__(self, context: RunContext, watch: ProgressListener, tracer: Tracer | None = None) -> None:
        self._tracer = tracer
        self._server = server = context.server
        self._plan = context.plan
        self._deployment = context.plan.deployment
        self._setup = context.setup
        self._faults = context.faults
        self._diagnostics = context.diagnostics
        self._watch = watch
        self._progress = ProgressWatch(context)
        #: Empty until the feeds have been closed.
        self._fed = FeedRecord()
        self._backlog = Backlog()
        self._is_cut_off = False
        self._started: list[tuple[Service, Supervisor]] = []
        self._feeder: Feeder | None = None
        self._dead_members = DeadMembers(server)
        self._closing = contextlib.ExitStack()
        self._sender: RequestSender | None = None
        self._next_address_check_s = server.monotonic_s() + _CONNECT_S
        self._inputs = set(self._deployment.fed).union(*(pipeline.inputs for pipeline in self._plan.expected.pipelines))
        #: Those that the runs without faults have shown, apart from the handler of requests.
        self._consumers = [known for known in (self._plan.effects or ExpectedEffects()).consumers if known.source]
        self._inputs.update(known.source for known in self._consumers if not INTERNAL_TOPIC.search(known.source))
        with server.locked() as execution:
            self._readiness = Readiness(execution, self._inputs, self._plan.expected.recover_within_us)

    def start(self, supervise: Callable[[Command, Sequence[int]], Supervisor]) -> bool:
        """Start the services, and the feeds once they are ready. Return whether the run can go on.

        supervise: starts a command on these instances. Raises InputError.
        """
        deployment = self._deployment
        for service in deployment.services:
            self._started.append((service, supervise(service.command, deployment.numbers_of(service.name))))
        if not all(self._prepare(service, supervisor) for service, supervisor in self._started):
            return False
        if deployment.feeds:
            if not self._wait_for_listeners() or (self._inputs and not self._wait_for_readers()):
                self._note_early_end()
                return False
            if self._tracer is not None:
                self._wait_for_unknown_consumers()
                self._tracer.begin()
            self._note_start_of_feed()
            self._feeder = self._closing.enter_context(self._new_feeder())
        return True

    def wait_for_feed(self) -> bool:
        """Wait until the feeds have written all test input. Return whether the run can go on."""
        if (feeder := self._feeder) is None:
            return True

        def is_fed(status: Status) -> bool:
            # The feed ends only after the faults are over and the consumer groups have advanced again (`is_back`).
            feeder.steer(status.is_back and not self._may_answer_again(status))
            return feeder.is_done

        limit_us = (self._deployment.duration_us or least_us(self._setup.feeds)) + self._deployment.timeout_us
        is_done = self._wait(is_fed, limit_us, self._late("caught up"), "the feed is writing")
        if not feeder.is_done:
            self._note_early_end()
        self.close()
        return is_done and not self._diagnostics.failures

    def wait_for_end(self) -> None:
        """Wait until the services have ended, or are to be stopped."""
        deployment, late = self._deployment, self._late("caught up")

        def is_done(status: Status) -> bool:
            if status.state is not WaitingState.DONE or not (deployment.until_caught_up or deployment.feeds):
                return False
            return self._tracer is None or self._tracer.is_settled(self._fed, status.limit_us)

        if deployment.duration_us is not None and not deployment.feeds:
            # Faults that a seed has chosen may come late, and the application gets its time to recover from them.
            if not self._wait(is_done, deployment.duration_us) and self._faults.record.is_seeded:
                self._wait(lambda status: status.has_recovered, deployment.timeout_us, late)
        elif deployment.until_caught_up or deployment.feeds:
            if self.wait_for_feed():
                fed_us = self._server.execution.cluster.now_us
                if self._wait(is_done, deployment.timeout_us, late) and self._wait_for_outbox(fed_us):
                    self._wait(is_done, deployment.timeout_us, late)
        else:
            late = self._late(
                "ended",
                "give a service " + flags.UNTIL_CAUGHT_UP + " or " + flags.A_DURATION + ", or raise " + flags.TIMEOUT,
            )
            self._wait(is_done, deployment.timeout_us, late)

    def fed_so_far(self) -> FeedRecord:
        """Return the test input that has been written so far."""
        if (feeder := self._feeder) is None:
            return self._fed
        return feeder.record(has_met_fault=self._progress.healed_us > 0)

    def close(self) -> None:
        """Stop writing test input, and report the problems of the feeds."""
        self._closing.close()
        if self._feeder is not None:
            self._fed = self.fed_so_far()
            self._progress.note_fed(self._fed)
            self._diagnostics.add_gaps(*self._fed.gaps)
            self._diagnostics.add_notes(*self._fed.notes)
            self._diagnostics.add_failures(self._fed.failures)
        self._feeder = None

    def record(self) -> ServicesRecord:
        """Return the input so far, and how the wait for the services has ended."""
        return ServicesRecord(
            fed=self.fed_so_far(),
            backlog=self._backlog,
            recovery_timeout_us=self._progress.last.limit_us,
            is_cut_off=self._is_cut_off,
        )

    # --- the start ----------------------------------------------------------------------------------------------------

    def _new_feeder(self) -> Feeder:
        deployment = self._deployment
        return Feeder(
            self._server, self._setup.feeds, deployment.duration_us, self._plan.needs_same_input, self._sender
        )

    def _prepare(self, service: Service, supervisor: Supervisor) -> bool:
        """Wait until the user's command `ready` succeeds, and run `after-ready`. Return whether both have worked."""
        if service.ready is not None and not self._server.is_real_time:
            self._diagnostics.add_notes(f"{service.ready.option} was not run, because virtual time opens no port")
        elif service.ready is not None and not self._wait_until_ready(service, supervisor):
            return False
        if service.after_ready is None:
            return True
        if service.ready is None and not self._wait_for_readers():
            self._diagnostics.add_failures(
                [f"{service.after_ready.option} was not run, because the service was not ready"]
            )
            return False
        self._watch.at(0, f"running {service.after_ready.option}")
        first, limit_s = self._deployment.numbers_of(service.name)[0], self._deployment.timeout_us / 1_000_000
        if (failure := supervisor.run_for(first, service.after_ready, limit_s)) is not None:
            self._diagnostics.add_failures([failure])
        self._readiness.restart_clock()
        return failure is None

    def _wait_until_ready(self, service: Service, supervisor: Supervisor) -> bool:
        #: How the last test of each instance has failed, or None.
        failures: dict[int, str | None] = {}

        def is_ready(_: Status) -> bool:
            assert service.ready is not None
            running = supervisor.running
            for number in running:
                if number not in failures or failures[number] is not None:
                    failures[number] = supervisor.run_for(number, service.ready, _READY_S)
            return bool(running) and not any(failures[number] for number in running)

        if self._wait(
            is_ready, self._deployment.timeout_us, progress_text=f"waiting until service {service.name} is ready"
        ):
            self._readiness.restart_clock()
            return True
        why = next(filter(None, failures.values()), "it had ended")
        self._diagnostics.add_failures([f"service {service.name} did not become ready: {why}"])
        return False

    def _running(self) -> list[int]:
        return [number for _, supervisor in self._started for number in supervisor.running]

    def _may_answer_again(self, status: Status) -> bool:
        """Whether the test's HTTP requests fail after a fault, and the service still has time to recover."""
        healed_us = self._progress.healed_us
        has_time = healed_us > 0 and status.time_us < healed_us + status.limit_us
        return has_time and self._sender is not None and self._sender.is_failing

    def _wait_for_listeners(self) -> bool:
        """If a feed sends HTTP requests, wait until the services accept connections. Return whether they do."""
        if not self._deployment.endpoints:
            return True
        assert isinstance(self._server, WireServer)
        sender = self._sender = RequestSender(
            self._deployment,
            self._setup,
            self._server.clock,
            self._running,
            lambda: self._server.execution.cluster.now_us,
        )
        late = self._late(
            "opened the port of the feed's url", "give it that port, such as {port}, or raise " + flags.TIMEOUT
        )
        progress_text = f"waiting until the service listens on {sender.closed_address()}"
        return self._wait(lambda _: sender.closed_address() is None, self._deployment.timeout_us, late, progress_text)

    def _wait_for_readers(self) -> bool:
        """Wait until the consumers fetch their input topics, because a new group skips what was written before."""
        # A service that only takes requests does nothing in Kafka before the first.
        served = {endpoint.service for endpoint in self._deployment.endpoints}
        served -= {
            service.name
            for service in self._deployment.services
            if any(pipeline.inputs for pipeline in service.pipelines)
        }
        served -= {known.service for known in self._consumers}

        def is_due(status: Status) -> bool:
            running = [
                instance for instance in self._running() if self._deployment.instances[instance].name not in served
            ]
            with self._server.locked():
                # A fault can delay the start. But a scenario waits for the input.
                is_delayed = status.is_starting or self._progress.healed_us > self._server.execution.cluster.now_us
                if is_delayed and not self._faults.record.scenarios:
                    self._readiness.restart_clock()
                return self._readiness.is_due(running or self._running())

        late = self._late(
            "begun to read", "check the topics of --feed and " + flags.PIPELINE + ", or raise " + flags.TIMEOUT
        )
        return self._wait(is_due, self._deployment.timeout_us, late, "waiting until the input is being read")

    def _wait_for_unknown_consumers(self) -> None:
        """In a first run, give the consumers of intermediate topics time to join their groups.

        Those topics are not known yet, and a group that joins after their first records may skip them.
        """
        deployment = self._deployment
        may_have_more = deployment.endpoints or deployment.services[1:]
        if self._plan.effects is not None or not (may_have_more and deployment.has_undeclared_input):
            return
        began_us = self._server.execution.cluster.now_us

        def have_joined(status: Status) -> bool:
            return status.time_us > began_us + _JOIN_US and WaitingState.JOINING not in status.reasons

        self._wait(have_joined, _LONGEST_JOIN_US, progress_text="waiting for further consumers")

    def _note_start_of_feed(self) -> None:
        now_us = self._server.execution.cluster.now_us
        if unread := self._readiness.unread:
            self._diagnostics.add_notes(
                Note.of(
                    NoteKind.EARLY_FEED,
                    unread[0],
                    f"the feed began at {seconds(now_us)}, although nobody had fetched {unread[0]}",
                )
            )
        # `healed_us` is the end of the faults so far. Only a fault that the user has timed deserves the advice.
        if 0 < self._progress.healed_us < now_us and not (
            self._faults.record.is_seeded or self._faults.record.scenarios
        ):
            self._diagnostics.add_notes("a fault had ended before the feed began; it can wait for application:working")

    def _note_early_end(self) -> None:
        if all(supervisor.has_ended and not supervisor.failures for _, supervisor in self._started):
            why = "the command ended while --feed was still writing; it must run until it is stopped"
            why += ", or its service must have exits-when-idle = true"
            self._diagnostics.add_gaps(Gap(GapKind.UNFINISHED, why))

    # --- waiting ------------------------------------------------------------------------------------------------------

    def _wait_for_outbox(self, fed_us: int) -> bool:
        """Wait for the unsent rows of an outbox, on which a crashed relay may still have a lease.

        Return True if there was such a wait, and the run can go on.

        fed_us: when the input ended.
        """
        limit_us = self._plan.expected.recover_within_us
        began_ns = self._unskipped_ns()
        if (limit_us is None and began_ns is None) or not self._has_held_input():
            return False
        lease_us = limit_us or LONGEST_LEASE_US
        asked_us = self._progress.last.time_us

        def is_over(status: Status) -> bool:
            nonlocal asked_us
            is_too_slow = limit_us is None and (self._unskipped_ns() or 0) - (began_ns or 0) > _MOST_UNSKIPPED_NS
            if is_too_slow or status.time_us >= max(fed_us, self._progress.healed_us) + lease_us:
                return True
            if self._progress.active_us < asked_us or status.time_us < asked_us + _OUTBOX_INTERVAL_US:
                return False
            asked_us = status.time_us
            return not self._has_held_input()

        return self._wait(
            is_over, lease_us, progress_text=f"the outbox has unsent input; it may take {duration(lease_us)}"
        )

    def _has_held_input(self) -> bool:
        return self._progress.has_unsent_rows() or bool(self._tracer and self._tracer.has_held_input(self._fed))

    def _unskipped_ns(self) -> int | None:
        if isinstance(self._server, WireServer):
            return self._server.clock.unskipped_ns
        return None if self._server.is_real_time else 0

    def _late(self, what: str, advice: str = "raise " + flags.TIMEOUT) -> str:
        return f"the command had not {what} after {duration(self._deployment.timeout_us)}; " + advice

    def _wait(self, is_done: Callable[[Status], bool], limit_us: int, late: str = "", progress_text: str = "") -> bool:
        """Poll the application's progress until `is_done`. Return False if it ends, stalls or is late before that.

        late: the failure if the time is up.
        progress_text: what it waits for, unless that is the recovery from a fault.
        """
        deadline_s = self._server.monotonic_s() + limit_us / 1_000_000
        while (left_s := deadline_s - self._server.monotonic_s()) > 0:
            if active := self._active():
                active[0].wait(min(self._progress.rest_s(), left_s))
            if not self._active() or self._lacks_feature() or self._is_misdirected():
                return False
            if time.monotonic() > self._plan.cut_off_s:
                self._cut_off()
                return False
            self._progress.note_exits([supervisor for _, supervisor in self._started])
            if self._plan.removes_dead_members:
                self._dead_members.remove(self._active())
            status = self._progress.status()
            self._watch.at(0, progress_text if progress_text and status.is_back else status.words)
            if self._has_stalled(status):
                self._backlog = Backlog(status.behind, is_stalled=True)
                return False
            if is_done(status):
                return True
        if late:
            _, first_supervisor = self._started[0]
            first_supervisor.give_up(late)
            self._backlog = replace(self._backlog, instances=self._progress.status().behind)
        return False

    def _cut_off(self) -> None:
        """End the run at `--time-limit`. Unfinished work is then no violation, but the services' stacks are shown."""
        if self._is_cut_off:
            return
        self._is_cut_off = True
        status = self._progress.status()
        self._backlog = replace(self._backlog, instances=status.behind)
        why = ": ".join(filter(None, ("--time-limit ended the run", status.words)))
        self._diagnostics.add_failures([why], GapKind.UNFINISHED)
        for _, supervisor in self._started:
            supervisor.shorten_grace(_CUT_OFF_GRACE_US)

    def _has_stalled(self, status: Status) -> bool:
        return status.is_stalled

    def _is_misdirected(self) -> bool:
        """Whether a service keeps trying another Kafka than ours. It would wait until the timeout."""
        if self._server.monotonic_s() < self._next_address_check_s:
            return False
        self._next_address_check_s = self._server.monotonic_s() + _CONNECT_S
        with self._server.locked() as execution:
            connected = {sender.instance for sender in execution.census.tallies}
        for service, supervisor in self._started:
            must_connect = bool(service.pipelines) or not connected
            is_silent = connected.isdisjoint(supervisor.started) and not self._progress.healed_us
            if must_connect and is_silent and wrong_address(self._server, supervisor, is_sure=True):
                self._diagnostics.add_failures([f"{service.name or 'the command'} was stopped: it has a wrong address"])
                return True
        return False

    def _lacks_feature(self) -> bool:
        """Whether a client needs what the cluster does not have. It would wait until the timeout."""
        with self._server.locked() as execution:
            return bool(execution.missing_features())

    def _active(self) -> list[Supervisor]:
        """Return the supervisors of the services that still run; none if any service has failed."""
        supervisors = [supervisor for _, supervisor in self._started]
        has_failed = self._server.error is not None or any(supervisor.failures for supervisor in supervisors)
        return [] if has_failed else [supervisor for supervisor in supervisors if not supervisor.has_ended]
