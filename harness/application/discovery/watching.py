"""`--init`: watches an application without faults, to learn its topics, groups and pipelines.

Nothing is known at first. So the topics that it asks for in vain are created, and it is started again. Each topic that
it reads and nobody writes gets a few records, whose ids then show where they go.
"""

import re
from collections import defaultdict
from collections.abc import Sequence
from contextlib import ExitStack, closing
from dataclasses import dataclass, field, replace
from itertools import islice
from pathlib import Path
from typing import Any

from fencepost.harness.application.cluster.fed_input import ID_STEP, fed_record, prepared
from fencepost.harness.application.cluster.live_cluster import LiveCluster
from fencepost.harness.application.cluster.topic_access import Writer, read_client_records, topics_of
from fencepost.harness.application.cluster.watch import WATCH_S
from fencepost.harness.application.dependencies.own_server import is_listening
from fencepost.harness.application.deployment.description import Pipeline
from fencepost.harness.application.deployment.feeds import Feed
from fencepost.harness.application.discovery.following import (
    REQUESTS,
    Followed,
    Places,
    Work,
    common_places,
    follow_into_tables,
    is_for_failures,
    places_in,
)
from fencepost.harness.application.discovery.outside_kafka import columns_of, filled_tables, send_requests, table_of
from fencepost.harness.application.processes.fixed_hosts import can_redirect
from fencepost.harness.application.processes.instances import Supervisor
from fencepost.harness.application.results.wrong_address import tried_brokers, wrong_address
from fencepost.harness.application.running.plan import Plan, Run, run_directory
from fencepost.harness.application.running.real_time import set_up
from fencepost.harness.runtime.progress_listener import ProgressListener
from fencepost.harness.wire.server import WireServer
from fencepost.harness.wire.spec import Topic
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import OK, Event
from fencepost.histories.partition_names import topic_of

_RECORDS, _MOST_RECORDS, _MOST_STARTS = 20, 10_000, 4
#: A service that fails is started again so often, after at most this time.
_RESTARTS, _BACKOFF_US = 3, 1_000_000
#: How long the input waits for a service that has not begun.
_SLOW_START_S = 30
#: How long nothing new must have happened before the next topic is created or fed.
_STEP_S = 3
#: The same before the watching ends.
_END_S = 8
#: In place of `_END_S` while the input is not committed, which Kafka Streams does every 30 s.
_COMMIT_S = 35
#: In place of `_END_S` while the application has neither read nor written.
_START_S = 120
#: The default of most clients. It is tried for a program that fails without naming an address.
_USUAL_BROKER = "localhost:9092"
#: The usual names of topics that a framework creates for itself.
_INTERNAL = re.compile(r"^__|changelog|repartition")


@dataclass(slots=True)
class Discovery:
    """What an application was seen to do.

    topics: those that must exist before it starts.
    groups: the topics of each.
    read, written: the topics that it has fetched and produced.
    fed: those that needed input.
    work: the topics of each service.
    followed: where the ids of the input went.
    restarted: the services that had to be started again.
    hosts: by service, the fixed addresses that must lead to the cluster.
    narrow: the topics with several partitions of which only the first was read.
    has_ended: it ended by itself.
    failures, output: how it has failed, and its last lines or errors.
    """

    topics: list[Topic] = field(default_factory=list)
    groups: dict[str, set[str]] = field(default_factory=dict)
    read: set[str] = field(default_factory=set)
    written: set[str] = field(default_factory=set)
    fed: list[str] = field(default_factory=list)
    work: dict[str, Work] = field(default_factory=dict)
    followed: Followed = field(default_factory=lambda: Followed({}, {}))
    restarted: list[str] = field(default_factory=list)
    hosts: dict[str, dict[str, str]] = field(default_factory=dict)
    narrow: list[str] = field(default_factory=list)
    uses_transactions: bool = False
    has_ended: bool = False
    failures: list[str] = field(default_factory=list)
    output: list[str] = field(default_factory=list)

    @property
    def pipelines(self) -> list[Pipeline]:
        return [one for own in self.followed.pipelines.values() for one in own]

    def unmatched(self, service: str) -> list[Pipeline]:
        """Return the other inputs of a service, each with the topics that may be its outputs."""
        pipelines, work = self.followed.pipelines[service], self.work[service]
        inputs = sorted(set(work.inputs).difference([REQUESTS], *(one.inputs for one in pipelines)))
        outputs = sorted(set(work.outputs).difference(*(one.outputs for one in pipelines)))
        return [Pipeline((one,), tuple(outputs)) for one in inputs if one not in outputs and not is_for_failures(one)]


def discover(plan: Plan, seed: int, sample: Feed, watch: ProgressListener) -> Discovery:
    """Run the plan's services, and return what they do. Raises InputError.

    sample: makes the records for a topic that has no feed.
    """
    seen = _watch_once(plan, seed, sample, watch)
    hosts, seen.hosts = seen.hosts, {}
    if hosts and can_redirect() and not plan.is_exact:
        services = tuple(
            replace(
                one, command=one.command._replace(hosts=tuple(hosts.get(one.name, dict(one.command.hosts)).items()))
            )
            for one in plan.deployment.services
        )
        plan = replace(plan, deployment=replace(plan.deployment, services=services))
        if (again := _watch_once(plan, seed, sample, watch)).hosts.keys() >= hosts.keys():
            return seen
        seen = replace(again, hosts={name: own for name, own in hosts.items() if name not in again.hosts})
    options = plan.deployment.cluster
    # Such a program is written for Kafka's default of one partition.
    if single := [Topic(name, 1) for name in seen.narrow if all(one.name != name for one in options.topics)]:
        deployment = replace(plan.deployment, cluster=replace(options, topics=(*options.topics, *single)))
        seen = replace(_watch_once(replace(plan, deployment=deployment), seed, sample, watch), hosts=seen.hosts)
    seen.failures += [
        f'only partition 0 of {one} was read; if it has no other, write "{one}:1" in topic' for one in seen.narrow
    ]
    return seen


def _watch_once(plan: Plan, seed: int, sample: Feed, watch: ProgressListener) -> Discovery:
    options = plan.deployment.cluster
    partitions = max(2, *(one.instances for one in plan.deployment.services))
    options = replace(options, properties={"num.partitions": str(partitions), **options.properties})
    # Without its expectations, no checking command is run.
    expected = replace(plan.deployment.expected, verify=None, input_ids=None, output_ids=None)
    plan = replace(plan, deployment=(deployment := replace(plan.deployment, cluster=options, expected=expected)))
    with run_directory() as directory, plan.new_cluster(Run("init", seed, directory=Path(directory)), watch) as cluster:
        if not set_up(cluster, plan.output, watch):
            return Discovery(failures=cluster.course.failures, output=cluster.course.output)
        watch.begin("watching")
        observer = _Watcher(cluster, sample, watch)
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
                    command = cluster.dependencies.given_to(service.command._replace(**policy), cluster.course.ports)
                    supervisors.append(cluster.new_supervisor(command, deployment.numbers_of(service.name)))
                    running.enter_context(closing(supervisors[-1])).start()
                if observer.watch(supervisors):
                    break
        return observer.conclude(supervisors)


class _Watcher:
    """Follows the history, and gives the application what it lacks."""

    def __init__(self, cluster: LiveCluster, sample: Feed, watch: ProgressListener) -> None:
        self._cluster, self._server, self._course, self._watch = cluster, cluster.server, cluster.course, watch
        self._writer, self._seen, self._events, self._sample = Writer(cluster.server), Discovery(), 0, sample
        #: The topics that the setup or the observer has written, and those in which a group has committed a record.
        self._inputs, self._committed = set[str](), set[str]()
        #: By service, the topics that it has read and written, also `REQUESTS`.
        self._reads, self._writes = defaultdict[str, set[str]](set), defaultdict[str, set[str]](set)
        #: The groups that have subscribed to a topic. Others only elect a leader or share tasks.
        self._subscribers = set[str]()
        #: By topic, the partitions that were read.
        self._partitions = defaultdict[str, set[str]](set)
        #: By each service that has called a dependency, the tables to which it has added rows.
        self._tables = defaultdict[str, set[str]](set)
        cluster.dependencies.report_calls(self._note_call)
        self._unsent = [feed for feed in self._course.feeds if feed.endpoint is not None]
        self._requests: Places = {}
        self._wrong_addresses: list[str] = []
        #: The topics that clients had asked for in vain at the last look.
        self._asked = set[str]()
        self._outputs = self._missing = 0
        self._is_working = False

    def watch(self, supervisors: Sequence[Supervisor]) -> bool:
        """Watch one start. Return False if topics were missing, because a client may not notice them for minutes."""
        deployment, seen, news_s = self._course.deployment, self._seen, self._server.monotonic_s()
        end_s = news_s + (deployment.duration_us or deployment.timeout_us) / 1_000_000
        self._read()
        self._is_working = False
        while (now_s := self._server.monotonic_s()) < end_s:
            next((one for one in supervisors if not one.has_ended), supervisors[0]).wait(WATCH_S)
            seen.has_ended = all(one.has_ended for one in supervisors) or any(one.failures for one in supervisors)
            if self._read():
                news_s = now_s
            self._watch.at(0, f"topics that it uses: {len(seen.read | seen.written)}")
            if not seen.has_ended and now_s < news_s + _STEP_S:
                continue
            if self._create_missing_topics():
                return False
            is_late = now_s > news_s + _END_S
            if seen.has_ended or (is_late and self._misdirected(supervisors, is_sure=True)):
                break
            if self._is_ready(now_s - news_s) and self._give_input(supervisors):
                news_s = self._server.monotonic_s()
            elif now_s > news_s + self._patience_s():
                break
        self._wrong_addresses = self._misdirected(supervisors, is_sure=False)
        for one in self._silent(supervisors):
            if tried := tried_brokers(self._server, one) or ([_USUAL_BROKER] if one.complaints.errors else []):
                seen.hosts[one.service] = dict(one.hosts) | dict.fromkeys(tried, "{kafka}")
        return True

    def conclude(self, supervisors: Sequence[Supervisor]) -> Discovery:
        """Return all that was seen. Call it when the application has ended."""
        self._read()
        seen, deployment = self._seen, self._course.deployment
        used = {topic for topic in seen.read | seen.written if not _INTERNAL.search(topic)}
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
        places = {REQUESTS: self._requests}
        for topic in sorted(used):
            records = islice(read_client_records(self._server, topic), _MOST_RECORDS)
            places[topic] = common_places(places_in(one, topic, execution.schemas) for *_, one in records)
        seen.work = {
            one.name: Work(self._reads[one.name] & places.keys(), self._writes[one.name] & places.keys())
            for one in deployment.services
        }
        seen.followed = follow_into_tables(places, [REQUESTS, *sorted(used & self._inputs)], seen.work, self._columns())
        seen.failures += [f"feed.{one.topic}: no service listens on the port of its url" for one in self._unsent]
        for supervisor in supervisors:
            self._note_end(supervisor)
        seen.failures += self._wrong_addresses
        idle = [name for name, topics in seen.groups.items() if not topics and name in self._subscribers]
        seen.failures += [f"group {name} got no partition; name its input in topic" for name in idle]
        return seen

    def _note_call(self, instance: int, call: bytes) -> None:
        self._tables[self._course.deployment.instances[instance].name] |= filled_tables(call)

    def _columns(self) -> dict[str, Places]:
        """A row that a request or another service has added is there even if the consumer does nothing."""
        columns, found = columns_of(self._course.deployment.dependencies, self._cluster.variables), dict[str, Places]()
        for name in sorted(self._tables):
            foreign = {table for other, tables in self._tables.items() if other != name for table in tables}
            if REQUESTS not in self._reads[name]:
                found[name] = {query: ids for query, ids in columns.items() if table_of(query) not in foreign}
        return found

    def _note_end(self, supervisor: Supervisor) -> None:
        seen, name, errors = self._seen, supervisor.service, list(dict.fromkeys(supervisor.complaints.errors))
        outputs = [one for one in seen.work[name].outputs if not is_for_failures(one)]
        seen.restarted += [name] if supervisor.restarts and not supervisor.failures else []
        if supervisor.failures:
            seen.failures += supervisor.failures
            seen.output += supervisor.complaints.with_last_error(supervisor.output)
        elif not outputs and (diverted := sorted(seen.work[name].outputs)) and not seen.followed.pipelines[name]:
            seen.failures.append(
                f"{name or 'the command'} wrote only to {', '.join(diverted)}; give it input that it accepts"
            )
            seen.output += errors
        elif errors and not outputs and not seen.followed.pipelines[name]:
            seen.failures.append(f"{name or 'the command'} had no output that can be seen, and only logged errors")
            seen.output += errors

    def _silent(self, supervisors: Sequence[Supervisor]) -> list[Supervisor]:
        with self._server.locked() as execution:
            connected = {sender.instance for sender in execution.census.tallies}
        return [one for one in supervisors if connected.isdisjoint(one.started)]

    def _misdirected(self, supervisors: Sequence[Supervisor], is_sure: bool) -> list[str]:
        silent = self._silent(supervisors)
        found = {one.service or "the command": wrong_address(self._server, one, is_sure) for one in silent}
        return [f"{name} never connected: {advice}" for name, advice in found.items() if advice]

    def _is_ready(self, waited_s: float) -> bool:
        """A service that takes requests may do nothing before the first, and a helper may never use Kafka."""
        deployment = self._course.deployment
        others = {one.name for one in deployment.services} - {one.service for one in deployment.endpoints}
        have_begun = self._is_working and all(self._reads[name] or self._writes[name] for name in others)
        return have_begun or not others or waited_s > _SLOW_START_S

    def _give_input(self, supervisors: Sequence[Supervisor]) -> bool:
        """Return whether there was any to give. Errors before the first input say nothing about it."""
        if not (self._seen.fed or self._requests or self._seen.failures) and (self._seen.read or self._unsent):
            for supervisor in supervisors:
                supervisor.complaints.errors.clear()
        return self._send_requests() if self._unsent else self._feed_next_topic()

    def _send_requests(self) -> bool:
        feed, course = self._unsent[0], self._course
        assert feed.endpoint is not None
        assert isinstance(self._server, WireServer)
        service, address = feed.endpoint.service or "", feed.endpoint.address
        address = replace(address, port=address.port or course.ports[course.deployment.numbers_of(service)[0]])
        if not is_listening(address):
            return False
        self._unsent.clear()  # one feed shows where requests go
        self._requests, failure = send_requests(feed, address, range(ID_STEP, ID_STEP + _RECORDS), self._server)
        self._seen.failures += filter(None, [failure])
        self._reads[service].add(REQUESTS)
        self._is_working = True
        return True

    def _patience_s(self) -> float:
        if not self._is_working or self._unsent:
            return _START_S
        return _END_S if self._is_ready(0) and self._committed.issuperset(self._seen.fed) else _COMMIT_S

    def _read(self) -> bool:
        """Return whether there is news. Output counts only up to a limit, because it may never end."""

        def state() -> tuple[int, ...]:
            outputs = min(self._outputs, 2 * _RECORDS * (len(self._inputs) + (1 if self._requests else 0)))
            return len(self._seen.read), len(self._seen.written), outputs, self._is_working, self._missing

        before = state()
        with self._server.locked() as execution:
            events, self._events = execution.recorder.events[self._events :], len(execution.recorder.events)
            self._missing = len(execution.context.missing_topics)
        for event in events:
            self._take(event)
        return state() != before

    def _take(self, event: Event) -> None:
        services = self._course.deployment.instances
        if not isinstance(event, ev.AppRequest) or event.type != OK:
            return
        seen, topic = self._seen, topic_of(event.key or "")
        if event.client_id == ev.OWN_CLIENT_ID or event.index < self._course.first_event:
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
            asked = {topic for topic in execution.context.missing_topics if not _INTERNAL.search(topic)}
            missing = asked - {topic.name for topic in topics_of(execution)}
        if not (seen.fed or self._requests or seen.has_ended):
            # The request that has failed may have created the topic, and some consumers never ask again.
            missing |= asked - seen.read - seen.written - self._asked
        wanted, self._asked = sorted(missing), asked
        for topic in wanted:
            self._writer.write(topic, [], None)
        return bool(wanted)

    def _feed_next_topic(self) -> bool:
        """One at a time, because the next may turn out to be an output."""
        seen, named = self._seen, self._course.deployment.fed
        empty = sorted(seen.read - seen.written - self._inputs)
        if self._course.deployment.endpoints:  # the sample is a request, which may lead to any of them
            empty.clear()
        wanted = named or [one for one in empty if not (_INTERNAL.search(one) or is_for_failures(one))]
        if (topic := next((one for one in wanted if one in seen.read and one not in seen.fed), None)) is None:
            return False
        seen.fed.append(topic)
        first, time_ms = (len(seen.fed) + (1 if self._requests else 0)) * ID_STEP, self._server.time_ms()
        feed = next((one for one in self._course.feeds if one.topic == topic), None)
        feed = feed or prepared(
            replace(self._sample, topic=topic), self._course.deployment, self._cluster.registry, self._cluster.variables
        )
        number = min(_RECORDS, len(feed.samples) or _RECORDS)
        self._writer.write(topic, [fed_record(feed, first + n, time_ms) for n in range(number)], None)
        return True
