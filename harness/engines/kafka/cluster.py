"""A Kafka cluster inside the JVM: KRaft nodes, or brokers with a ZooKeeper ensemble."""

from collections import deque
from collections.abc import Callable, Container, Sequence
from functools import partial
from typing import Any

from fencepost.checkers.kafka.recovery.committed_state import unrecovered
from fencepost.checkers.state.event_index import EventIndex
from fencepost.harness.engines.kafka.client_process import ClientProcess
from fencepost.harness.engines.kafka.evidence.collector import TAP_HOST, EvidenceCollector
from fencepost.harness.engines.kafka.evidence.coordinator_records import CoordinatorSchemas
from fencepost.harness.engines.kafka.evidence.zookeeper_sessions import Session
from fencepost.harness.engines.kafka.exceptions import server_faults
from fencepost.harness.engines.kafka.hangs import Examination, likeliest_cause, stacks_by_node
from fencepost.harness.engines.kafka.jvm.virtual_jvm import Syncing, VirtualJvm
from fencepost.harness.engines.kafka.members import MemberCluster
from fencepost.harness.engines.kafka.observer import VirtualObserver
from fencepost.harness.engines.kafka.points import Hook, Points, SentMessage
from fencepost.harness.engines.kafka.setup import VirtualSetup
from fencepost.harness.engines.servers import kafka_servers as servers
from fencepost.harness.engines.servers import zookeeper_servers as zookeeper
from fencepost.harness.engines.servers.observation.cluster import goal_holds
from fencepost.harness.engines.servers.observation.metadata_records import MetadataSchemas
from fencepost.harness.engines.servers.server_host import ServerError
from fencepost.harness.java.class_paths import jar_of
from fencepost.harness.spec.abilities import unsupported_in
from fencepost.histories.fault_traits import Trait, kinds_with
from fencepost.histories.header import CONTROLLER_READER_HOST, OBSERVER_HOST, OPERATORS_PROCESS
from fencepost.histories.tiered_storage import STORE_ID
from fencepost.histories.vocabulary import ServerFault, UnregisterBroker
from fencepost.histories.workload import Op

_OPERATORS_HOST, _FORMATTING_HOST = 65_003, 65_004
_WITH_SCHEMAS = ("group-coordinator", "transaction-coordinator", "clients")
#: Of one server, later faults are not recorded, and the run cannot be VALID.
_MOST_FAULTS = 1_000
_START_US = 120_000_000
#: The settings in the sample that comes with ZooKeeper, and smaller steps in which its log grows.
_ZOOKEEPER = {"tickTime": "2000", "initLimit": "10", "syncLimit": "5", "preAllocSize": "1024"}


class VirtualCluster(MemberCluster):
    """The servers start through their own main classes, as Kafka's scripts start them."""

    def __init__(self, setup: VirtualSetup, jvm: VirtualJvm, class_path: str, has_evidence: bool = True) -> None:
        super().__init__(setup, jvm)
        self._unsupported = unsupported_in(setup.spec.mode)
        self.seed_of_faults = setup.kafka.followed.seed if setup.kafka.followed else None
        self.observer = VirtualObserver(self)
        if has_evidence:
            schemas = MetadataSchemas(jar_of(class_path, "kafka-metadata"))
            of_coordinators = CoordinatorSchemas(*(jar_of(class_path, f"kafka-{name}") for name in _WITH_SCHEMAS))
            self.evidence = EvidenceCollector(
                self.recorder,
                schemas,
                of_coordinators,
                voters=self.controllers,
                zookeepers=self.zookeepers,
                identity_of=self._voter,
                wall_us=self.clock.wall_us,
                has_old_group_coordinator=lambda node: setup.has_old_group_coordinator(self.release_of(node)),
                has_store=setup.has_store,
            )
            if self.evidence.store is not None:
                self.stores, self.listeners[STORE_ID] = (STORE_ID,), self.evidence.store.take
            self.listeners[TAP_HOST] = self.evidence.take_message
            self.evidence.watch(jvm)
        self.points = Points(self, self.observer.zookeeper_states)
        self.operators_process = ClientProcess(self, self.host(_OPERATORS_HOST))
        self._operators = self.operators_process.new_lane(OPERATORS_PROCESS, 1)
        self._operators.on_end = self._settle_request
        #: For each request of the operators, the index of its fault's event, or None if it undoes a fault.
        self._requests: deque[int | None] = deque()
        #: The brokers whose unregistration was under way when its fault ended.
        self._unregistered_late: set[int] = set()

    # --- the start ----------------------------------------------------------------------------------------------------

    def start(self) -> None:
        with self.clock.jvm.changing_files():
            self._start()

    def _start(self) -> None:
        nodes = self._first_servers()
        self.start_program(OBSERVER_HOST)
        self.start_program(_OPERATORS_HOST)
        if self.zookeepers:
            self._start_ensemble()
        else:
            self._format()
        followed = self.setup.kafka.followed
        first, hits_start = (None, False) if followed is None else (followed.controller, followed.hits_start)
        if hits_start and len(self.controllers) < 2:
            first = None  # it would be active before the faults begin
        if self.doubts:
            return
        for node in sorted(nodes, key=lambda node: node != first):
            self._install(node)
            self.start_node(node)
            if node == first:  # it asks for votes, or claims /controller, before the others do
                self.clock.wait_for(lambda: False, 2 * self.setup.config.kafka.controller_quorum_election_timeout_us)
        if not hits_start:
            observer, brokers = self.observer, len(self.brokers)
            self._await(nodes, lambda node: node not in self.brokers or observer.known_brokers.get(node) == brokers)
            self._await(nodes, lambda _: observer.controller is not None)
            if observer.controller is not None:  # otherwise a flaw has ended the start, and the rules check that
                self._await(list(filter(self.is_running, nodes)), self._has_answered)
        for node in (*nodes, *self.zookeepers):
            self.clock.jvm.write_back(node)

    def _has_answered(self, node: int) -> bool:
        """Whether a server has answered the observer, or as a voter another server."""
        observer, evidence = self.observer, self.evidence
        if node in self.zookeepers:
            return node in observer.zookeeper_states
        is_polled = node in observer.known_brokers or node == observer.controller
        return is_polled or evidence is None or node in evidence.answering

    def _first_servers(self) -> list[int]:
        return list(dict.fromkeys((*self.controllers, *self.brokers)))

    def _voter(self, node: int) -> tuple[int, str, str]:
        """Return a controller's id, directory id and host, as a voter set has them."""
        return node, self.directory_of(node), self.listening_name(node)

    def _start_ensemble(self) -> None:
        zookeeper.write_files([self.host(node) for node in self.zookeepers], _ZOOKEEPER, self.setup.zookeeper)
        for node in self.zookeepers:
            self.start_node(node)
        self._await(self.zookeepers, lambda node: self.observer.zookeeper_states.get(node) not in (None, "looking"))
        self.host(CONTROLLER_READER_HOST).start(["fencepost.kafka.ControllerReader", self._connect_string])

    def _format(self) -> None:
        host = self.host(_FORMATTING_HOST)
        host.start(self._format_command(host.disk.folder / "storage"))
        self.clock.wait_for(lambda: not host.is_running, _START_US)
        if self.doubts:
            return
        if host.exit_code != 0:
            raise servers.refused_settings("\n".join(line for _, line in self.clock.jvm.log_of(host.node_id)))

    def _await(self, nodes: Sequence[int], is_ready: Callable[[int], bool]) -> None:
        """Wait until each node is ready. Raises ServerError if one exits, or takes too long."""

        def exited() -> list[int]:
            return [node for node in nodes if not self.is_running(node)]

        self.clock.wait_for(lambda: self.doubts or exited() or all(map(is_ready, nodes)), _START_US)
        if self.doubts or (exited() and all(map(self._has_given_up_registering, exited()))):
            return
        if failed := exited():
            raise ServerError(f"server {failed[0]} has exited", self.host(failed[0]))
        if late := [node for node in nodes if not is_ready(node)]:
            stuck = likeliest_cause(thread for thread in self.clock.jvm.threads() if thread.host in nodes)
            where = stuck and f"; thread {stuck.name} of server {stuck.host} {stuck.activity.value}, at {stuck.place}"
            if silent := [node for node in nodes if not self._has_answered(node)]:
                late, where = silent, f": it has answered no request, so the run has tested nothing{where or ''}"
            words = f"server {late[0]} is not ready after {_START_US // 1_000_000} s{where or ''}"
            raise ServerError(words, self.host(late[0]))

    def _has_given_up_registering(self, node: int) -> bool:
        """Whether a broker of a generated run has exited at its timeout, although another broker has started.

        A flaw can cause that, such as MISSED-VOTERS after the first elections. It must not end a whole campaign, so
        the run goes on, and the rules check that exit like any other.
        """
        is_late = self.clock.jvm.now_us >= self.setup.config.kafka.initial_broker_registration_timeout_us
        is_generated = self.setup.kafka.has_generated_faults and node in self.brokers and not self.zookeepers
        return is_late and is_generated and self.observer.controller is not None

    def release_of(self, node: int) -> str:
        """Return the release of a server's last process."""
        return self.setup.kafka.release

    def command(self, node_id: int) -> Sequence[str]:
        if node_id in self.programs:
            return self.programs[node_id].command()
        folder = self.clock.jvm.path_of(self.host(node_id).disk.folder)
        if node_id in self.zookeepers:
            return [zookeeper.MAIN_CLASS, f"{folder}/{zookeeper.CONFIGURATION_FILE}"]
        return [servers.MAIN_CLASS, f"{folder}/{servers.SERVER_PROPERTIES}"]

    def start_node(self, node_id: int) -> None:
        was_running = self.is_running(node_id)
        super().start_node(node_id)
        if node_id in self.programs and not was_running:
            self.programs[node_id].has_started()

    # --- what is observed ---------------------------------------------------------------------------------------------

    def begin_observing(self) -> None:
        """Do nothing: the observer has polled since the start."""

    def _shows_recovery(self, events: EventIndex, removed: Container[str] = ()) -> bool:
        if self.evidence is None:
            return super()._shows_recovery(events, removed)
        metadata = self.evidence.metadata
        awaited = unrecovered(metadata, events, self.brokers, self.is_on_zookeeper)
        return all(wait.due_us <= self.clock.elapsed_us for wait in awaited) and super()._shows_recovery(
            events, metadata.removed
        )

    def examine(self, outside: Sequence[int], wait: Callable[[Callable[[], bool]], bool]) -> None:
        examination = Examination(self, self.observer, [*outside, *self.retired])
        if wait(examination.has_passed):
            examination.record()

    def read_final_state(self) -> None:
        super().read_final_state()
        if self.evidence is not None and self.evidence.store is not None:
            self.evidence.store.note_unmet_faults()
        for node in dict.fromkeys((*self.controllers, *self.brokers, *self.zookeepers)):
            faults = list(server_faults(self.clock.jvm.log_of(node)))
            if len(faults) > _MOST_FAULTS:
                self.give_up(f"server {node} logged over {_MOST_FAULTS:,} faults, of which the rest are not checked")
            for time_us, lines in faults[:_MOST_FAULTS]:
                value = {"at_us": max(0, time_us - (self.clock.origin_us or 0)), "lines": lines}
                self.recorder.observe(0, ServerFault.F, node, None, value, None, None)

    def keep_stacks(self) -> None:
        self.stacks = stacks_by_node(self.clock.jvm.threads(), self.clock.origin_us or 0)

    def roles(self) -> dict[str, list[int]]:
        if not self.zookeepers:
            return super().roles()
        leading = [node for node, state in sorted(self.observer.zookeeper_states.items()) if state == "leading"]
        return {"active-controller": super().roles()["active-controller"], "zookeeper-leader": leading}

    def describe(self) -> dict[str, Any]:
        """Return the hash of all that was sent, so that the history's digest covers it."""
        return {"nodes": {}, "network_digest": self.clock.jvm.digest}

    # --- faults -------------------------------------------------------------------------------------------------------

    def cannot(self, kind: str, node_id: int | None) -> str | None:
        if node_id not in (None, *self.controllers, *self.brokers, *self.zookeepers, *self.client_ids):
            return f"the cluster has no node {node_id}"
        if node_id in self.client_ids and kind in kinds_with(Trait.DELAYS_FSYNC | Trait.FAILS_WRITES):
            return "a client has no disk"
        return self._unsupported.get(kind)

    def on_point(self, hook: Callable[[str, int], None] | None) -> None:
        self.points.await_failpoints(hook)

    def on_general_points(self, points: Sequence[str], hook: Hook) -> None:
        self.points.await_general(points, hook)

    def sync_reached(self, sync: Syncing) -> None:
        self.points.take_sync(sync)

    def hold_socket(self, socket: SentMessage) -> bool:
        return self.points.hold(socket)

    def release_socket(self, socket: SentMessage) -> None:
        self.points.release(socket)

    def reset_socket(self, socket: SentMessage) -> bool:
        return self.points.reset(socket)

    def lose_store_answers(self, broker: int, faults: int) -> None:
        self.lose(STORE_ID, broker, 1_000 * faults)

    def expire_session(self, node_id: int) -> bool:
        """Begin to end a broker's session. The fault counts as injected only once a server has confirmed the end."""
        if self.evidence is None or (session := self.evidence.session_of(node_id)) is None:
            return False
        self.clock.schedule(0, self._begin_expiry, session, len(self.recorder.events))
        return True

    def _begin_expiry(self, session: Session, fault: int) -> None:
        """Ask for the end of a session. fault: the index of the event that follows `expire_session`."""
        self.recorder.amend_fault(fault, "the session had ended already, or no server answered")
        self.observer.expire(session, partial(self.recorder.amend_fault, fault, None))

    def delete_controller(self) -> bool:
        return self.observer.delete_controller()

    def administer(self, operation: Op) -> None:
        """Queue an operator's request. Its fault counts as injected once it has succeeded, or if its goal holds."""
        fault = self.recorder.fault_under_way
        if fault is not None:
            self.recorder.amend_fault(fault, "the request was not answered before the run ended")
        self._requests.append(fault)
        self._operators.add([operation | Op(at_us=self.now_us, insist=operation.retry)])

    def withdraw(self, operation: Op) -> None:
        def is_meant(planned: Op) -> bool:
            return planned.only(*vars(operation)) == operation

        for position in reversed(self._operators.withdraw(is_meant)):
            if (fault := self._requests[position]) is not None:
                self.recorder.amend_fault(fault, "the fault ended before its request was answered")
            del self._requests[position]
        if operation.f == UnregisterBroker.F and self._operators.has(is_meant):
            self._unregistered_late.add(int(operation.key or 0))

    def _settle_request(self, operation: Op, error: str | None) -> None:
        if error and goal_holds(operation, error, self.recorder.events):
            error = None
        if (fault := self._requests.popleft()) is not None:
            self.recorder.amend_fault(fault, error and f"the request ended with {error}")
        # Only a restart lets such a broker register again.
        if operation.f == UnregisterBroker.F and (broker := int(operation.key or 0)) in self._unregistered_late:
            self._unregistered_late.remove(broker)
            self.clock.schedule(0, partial(self._restart, broker))

    def _restart(self, node: int) -> None:
        if self.is_running(node):
            self.kill(node)
            self.start_node(node)

    def restore(self) -> None:
        self._operators.is_abandoned = True
        self.host(_OPERATORS_HOST).kill()
