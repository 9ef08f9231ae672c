"""Follows the test input into all topics, tables and files, and says when no more output is to be expected.

Such a destination is a *place*, what an input leaves there is its *effect*, and a *dump* is a snapshot of all places.
"""

from collections.abc import Iterator, Mapping, Sequence
from pathlib import Path

from fencepost.checkers.core.gaps import Gap, GapKind
from fencepost.harness.tools.applications.cluster.consumers import consumers_in
from fencepost.harness.tools.applications.cluster.dumper import OutsideDump, TopicDumper
from fencepost.harness.tools.applications.cluster.run_context import RunContext
from fencepost.harness.tools.applications.cluster.waiting import Wait, WaitingState, awaited
from fencepost.harness.tools.applications.dependencies.running import RunningDependencies
from fencepost.harness.tools.applications.deployment.run_records import FeedRecord, LiveClusterRecord, UnusualRecord
from fencepost.harness.tools.applications.effects.databases import names_of
from fencepost.harness.tools.applications.effects.expected import ServiceInput
from fencepost.harness.tools.applications.effects.files import data_files_in
from fencepost.harness.tools.applications.effects.items import Dump
from fencepost.harness.tools.applications.effects.learning import Control, Stage, Surroundings
from fencepost.harness.tools.applications.effects.observation import Observation
from fencepost.harness.tools.applications.effects.outboxes import held_inputs
from fencepost.harness.tools.applications.effects.places import Demand, Kind, kind_of
from fencepost.harness.tools.applications.effects.reading import record_item
from fencepost.harness.tools.applications.effects.traces import REQUESTS, Delivery, Traces
from fencepost.harness.tools.applications.processes.complaints import DATABASE_PORTS
from fencepost.harness.tools.applications.processes.instances import Supervisor
from fencepost.histories.event import Event
from fencepost.histories.partition_names import topic_of
from fencepost.histories.vocabulary import OWN_CLIENT_ID, TOKEN_ENDPOINT, AppFetch, AppWait, DependencyConnect, Injected

#: How long an effect may follow the last other one. It is longer than the usual intervals of relays and of flushes.
_LATE_US = 12_000_000
#: State without tokens that still changes after this time is taken as a heartbeat.
_RESTLESS_US = 30_000_000
_LEAST_INTERVAL_US = 1_000_000


class Tracer:
    """Takes snapshots of all topics, tables and files during a run, to see where each input arrives.

    Create it after the setup. Its methods are in the order of a run.

    supervisors: the run's own list, which grows as services start.
    """

    def __init__(
        self,
        context: RunContext,
        dependencies: RunningDependencies,
        supervisors: Sequence[Supervisor],
        directory: Path,
    ) -> None:
        self._server = context.server
        self._plan = context.plan
        self._span = slice(context.setup.first_event, None)
        self._unusual: UnusualRecord | None = None
        self._dependencies = dependencies
        self._supervisors = supervisors
        self._directory = directory
        self._topics = TopicDumper(context.server.execution, context.plan.deployment, context.setup.first_event)
        self._project_files = self._data_files_in_project()
        self._before: Dump | None = None
        self._last: OutsideDump | None = None
        self._passed: set[str] = set()
        self._stale: dict[str, set[int]] = {}
        #: The places at the last look, if nothing more was to be expected then.
        self._settled: Traces | None = None
        #: Each consumer that was released, with the places at that moment.
        self._releases: list[tuple[ServiceInput, Dump]] = []
        #: By service, the databases that it has used although they are no dependencies.
        self._other_stores: dict[str, set[str]] = {}
        self.begin_waiting()

    def begin(self) -> Dump:
        """Return a snapshot before the first input, so that old data does not count as the application's output."""
        dependencies = self._plan.deployment.dependencies
        self._dependencies.calls.wanted = [dependency.name for dependency in dependencies if dependency.dump is None]
        self._before = self.dump()
        return self._before

    def dump(self) -> Dump:
        """Return a snapshot of all topics, tables and files. One that is being written may be missing."""
        with self._server.locked():
            committed = self._topics.committed(is_final=False)
        return (
            self._topics.dump(committed)
            | OutsideDump(self._plan.deployment, self._dependencies, self._directory).places
        )

    def begin_stage(self, consumer: ServiceInput, dump: Dump | None = None) -> None:
        """Attribute all output since this snapshot, or since the start, to one consumer."""
        self._releases.append((consumer, dump or self._before or {}))

    def begin_waiting(self) -> None:
        """Restart the wait for the application's output to stop changing."""
        self._first_look_us: int | None = None
        self._next_look_us = 0
        self._changed_us = 0
        self._seen: tuple[object, object] = (None, None)

    def note_unusual(self, mutated_input: UnusualRecord | None) -> None:
        """Note the malformed records that were written on purpose, because they need no output."""
        self._unusual = mutated_input

    def is_settled(self, fed: FeedRecord, limit_us: int) -> bool:
        """Return whether more waiting would show no further output. `limit_us` is the recovery timeout."""
        now_us = self._server.execution.cluster.now_us
        if now_us < self._next_look_us:
            return False
        if not self._is_needed() or self._only_seeks_dead_letter:
            return True
        observation = self._observe(fed, self.dump())
        self._note_changes(observation.control.traces, now_us)
        quiet_us = now_us - self._changed_us
        wait = awaited(self._waits(observation, limit_us), quiet_us)
        # A dump may be slow, so the next comes only when the silence has doubled.
        self._next_look_us = now_us + int(min(max(_LEAST_INTERVAL_US, quiet_us), wait.patience_us - quiet_us))
        self._settled = observation.control.traces if wait.state is WaitingState.DONE else None
        return self._settled is not None

    def has_last_inputs(self, fed: FeedRecord) -> bool:
        """Return whether each table or file that keeps one value for each key has the latest input.

        The missing inputs are remembered for the verdict.
        """
        expected = self._plan.effects
        assert expected is not None
        self._stale = {}
        comparison = self._observe(fed, self.dump()).compared(expected)
        self._stale = {effect.place: comparison.missing(effect) for effect in comparison.awaited() if effect.keeps_last}
        return not any(self._stale.values())

    def has_held_input(self, fed: FeedRecord) -> bool:
        """Return whether an outbox has an input that has not reached its topic."""
        expected = self._plan.effects
        return (
            expected is not None
            and bool(expected.effects)
            and self._is_needed()
            and bool(held_inputs(self._observe(fed, self.dump()), expected))
        )

    def end(self) -> None:
        """Take the final snapshot of tables and files: after the application has ended, and before its databases do."""
        if self._is_needed():
            self._last = OutsideDump(self._plan.deployment, self._dependencies, self._directory)

    def record(self, run_record: LiveClusterRecord) -> tuple[Observation | None, list[Gap]]:
        """Return where the input of a finished run has arrived, or else what could not be read."""
        if self._last is None:
            return None, []
        if self._last.unread and not self._only_seeks_dead_letter:
            return None, [Gap(GapKind.NOT_CHECKED, why) for why in self._last.unread]
        self._span = run_record.application_span
        dump = self._topics.dump(self._topics.committed(is_final=True), run_record.last_event) | self._last.places
        return self._observe(run_record.fed, dump), []

    def _is_needed(self) -> bool:
        if self._before is None:
            return False
        if self._plan.effects is not None or self._releases or self._plan.expected.effects.requires_any:
            return True
        return not all(consumer.is_declared for consumer in consumers_in(self._events(), self._plan.deployment))

    def _events(self) -> list[Event]:
        return self._server.execution.recorder.events[self._span]

    @property
    def _only_seeks_dead_letter(self) -> bool:
        """Whether the snapshots serve only to find a dead letter, because each consumer has a declared pipeline."""
        return self._plan.effects is not None and not self._plan.effects.consumers

    def _named(self, dump: Dump, known: Mapping[str, str]) -> Dump:
        """Return a snapshot with the names that the user sees, and without the ignored tables and files.

        An ignored topic stays, because it may be the source of another consumer.
        """
        demands = self._plan.expected.effects
        names = names_of(dump, known, demands)
        named = ((names.get(location, location), items) for location, items in dump.items())
        return {
            destination: items
            for destination, items in named
            if kind_of(destination) is Kind.TOPIC or demands.of(destination) is not Demand.IGNORED
        }

    def _deliveries(self, events: Sequence[Event]) -> dict[str, list[Delivery]]:
        instances = self._plan.deployment.instances
        deliveries: dict[str, list[Delivery]] = {}
        for event in events:
            if isinstance(event, AppFetch) and event.client_id != OWN_CLIENT_ID:
                delivery = Delivery(event.key, instances[event.instance].name, event.connection, event.index)
                for batch in filter(None, (batch for batch, _, _ in event.batches)):
                    deliveries.setdefault(batch, []).append(delivery)
        return deliveries

    def _note_changes(self, traces: Traces, now_us: int) -> None:
        self._first_look_us = self._first_look_us or now_us
        self._passed.update(traces.places)
        reached = [len(traces.at(destination)) for destination in traces.places]
        contents = hash(tuple(item.content for items in traces.dump.values() for item in items))
        if reached != self._seen[0] or (contents != self._seen[1] and now_us < self._first_look_us + _RESTLESS_US):
            self._changed_us = now_us
        self._seen = reached, contents
        if self._plan.effects is None:
            self._note_other_stores()

    def _note_other_stores(self) -> None:
        for supervisor in self._supervisors:
            used = {
                f"a database on port {port} that is no dependency"
                for _, port in supervisor.peers()
                if port in DATABASE_PORTS
            }
            self._other_stores.setdefault(supervisor.service, set()).update(used)

    def _waits(self, observation: Observation, limit_us: int) -> Iterator[Wait]:
        late_us = self._plan.expected.recover_within_us or _LATE_US
        expected = self._plan.effects
        if expected is None:  # nothing says yet what is to come
            yield Wait(WaitingState.UNOBSERVED, min(late_us, _RESTLESS_US))
            return
        comparison = observation.compared(expected)
        traces = observation.control.traces
        if any(comparison.differences()):
            yield Wait(WaitingState.OWES_OUTPUT, late_us)
        stores = [
            destination
            for destination in traces.places
            if kind_of(destination) is not Kind.TOPIC and observation.demands.counts(destination)
        ]
        for effect in comparison.awaited():
            if missing := comparison.missing(effect).difference(self._stale.get(effect.place, ())):
                # Another place may be an outbox, and no offset shows that a request is finished.
                is_held = any(missing & traces.at(destination).keys() for destination in stores)
                yield Wait(
                    WaitingState.OWES_OUTPUT, limit_us if is_held or effect.consumer.source == REQUESTS else late_us
                )

    def _observe(self, fed: FeedRecord, dump: Dump) -> Observation:
        plan = self._plan
        events = self._events()
        names = names_of(dump, plan.effects.names if plan.effects else {}, plan.expected.effects)
        before = self._named(self._before or {}, names)
        traces = Traces(self._topics.inputs(fed), self._named(dump, names), before, self._deliveries(events))
        control = Control(
            traces,
            consumers_in(events, plan.deployment),
            input_us=fed.written_us,
            passed=frozenset(self._passed),
            names=names,
            late_us=self._changed_us - (self._first_look_us or 0),
        )
        if self._last is not None and plan.effects is None:
            control = control._replace(
                stages=self._stages(traces, names), services=self._surroundings(events, self._last)
            )
        mutated_input = self._unusual
        schemas = self._server.execution.schemas
        spoilt = (
            [record_item(record, mutated_input.topic, schemas) for record in mutated_input.droppable]
            if mutated_input
            else []
        )
        faults = [event for event in events if isinstance(event, Injected) and event.error is None]
        odd_faults = [fault.index for fault in faults if fault.sticky or fault.log_starts or fault.f == "add-partition"]
        return Observation(
            control=control,
            batches=self._topics.batches,
            accepted_us={sent.number: sent.answered_us for sent in fed.requests if sent.is_accepted},
            demands=plan.expected.effects,
            read_topics=frozenset(topic_of(event.key) for event in events if isinstance(event, AppFetch | AppWait)),
            spoilt=frozenset(number for item in spoilt for number in traces.owners(item)),
            declared=frozenset(
                Kind.TOPIC.place(topic)
                for pipeline in plan.expected.pipelines
                if not pipeline.inputs
                for topic in pipeline.outputs
            ),
            stale=self._stale,
            before_stop=self._settled,
            has_bad_record=bool(spoilt),
            has_odd_input=mutated_input is not None or bool(odd_faults),
            after_odd_fault=frozenset(traces.fetched_after(odd_faults[0]) if odd_faults else ()),
        )

    def _stages(self, final: Traces, names: Mapping[str, str]) -> list[Stage]:
        moments = [*(Traces(final.inputs, self._named(dump, names), final.before) for _, dump in self._releases), final]
        return [Stage(consumer, *moments[index : index + 2]) for index, (consumer, _) in enumerate(self._releases)]

    def _data_files_in_project(self) -> dict[str, int]:
        if self._plan.effects is not None:
            return {}
        folders = {Path(service.command.directory or "") for service in self._plan.deployment.services}
        return {name: time_ns for folder in sorted(folders) for name, time_ns in data_files_in(folder).items()}

    def _surroundings(self, events: Sequence[Event], last: OutsideDump) -> dict[str, Surroundings]:
        """Return, by service, the databases and files that it may have written, and its last error.

        Nothing shows which service has written a file, so it counts for each.
        """
        deployment = self._plan.deployment
        changed = sorted(self._data_files_in_project().items() - self._project_files.items())
        files = [f"the file {name}" for name in last.data_files]
        files += [f"the file {name}, which is outside FENCEPOST_RUN_DIR and so is not read" for name, _ in changed]
        by_service = {}
        for service in deployment.services:
            instances = deployment.numbers_of(service.name)
            called = sorted(
                {event.key for event in events if isinstance(event, DependencyConnect) and event.instance in instances}
                - {TOKEN_ENDPOINT}
            )
            opaque = [name for name in called if name in self._dependencies.calls.wanted]
            stores = [f"the dependency {name}{', which has no dump' if name in opaque else ''}" for name in called]
            stores += [*files, *sorted(self._other_stores.get(service.name, ()))]
            errors = [
                line
                for supervisor in self._supervisors
                if supervisor.service == service.name
                for line in supervisor.complaints.errors
            ]
            error = errors[-1].strip() if errors and deployment.keeps_records else None
            by_service[service.name] = Surroundings(stores, opaque, error)
        return by_service
