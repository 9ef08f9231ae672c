"""`--init`: watches an application without faults, to learn its topics, groups and addresses.

Nothing is known at first. So the topics that it asks for in vain are created, and it is started again. Each topic that
it reads and nobody writes gets a few records, so that the topics behind it show too.
"""

from collections import Counter, defaultdict
from collections.abc import Iterator, Sequence
from contextlib import ExitStack, closing
from dataclasses import replace
from itertools import product
from pathlib import Path
from typing import Any

from fencepost.harness.application.cluster.fed_input import ID_STEP, fed_record, prepared
from fencepost.harness.application.cluster.live_cluster import LiveCluster
from fencepost.harness.application.cluster.topic_access import Writer, read_client_records, topics_of
from fencepost.harness.application.cluster.waiting import State, Wait, awaited
from fencepost.harness.application.cluster.watch import WATCH_S
from fencepost.harness.application.dependencies.own_server import is_listening
from fencepost.harness.application.deployment.description import Pipeline
from fencepost.harness.application.deployment.feeds import Feed
from fencepost.harness.application.discovery.candidates import Candidate
from fencepost.harness.application.discovery.findings import Discovery
from fencepost.harness.application.discovery.requests import first_to_reach_kafka, send_requests
from fencepost.harness.application.discovery.sample import feed_like
from fencepost.harness.application.effects.places import INTERNAL_TOPIC, is_for_failures
from fencepost.harness.application.processes.fixed_hosts import can_redirect
from fencepost.harness.application.processes.instances import Supervisor
from fencepost.harness.application.results.wrong_address import tried_brokers, tried_databases, wrong_address
from fencepost.harness.application.running.plan import Plan, Run, run_directory
from fencepost.harness.application.running.real_time import set_up
from fencepost.harness.runtime.progress_listener import ProgressListener
from fencepost.harness.wire.server import LOOPBACK, WireServer
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import OK, Event
from fencepost.histories.partition_names import topic_of

_RECORDS = 20
_MOST_STARTS = 4
#: A service that fails is started again so often, after at most this time.
_RESTARTS, _BACKOFF_US = 3, 1_000_000
#: How long nothing new must have happened before the next topic is created or fed, and before the watching ends.
_STEP_US = 3_000_000
_END_US = 8_000_000
#: The input waits for a service that has not begun, but a helper may never use Kafka.
_SLOW_START = Wait(State.STARTING, 30_000_000)
#: A group may wait for the session of a member of the last start.
_OLD_SESSION = Wait(State.JOINING, 50_000_000)
#: Kafka Streams commits every 30 s.
_NO_COMMIT = Wait(State.BEHIND, 35_000_000)
#: The command may first have to build the program.
_NO_WORK = Wait(State.STARTING, 120_000_000)
#: The default of most clients. It is tried for a program that fails without naming an address.
_USUAL_BROKER = "localhost:9092"
#: Linux chooses free ports from here on.
_FREE_PORTS = 32768


def watch_once(
    plan: Plan, seed: int, sample: Feed, candidates: Sequence[Candidate], watch: ProgressListener
) -> Discovery:
    """Run the plan's services on one cluster. Raises InputError."""
    options = plan.deployment.cluster
    partitions = max(2, *(one.instances for one in plan.deployment.services))
    options = replace(options, properties={"num.partitions": str(partitions), **options.properties})
    # Without its expectations, no checking command is run.
    expected = replace(plan.deployment.expected, verify=None, input_ids=None, output_ids=None)
    plan = replace(plan, deployment=(deployment := replace(plan.deployment, cluster=options, expected=expected)))
    with run_directory() as directory, plan.new_cluster(Run("init", seed, directory=Path(directory)), watch) as cluster:
        if not set_up(cluster, plan.output, watch):
            return Discovery(failures=cluster.diagnostics.failures, output=cluster.diagnostics.output)
        watch.begin("watching")
        observer = _Watcher(cluster, sample, candidates, watch)
        policy: dict[str, Any] = {
            "output": plan.output,
            "guard": watch.paused,
            "restarts": _RESTARTS,
            "backoff_us": _BACKOFF_US,
        }
        for _ in range(_MOST_STARTS):
            with ExitStack() as running:
                supervisors = []
                for service in deployment.services:
                    command = cluster.dependencies.given_to(
                        service.command._replace(**policy), cluster.application.setup.ports
                    )
                    supervisors.append(cluster.new_supervisor(command, deployment.numbers_of(service.name)))
                    running.enter_context(closing(supervisors[-1])).start()
                if observer.watch(supervisors):
                    break
        return observer.conclude(supervisors)


class _Watcher:
    """Follows the history, and gives the application what it lacks."""

    def __init__(
        self, cluster: LiveCluster, sample: Feed, candidates: Sequence[Candidate], watch: ProgressListener
    ) -> None:
        self._cluster, self._server, self._watch = cluster, cluster.server, watch
        self._deployment = cluster.plan.deployment
        self._setup = cluster.application.setup
        self._writer, self._seen, self._events, self._sample = Writer(cluster.server), Discovery(), 0, sample
        #: The topics that the setup or the observer has written, and those in which a group has committed a record.
        self._inputs, self._committed = set[str](), set[str]()
        #: By service, the topics that it has read and written.
        self._reads, self._writes = defaultdict[str, set[str]](set), defaultdict[str, set[str]](set)
        #: The groups that have subscribed to a topic. Others only elect a leader or share tasks.
        self._subscribers = set[str]()
        #: The topics that groups have asked for, and those that were read since the last start.
        self._subscribed, self._fetched = set[str](), set[str]()
        #: By topic, the partitions that were read.
        self._partitions = defaultdict[str, set[str]](set)
        #: The services that had to be started again, in this start or an earlier one.
        self._restarted: set[str] = set()
        #: The services that have called a dependency.
        self._callers: set[str] = set()
        self._candidates = () if self._setup.feeds else candidates
        self._unsent = [feed for feed in self._setup.feeds if feed.endpoint is not None]
        self._has_sent = False
        self._wrong_addresses: list[str] = []
        #: The topics that clients had asked for in vain at the last look.
        self._asked = set[str]()
        self._outputs = self._missing = 0
        self._is_working = False

    def watch(self, supervisors: Sequence[Supervisor]) -> bool:
        """Watch one start. Return False if topics were missing, because a client may not notice them for minutes."""
        deployment, seen, news_s = self._deployment, self._seen, self._server.monotonic_s()
        end_s = news_s + (deployment.duration_us or deployment.timeout_us) / 1_000_000
        self._read()
        self._is_working = False
        self._fetched.clear()
        while (now_s := self._server.monotonic_s()) < end_s:
            next((one for one in supervisors if not one.has_ended), supervisors[0]).wait(WATCH_S)
            seen.has_ended = all(one.has_ended for one in supervisors) or any(one.failures for one in supervisors)
            self._restarted.update(supervisor.service for supervisor in supervisors if supervisor.restarts)
            if self._read():
                news_s = now_s
            self._watch.at(0, f"topics that it uses: {len(seen.read | seen.written)}")
            quiet_us = (now_s - news_s) * 1_000_000
            if not seen.has_ended and quiet_us < _STEP_US:
                continue
            if self._create_missing_topics():
                return False
            is_late = quiet_us > _END_US
            if seen.has_ended or seen.requests or (is_late and self._misdirected(supervisors, is_sure=True)):
                break
            if awaited(self._waits_before_input(), quiet_us).state is State.DONE and self._give_input(supervisors):
                news_s = self._server.monotonic_s()
            elif awaited(self._waits_before_end(), quiet_us).state is State.DONE:
                break
        self._note_addresses(supervisors)
        return True

    def _note_addresses(self, supervisors: Sequence[Supervisor]) -> None:
        seen, silent = self._seen, self._silent(supervisors)
        for one in supervisors:
            brokers = tried_brokers(self._server, one) or ([_USUAL_BROKER] if one.complaints.errors else [])
            if databases := tried_databases(one):
                seen.databases[one.service] = databases
            elif brokers and one in silent:
                seen.hosts[one.service] = dict.fromkeys(brokers, "{kafka}")
            # Nobody else calls a lone service, and seldom a consumer.
            if (self._reads[one.service] or not supervisors[1:]) and (ports := self._fixed_ports(one)):
                seen.ports.setdefault(one.service, ports)
        others = [one for one in supervisors if one.service not in seen.databases]
        self._wrong_addresses = self._misdirected(others, is_sure=False)

    def _fixed_ports(self, supervisor: Supervisor) -> list[int]:
        """Return the ports that `hosts` should move, that of the requests first. It becomes the instance's own."""
        ports = supervisor.ports()
        asked = {endpoint.address.port for endpoint in self._deployment.endpoints}
        if not can_redirect() or not ports.isdisjoint(self._setup.ports.values()):
            return []
        return sorted(ports & asked) + sorted(port for port in ports - asked if port < _FREE_PORTS)

    def conclude(self, supervisors: Sequence[Supervisor]) -> Discovery:
        """Return all that was seen. Call it when the application has ended."""
        self._read()
        seen, deployment = self._seen, self._deployment
        used = {topic for topic in seen.read | seen.written if not INTERNAL_TOPIC.search(topic)}
        with self._server.locked() as execution:
            # A topic with settings was created by the application or its setup, which will do so again.
            seen.topics = [topic for topic in topics_of(execution) if topic.name in used and not topic.configs]
        assigned = set[str]().union(*seen.groups.values())
        several = [one.name for one in seen.topics if one.partitions > 1 and one.name not in assigned]
        seen.narrow = [name for name in several if self._partitions[name] == {f"{name}-0"}]
        # A topic in the middle of a chain may have been fed before it was known as an output.
        if self._inputs - seen.written:
            self._inputs -= seen.written
            seen.fed = [topic for topic in seen.fed if topic in self._inputs]
        names = [service.name for service in deployment.services]
        seen.generators = {name: feeds for name in names if (feeds := self._feeds_in_place_of(name))}
        seen.same_keys = list(self._with_same_keys())
        seen.failures += [f"feed.{one.topic}: no service listens on the port of its url" for one in self._unsent]
        for supervisor in supervisors:
            self._note_end(supervisor)
        seen.failures += self._wrong_addresses
        seen.failures += [
            f"{name or 'the command'} could not reach {address}; complete its dependency, and run --init again"
            for name, own in seen.databases.items()
            for address in own
        ]
        seen.failures += [
            f"{one} was assigned, but not read" for one in sorted(assigned - seen.read) if not seen.failures
        ]
        idle = [name for name, topics in seen.groups.items() if not topics and name in self._subscribers]
        seen.failures += [f"group {name} got no partition; name its input in topic" for name in idle]
        return seen

    def _with_same_keys(self) -> Iterator[Pipeline]:
        """The records of a setup have no tokens, so they need a declared pipeline."""

        def keys_in(topic: str) -> Counter[bytes | None]:
            return Counter(record.key for *_, record in read_client_records(self._server, topic))

        filled = self._inputs.difference(self._seen.fed, self._seen.written)
        for service, read in self._reads.items():
            for source, sink in product(sorted(read & filled), sorted(self._writes[service])):
                keys = keys_in(source)
                if keys and keys == keys_in(sink) and len(keys) == keys.total() and not is_for_failures(sink):
                    yield Pipeline((source,), (sink,))

    def _feeds_in_place_of(self, service: str) -> list[Feed]:
        """A service without any input makes up its records, and a fault cannot choose its moment among those."""
        topics = sorted(self._writes[service])
        is_called = any(one.service == service for one in self._deployment.endpoints)
        if is_called or self._reads[service] or service in self._callers or not self._seen.read.issuperset(topics):
            return []
        feeds = [feed_like(one, topic) for topic in topics for *_, one in read_client_records(self._server, topic)[:1]]
        return [] if None in feeds else list(filter(None, feeds))

    def _note_end(self, supervisor: Supervisor) -> None:
        seen = self._seen
        seen.errors[supervisor.service] = list(dict.fromkeys(supervisor.complaints.errors))
        if supervisor.failures:
            seen.failures += supervisor.failures
            seen.output += supervisor.complaints.with_last_error(supervisor.output)
        elif supervisor.service in self._restarted:
            seen.restarted.append(supervisor.service)

    def _silent(self, supervisors: Sequence[Supervisor]) -> list[Supervisor]:
        with self._server.locked() as execution:
            connected = {sender.instance for sender in execution.census.tallies}
        return [one for one in supervisors if connected.isdisjoint(one.started)]

    def _misdirected(self, supervisors: Sequence[Supervisor], is_sure: bool) -> list[str]:
        silent = self._silent(supervisors)
        found = {one.service or "the command": wrong_address(self._server, one, is_sure) for one in silent}
        return [f"{name} never connected: {advice}" for name, advice in found.items() if advice]

    def _waits_before_input(self) -> Iterator[Wait]:
        """A service that takes requests may do nothing before the first."""
        deployment = self._deployment
        others = {one.name for one in deployment.services} - {one.service for one in deployment.endpoints}
        have_begun = self._is_working and all(self._reads[name] or self._writes[name] for name in others)
        if self._subscribed - self._fetched:
            yield _OLD_SESSION
        if others and not have_begun:
            yield _SLOW_START

    def _give_input(self, supervisors: Sequence[Supervisor]) -> bool:
        """Return whether there was any to give. Errors before the first input say nothing about it."""
        if not (self._seen.fed or self._has_sent or self._seen.failures) and (self._seen.read or self._unsent):
            for supervisor in supervisors:
                supervisor.complaints.errors.clear()
        if self._candidates and self._try_candidates(supervisors):
            return True
        return self._send_requests(supervisors) if self._unsent else self._feed_next_topic()

    def _try_candidates(self, supervisors: Sequence[Supervisor]) -> bool:
        """Return whether a request from the project's files has reached Kafka."""
        seen = self._seen

        def written() -> set[str]:
            self._read()
            return {topic for topic in seen.written if not is_for_failures(topic)}

        if not (isinstance(self._server, WireServer) and any(supervisor.ports() for supervisor in supervisors)):
            return False
        self._watch.at(0, "trying the requests in the project's files")
        found = first_to_reach_kafka(self._candidates, supervisors, self._server, seen.read, written)
        self._candidates = ()
        if found is not None:
            given, port = found
            is_fixed = port not in self._setup.ports.values()
            seen.requests = given._replace(url=given.url_at(f"http://{LOOPBACK}:{port}")) if is_fixed else given
        return found is not None

    def _send_requests(self, supervisors: Sequence[Supervisor]) -> bool:
        feed = self._unsent[0]
        assert feed.endpoint is not None
        assert isinstance(self._server, WireServer)
        service, address = feed.endpoint.service or "", feed.endpoint.address
        address = replace(address, port=address.port or self._setup.ports[self._deployment.numbers_of(service)[0]])
        own = next((one for one in supervisors if one.service == service), None)
        if own and not feed.endpoint.address.port and (ports := self._fixed_ports(own)):
            address = replace(address, port=ports[0])
            self._seen.ports[service] = ports
        if not is_listening(address):
            return False
        self._unsent.clear()  # one feed shows where requests go
        self._has_sent = True
        failure = send_requests(feed, address, range(ID_STEP, ID_STEP + _RECORDS), self._server)
        self._seen.failures += filter(None, [failure])
        self._is_working = True
        return True

    def _waits_before_end(self) -> Iterator[Wait]:
        yield Wait(State.SETTLING, _END_US)
        for wait in self._waits_before_input():  # the input must get its turn first
            yield wait._replace(patience_us=wait.patience_us + _END_US)
        if not self._is_working or self._unsent:
            yield _NO_WORK
        if not self._committed.issuperset(self._seen.fed):
            yield _NO_COMMIT

    def _read(self) -> bool:
        """Return whether there is news. Output counts only up to a limit, because it may never end."""

        def state() -> tuple[int, ...]:
            outputs = min(self._outputs, 2 * _RECORDS * (len(self._inputs) + (1 if self._has_sent else 0)))
            return len(self._fetched), len(self._seen.written), outputs, self._is_working, self._missing

        before = state()
        with self._server.locked() as execution:
            events, self._events = execution.recorder.events[self._events :], len(execution.recorder.events)
            self._missing = len(execution.context.missing_topics)
        for event in events:
            self._note_beginning(event)
            self._take(event)
        return state() != before

    def _note_beginning(self, event: Event) -> None:
        if isinstance(event, ev.DependencyCall):
            self._callers.add(self._deployment.instances[event.instance].name)
        elif isinstance(event, ev.AppJoin) and event.index >= self._setup.first_event:
            self._subscribed.update(event.topics)

    def _take(self, event: Event) -> None:
        services = self._deployment.instances
        if not isinstance(event, ev.AppRequest) or event.type != OK:
            return
        seen, topic = self._seen, topic_of(event.key or "")
        if event.client_id == ev.OWN_CLIENT_ID or event.index < self._setup.first_event:
            if isinstance(event, ev.AppProduce):
                self._inputs.add(topic)
            return
        self._is_working |= isinstance(event, ev.AppProduce | ev.AppFetch | ev.AppWait)
        match event:
            case ev.AppProduce():
                seen.written.add(topic)
                self._writes[services[event.instance].name].add(topic)
                seen.uses_transactions |= event.transactional_id is not None
                self._outputs += event.count_
            case ev.AppFetch() | ev.AppWait():
                seen.read.add(topic)
                self._fetched.add(topic)
                self._partitions[topic].add(event.key)
                self._reads[services[event.instance].name].add(topic)
            case ev.AppJoin() if event.topics:
                self._subscribers.add(event.key)
            case ev.AppAssignment():
                seen.groups.setdefault(event.key, set()).update(map(topic_of, event.partitions))
            case ev.AppCommit():
                seen.groups.setdefault(event.key, set()).update(map(topic_of, event.offsets))
                self._committed.update(topic_of(key) for key, offset in event.offsets.items() if offset > 0)

    def _create_missing_topics(self) -> bool:
        seen = self._seen
        with self._server.locked() as execution:
            asked = {topic for topic in execution.context.missing_topics if not INTERNAL_TOPIC.search(topic)}
            missing = asked - {topic.name for topic in topics_of(execution)}
        if not (seen.fed or self._has_sent or seen.has_ended):
            # The request that has failed may have created the topic, and some consumers never ask again.
            missing |= asked - seen.read - seen.written - self._asked - set[str]().union(*seen.groups.values())
        wanted, self._asked = sorted(missing), asked
        for topic in wanted:
            self._writer.write(topic, [], None)
        return bool(wanted)

    def _feed_next_topic(self) -> bool:
        """One at a time, because the next may turn out to be an output."""
        seen, named = self._seen, self._deployment.fed
        empty = sorted(seen.read - seen.written - self._inputs)
        if self._deployment.endpoints:  # the sample is a request, which may lead to any of them
            empty.clear()
        wanted = named or [one for one in empty if not (INTERNAL_TOPIC.search(one) or is_for_failures(one))]
        if (topic := next((one for one in wanted if one in seen.read and one not in seen.fed), None)) is None:
            return False
        seen.fed.append(topic)
        first, time_ms = (len(seen.fed) + (1 if self._has_sent else 0)) * ID_STEP, self._server.time_ms()
        feed = next((one for one in self._setup.feeds if one.topic == topic), None)
        feed = feed or prepared(
            replace(self._sample, topic=topic), self._deployment, self._cluster.registry, self._cluster.variables
        )
        number = min(_RECORDS, len(feed.samples) or _RECORDS)
        self._writer.write(topic, [fed_record(feed, first + n, time_ms) for n in range(number)], None)
        return True
