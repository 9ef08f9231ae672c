"""Watches an application without faults, to learn its topics, groups and addresses.

Nothing is known at first. So the topics that the services ask for in vain are created, and they are started again. Each
topic that they read and nobody writes gets a few records, so that the topics behind it show too.
"""

from collections import Counter
from collections.abc import Iterator, Sequence
from dataclasses import replace
from itertools import product
from pathlib import Path

from fencepost.harness.runtime.progress_listener import ProgressListener
from fencepost.harness.tools.applications.cluster.fed_input import ID_STEP, fed_record, prepared
from fencepost.harness.tools.applications.cluster.live_cluster import LiveCluster
from fencepost.harness.tools.applications.cluster.topic_access import read_client_records, topics_of
from fencepost.harness.tools.applications.cluster.tracer import Tracer
from fencepost.harness.tools.applications.cluster.waiting import Wait, WaitingState, awaited
from fencepost.harness.tools.applications.cluster.watch import WATCH_S
from fencepost.harness.tools.applications.dependencies.own_server import is_listening
from fencepost.harness.tools.applications.deployment.addresses import Address
from fencepost.harness.tools.applications.deployment.description import Pipeline
from fencepost.harness.tools.applications.deployment.feeds import Feed
from fencepost.harness.tools.applications.discovery.candidates import Candidate
from fencepost.harness.tools.applications.discovery.observer import Observer
from fencepost.harness.tools.applications.discovery.requests import first_to_reach_kafka, send_requests
from fencepost.harness.tools.applications.effects.expected import ServiceInput
from fencepost.harness.tools.applications.effects.items import Dump
from fencepost.harness.tools.applications.effects.places import INTERNAL_TOPIC, is_for_failures
from fencepost.harness.tools.applications.effects.traces import Traces
from fencepost.harness.tools.applications.processes.fixed_hosts import can_redirect
from fencepost.harness.tools.applications.processes.instances import Supervisor
from fencepost.harness.tools.applications.processes.listeners import ip_of
from fencepost.harness.tools.applications.results.wrong_address import wrong_address
from fencepost.harness.wire.server import LOOPBACK, WireServer

_RECORDS = 20
#: How long nothing new must have happened before the next topic is created or fed, and before the watching ends.
_STEP_US = 3_000_000
_END_US = 8_000_000
#: The input waits for a service that has not begun, but a helper may never use Kafka.
_SLOW_START = Wait(WaitingState.STARTING, 30_000_000)
#: A group may wait for the session of a member of the last start.
_OLD_SESSION = Wait(WaitingState.JOINING, 50_000_000)
#: Kafka Streams commits every 30 s.
NO_COMMIT = Wait(WaitingState.BEHIND, 30_000_000)
#: The command may first have to build the program.
_NO_WORK = Wait(WaitingState.STARTING, 120_000_000)
#: Linux chooses free ports from here on.
_FREE_PORTS = 32768


class Watcher(Observer):
    """Gives an application the topics and the input that it lacks.

    sample: makes the records for a topic that has no feed.
    candidates: the requests that are tried as input if there is no feed at all.
    """

    _restarts = 3

    def __init__(
        self, sample: Feed, candidates: Sequence[Candidate], cluster: LiveCluster, progress: ProgressListener
    ) -> None:
        super().__init__(cluster, progress)
        self._sample = sample
        self._candidates = () if self._setup.feeds else candidates
        self._unsent = [feed for feed in self._setup.feeds if feed.endpoint is not None]
        self._has_sent = False
        #: The services that had written nothing when the first input came, such as the relay of an outbox in SQLite.
        self._driven_by_input = set[str]()
        #: The services that had to be started again, in this start or an earlier one.
        self._restarted = set[str]()
        #: The topics that clients had asked for in vain at the last look.
        self._asked = set[str]()
        self._tracer = Tracer(
            cluster.application.context(), cluster.dependencies, (), Path(cluster.plan.directory or "")
        )
        #: All topics, tables and files before the first input.
        self._before: Dump = {}
        #: Only the running services show whether they have a wrong address.
        self._wrong_addresses: list[str] = []

    # --- while the services run ---------------------------------------------------------------------------------------

    def _follow(self) -> bool:
        self._progress.begin("watching")
        discovery, news_s = self._discovery, self._server.monotonic_s()
        end_s = news_s + (self._deployment.duration_us or self._deployment.timeout_us) / 1_000_000
        while (now_s := self._server.monotonic_s()) < end_s:
            if self._wait_for_news():
                news_s = now_s
            quiet_us = (now_s - news_s) * 1_000_000
            if not discovery.has_ended and quiet_us < _STEP_US:
                continue
            if self._lacks_server() or (quiet_us > _END_US and self._misdirected(is_sure=True)):
                for supervisor in self._supervisors:
                    supervisor.shorten_grace(_STEP_US)
                break
            if self._create_missing_topics() or self._note_idle_exits():
                return False
            if discovery.has_ended or discovery.requests:
                break
            if awaited(self._waits_before_input(), quiet_us).state is WaitingState.DONE and self._give_input():
                news_s = self._server.monotonic_s()
            elif awaited(self._waits_before_end(), quiet_us).state is WaitingState.DONE:
                break
        self._wrong_addresses = self._misdirected(is_sure=False)
        self._note_ports()
        return True

    def _wait_for_news(self) -> bool:
        """Wait a moment, and return whether the services have done anything new."""
        supervisors, before = self._supervisors, self._milestones()
        next((supervisor for supervisor in supervisors if not supervisor.has_ended), supervisors[0]).wait(WATCH_S)
        ended = [supervisor for supervisor in supervisors if supervisor.has_ended]
        self._traffic.update()
        self._restarted.update(supervisor.service for supervisor in supervisors if supervisor.errors)
        self._discovery.has_ended = ended == supervisors or any(supervisor.failures for supervisor in ended)
        self._progress.at(0, f"topics that it uses: {len(self._traffic.read | self._traffic.written)}")
        return self._milestones() != before

    def _milestones(self) -> tuple[int, ...]:
        """Return counts that change whenever the services do something new, such as fetching from a further topic.

        Written records count only up to a limit, because a service may write for ever.
        """
        traffic = self._traffic
        outputs = min(traffic.records.total(), 2 * _RECORDS * (len(traffic.inputs) + (1 if self._has_sent else 0)))
        return len(traffic.fetched), len(traffic.written), outputs, traffic.is_working, len(traffic.missing)

    def _note_idle_exits(self) -> bool:
        """Return whether a consumer has exited with code 0 for the first time. It is then always started again."""
        traffic, fed = self._traffic, self._discovery.fed
        if not fed and traffic.read & traffic.inputs:  # a batch job ends with the input that the setup has written
            return False
        ended = (
            supervisor.service for supervisor in self._supervisors if supervisor.has_ended and not supervisor.failures
        )
        exiting = {name for name in ended if traffic.reads[name] - traffic.writes[name]}
        self._discovery.exiting |= exiting
        return bool(exiting)

    def _misdirected(self, is_sure: bool) -> list[str]:
        advice = {
            silent.service or "the command": wrong_address(self._server, silent, is_sure) for silent in self._silent()
        }
        return [f"{name} never connected: {text}" for name, text in advice.items() if text]

    def _create_missing_topics(self) -> bool:
        traffic, missing = self._traffic, self._missing_topics()
        asked = {topic for topic in traffic.missing if not INTERNAL_TOPIC.search(topic)}
        if not (self._discovery.fed or self._has_sent):
            # The request that has failed may have created the topic, and some consumers never ask again.
            missing |= asked - traffic.read - traffic.written - traffic.assigned - self._asked
        self._asked = asked
        return self._create(missing)

    def _waits_before_input(self) -> Iterator[Wait]:
        traffic = self._traffic
        running = {supervisor.service for supervisor in self._supervisors if not supervisor.has_ended}
        # A service that takes requests may do nothing before the first.
        starting = running - {endpoint.service for endpoint in self._deployment.endpoints}
        if traffic.subscribed - traffic.fetched:
            yield _OLD_SESSION
        if starting and not (
            traffic.is_working and all(traffic.reads[name] or traffic.writes[name] for name in starting)
        ):
            yield _SLOW_START

    def _waits_before_end(self) -> Iterator[Wait]:
        yield Wait(WaitingState.SETTLING, _END_US)
        for wait in self._waits_before_input():  # the input must get its turn first
            yield wait._replace(patience_us=wait.patience_us + _END_US)
        if self._unsent or not (self._traffic.is_working or self._has_sent or self._are_all_waiting_for_requests()):
            yield _NO_WORK
        if not self._traffic.committed.issuperset(self._discovery.fed):
            yield NO_COMMIT

    def _are_all_waiting_for_requests(self) -> bool:
        """Whether each service listens on a fixed port, or on the `{port}` that Fencepost has given it.

        An ephemeral port does not count. It may belong to a build tool that has not yet started the service.
        """
        chosen = set(self._setup.ports.values())
        return all(
            any(port < _FREE_PORTS or port in chosen for port in supervisor.ports()) for supervisor in self._supervisors
        )

    def _note_ports(self) -> None:
        for supervisor in self._supervisors:
            self._discovery.listening[supervisor.service] = sorted(supervisor.ports())
            # Nobody else calls a lone service, and seldom a consumer.
            may_move = self._traffic.reads[supervisor.service] or len(self._supervisors) == 1
            if may_move and (ports := self._fixed_ports(supervisor)):
                self._discovery.moved_ports.setdefault(supervisor.service, ports)

    def _fixed_ports(self, supervisor: Supervisor) -> list[int]:
        """Return the ports that `hosts` should move. That of the requests is first, and so becomes `{port}`."""
        ports = supervisor.ports()
        asked = {endpoint.address.port for endpoint in self._deployment.endpoints}
        if not can_redirect() or not ports.isdisjoint(self._setup.ports.values()):
            return []
        return sorted(ports & asked) + sorted(port for port in ports - asked if port < _FREE_PORTS)

    # --- input --------------------------------------------------------------------------------------------------------

    def _give_input(self) -> bool:
        """Send the next requests or records, and return whether there were any."""
        now_us = self._server.execution.cluster.now_us
        if self._candidates and self._try_candidates():
            return True
        has_given = self._send_requests() if self._unsent else self._feed_next_topic()
        if has_given and not self._input_from_us:
            self._input_from_us = now_us
            self._driven_by_input = {
                service.name for service in self._deployment.services if not self._traffic.writes[service.name]
            }
        return has_given

    def _try_candidates(self) -> bool:
        """Return whether a request from the project's files has reached Kafka."""

        def written() -> set[str]:
            self._traffic.update()
            return {topic for topic in self._traffic.written if not is_for_failures(topic)}

        if not (isinstance(self._server, WireServer) and any(supervisor.ports() for supervisor in self._supervisors)):
            return False
        self._progress.at(0, "trying the requests in the project's files")
        accepted = first_to_reach_kafka(self._candidates, self._supervisors, self._server, self._traffic.read, written)
        self._candidates = ()
        if accepted is None:
            return False
        request, port = accepted
        if port not in self._setup.ports.values():
            request = request._replace(url=request.url_at(f"http://{LOOPBACK}:{port}"))
        self._discovery.requests = request
        return True

    def _send_requests(self) -> bool:
        feed = self._unsent[0]
        assert feed.endpoint is not None
        assert isinstance(self._server, WireServer)
        service, address = feed.endpoint.service or "", feed.endpoint.address
        address = replace(address, port=address.port or self._setup.ports[self._deployment.numbers_of(service)[0]])
        receiver = next((supervisor for supervisor in self._supervisors if supervisor.service == service), None)
        if receiver and not feed.endpoint.address.port and (ports := self._fixed_ports(receiver)):
            address = replace(address, port=ports[0])
            self._discovery.moved_ports[service] = ports
        if self._is_outside_run(address, service) or not is_listening(address):
            return False
        self._unsent.clear()  # one feed shows where requests go
        self._has_sent = True
        if failure := send_requests(feed, address, range(ID_STEP, ID_STEP + _RECORDS), self._server):
            self._discovery.failures.append(failure)
            self._discovery.fruitless.append(feed.topic)
        return True

    def _is_outside_run(self, address: Address, receiver: str) -> bool:
        """Whether the port of a guarded service is not its own. The developer's running copy may have it."""
        guards = [service.command.connections for service in self._deployment.services if service.name == receiver]
        is_local = address.host in (LOOPBACK, "localhost")
        return is_local and any(guard and not guard.permits_address(ip_of(LOOPBACK), address.port) for guard in guards)

    def _feed_next_topic(self) -> bool:
        """Feed only one topic, because the next may turn out to be an output."""
        traffic, fed = self._traffic, self._discovery.fed
        feeds = {feed.topic: feed for feed in self._setup.feeds if feed.endpoint is None}
        if self._deployment.feeds:  # made-up records must not disturb those of a producer
            produced = set[str]().union(*(traffic.writes[name] for name in self._producers()))
            wanted = [topic for topic, feed in feeds.items() if not (feed.is_made_up and topic in produced)]
        else:
            empty = sorted(traffic.read - traffic.written - traffic.inputs)
            wanted = [topic for topic in empty if not (INTERNAL_TOPIC.search(topic) or is_for_failures(topic))]
        if (topic := next((topic for topic in wanted if topic in traffic.read and topic not in fed), None)) is None:
            return False
        if not fed:
            self._before = self._tracer.begin()
        fed.append(topic)
        feed = feeds.get(topic) or prepared(
            replace(self._sample, topic=topic), self._deployment, self._cluster.registry, self._cluster.variables
        )
        first_id, time_ms = (len(fed) + (1 if self._has_sent else 0)) * ID_STEP, self._server.time_ms()
        ids = range(first_id, first_id + min(_RECORDS, len(feed.samples) or _RECORDS))
        self._writer.write(topic, [fed_record(feed, record_id, time_ms) for record_id in ids], None)
        return True

    # --- afterwards ---------------------------------------------------------------------------------------------------

    def _conclude(self) -> None:
        discovery, traffic = self._discovery, self._traffic
        discovery.read = traffic.read
        discovery.written = traffic.written
        discovery.filled = traffic.inputs
        discovery.groups = dict(traffic.groups)
        discovery.uses_transactions = traffic.uses_transactions
        used = {topic for topic in traffic.read | traffic.written | self._created if not INTERNAL_TOPIC.search(topic)}
        with self._server.locked() as execution:
            # A topic with settings was created by the application or its setup, which will do so again.
            discovery.topics = [topic for topic in topics_of(execution) if topic.name in used and not topic.configs]
        several = [
            topic.name for topic in discovery.topics if topic.partitions > 1 and topic.name not in traffic.assigned
        ]
        discovery.partly_read = [name for name in several if traffic.partitions[name] == {f"{name}-0"}]
        # A topic in the middle of a chain may have been fed before it was known as an output.
        if traffic.inputs - traffic.written:
            discovery.fed = [topic for topic in discovery.fed if topic not in traffic.written]
        discovery.uncommitted = [topic for topic in discovery.fed if topic not in traffic.committed]
        discovery.called = traffic.dependencies
        discovery.without_group = [
            service.name
            for service in self._deployment.services
            if (traffic.reads[service.name] or traffic.writes[service.name]) and service.name not in traffic.members
        ]
        discovery.producers = self._producers()
        discovery.same_keys = list(self._with_same_keys())
        for supervisor in self._supervisors:
            self._note_end(supervisor)
        discovery.failures += self._wrong_addresses
        discovery.failures = discovery.failures or list(self._unfinished_starts())
        if discovery.fed and discovery.uncommitted == discovery.fed and not (discovery.failures or self._has_effect()):
            discovery.idle = [
                ServiceInput(service, topic)
                for service, topics in traffic.reads.items()
                for topic in discovery.fed
                if topic in topics
            ]

    def _has_effect(self) -> bool:
        """Whether the services have written to any topic, table or file since the first input."""
        traces = Traces((), self._tracer.dump(), self._before)
        return any(map(traces.is_written, traces.new))

    def _producers(self) -> list[str]:
        """Return the services that write the others' input, and read no topic, take no request and call nothing."""
        traffic = self._traffic
        busy = traffic.callers | self._driven_by_input | {endpoint.service for endpoint in self._deployment.endpoints}
        if self._discovery.requests is not None:
            busy.add(self._discovery.requests.service)
        writers = [name for name, topics in traffic.writes.items() if topics & traffic.read]
        return sorted(name for name in writers if name not in busy and not traffic.reads[name])

    def _with_same_keys(self) -> Iterator[Pipeline]:
        """Yield a pipeline from each topic that the setup has filled to each output topic with exactly the same keys.

        The setup's records lack the unique ids that feeds add, so only their keys can show where they go.
        """

        def keys_in(topic: str) -> Counter[bytes | None]:
            return Counter(record.key for *_, record in read_client_records(self._server, topic))

        filled = self._traffic.inputs.difference(self._discovery.fed, self._traffic.written)
        for service, read in self._traffic.reads.items():
            for source, sink in product(sorted(read & filled), sorted(self._traffic.writes[service])):
                keys = keys_in(source)
                if keys and keys == keys_in(sink) and len(keys) == keys.total() and not is_for_failures(sink):
                    yield Pipeline((source,), (sink,))

    def _note_end(self, supervisor: Supervisor) -> None:
        discovery, name = self._discovery, supervisor.service
        if supervisor.failures:
            discovery.fruitless += [topic for topic in discovery.fed if topic in self._traffic.reads[name]]
            self._note_failure(supervisor, supervisor.failures)
        elif name in self._restarted:
            discovery.restarted.append(name)

    def _unfinished_starts(self) -> Iterator[str]:
        traffic = self._traffic
        for feed in self._unsent:
            yield f"feed.{feed.topic}: no service listens on the port of its url"
        for topic in sorted(traffic.assigned - traffic.read):
            yield f"{topic} was assigned, but not read"
        for group, topics in traffic.groups.items():
            if group in traffic.subscribers and not topics:
                yield f"group {group} got no partition; name its input in topic"
