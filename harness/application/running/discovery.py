"""`--init`: watches an application without faults, to learn its topics, groups and pipelines.

Nothing is known at first. So the topics that it asks for in vain are created, and it is started again. Each topic that
it reads and nobody writes gets a few records, whose ids then show where they go.

A *pipeline* is a set of input topics and a set of output topics in which each input record has exactly one output with
the same id. The id may be in the key, a header or the value. Each usual place is tried, and the one that gives the most
pipelines is chosen.
"""

import re
from collections import Counter
from collections.abc import Mapping, Sequence
from contextlib import closing
from dataclasses import dataclass, field, replace
from pathlib import Path

from fencepost.harness.application.cluster.fed_input import ID_STEP, fed_record
from fencepost.harness.application.cluster.live_cluster import LiveCluster
from fencepost.harness.application.cluster.topic_access import Writer, read_client_records, topics_of
from fencepost.harness.application.cluster.watch import WATCH_S
from fencepost.harness.application.deployment.description import Pipeline
from fencepost.harness.application.deployment.feeds import Feed
from fencepost.harness.application.processes.instances import Supervisor
from fencepost.harness.application.running.plan import Plan, Run, run_directory
from fencepost.harness.application.running.real_time import set_up
from fencepost.harness.runtime.progress_listener import ProgressListener
from fencepost.harness.wire.contents import ContentSpec
from fencepost.harness.wire.spec import Topic
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import OK, Event
from fencepost.histories.partition_names import topic_of

_RECORDS, _MOST_STARTS = 20, 4
#: How long nothing new must have happened before the next topic is created or fed.
_STEP_S = 3
#: The same before the watching ends.
_END_S = 8
#: In place of `_END_S` while the input is not committed, which Kafka Streams does every 30 s.
_COMMIT_S = 35
#: In place of `_END_S` while the application has neither read nor written.
_START_S = 120
_ID_FIELDS = ("key", "header:id", "json:id", "avro:id", "protobuf:id")
#: The usual names of topics that a framework creates for itself, and of those for failed records.
_INTERNAL = re.compile(r"^__|changelog|repartition")
_FOR_FAILURES = re.compile(r"(?:^|[._-])(?:dlt|dlq|dead|retry|retries)", re.IGNORECASE)


@dataclass(slots=True)
class Discovery:
    """What an application was seen to do.

    topics: those that must exist before it starts.
    groups: the topics of each.
    read, written: the topics that it has fetched and produced.
    fed: those that needed input.
    pipelines: those in which each input had exactly one output.
    key: where their records have an id.
    unmatched: the other inputs, each with the topics that may be its outputs.
    has_ended: it ended by itself.
    failures, output: how it has failed, and its last lines.
    """

    topics: list[Topic] = field(default_factory=list)
    groups: dict[str, set[str]] = field(default_factory=dict)
    read: set[str] = field(default_factory=set)
    written: set[str] = field(default_factory=set)
    fed: list[str] = field(default_factory=list)
    pipelines: list[Pipeline] = field(default_factory=list)
    key: str = "key"
    unmatched: list[Pipeline] = field(default_factory=list)
    uses_transactions: bool = False
    has_ended: bool = False
    failures: list[str] = field(default_factory=list)
    output: list[str] = field(default_factory=list)


def discover(plan: Plan, seed: int, watch: ProgressListener) -> Discovery:
    """Run the plan's one service, and return what it does. Raises InputError."""
    options = plan.deployment.cluster
    options = replace(options, properties={"num.partitions": "2", **options.properties})
    # Without its expectations, no checking command is run.
    expected = replace(plan.deployment.expected, verify=None, input_ids=None, output_ids=None)
    plan = replace(plan, deployment=replace(plan.deployment, cluster=options, expected=expected))
    with run_directory() as directory, plan.new_cluster(Run("init", seed, directory=Path(directory)), watch) as cluster:
        if not set_up(cluster, plan.output, watch):
            return Discovery(failures=cluster.course.failures, output=cluster.course.output)
        watch.begin("watching")
        observer = _Observer(cluster, watch)
        command = plan.deployment.services[0].command._replace(output=plan.output, guard=watch.paused)
        for _ in range(_MOST_STARTS):
            with closing(cluster.new_supervisor(command, range(len(plan.deployment.instances)))) as supervisor:
                supervisor.start()
                if observer.watch(supervisor):
                    break
        return replace(observer.conclude(), failures=supervisor.failures, output=supervisor.output)


class _Observer:
    """Follows the history, and gives the application what it lacks."""

    def __init__(self, cluster: LiveCluster, watch: ProgressListener) -> None:
        self._server, self._course, self._watch = cluster.server, cluster.course, watch
        self._writer, self._seen, self._events = Writer(cluster.server), Discovery(), 0
        #: The topics that the setup or the observer has written, and those in which a group has committed a record.
        self._inputs, self._committed = set[str](), set[str]()
        self._outputs = self._missing = 0
        self._is_working = False

    def watch(self, supervisor: Supervisor) -> bool:
        """Watch one start. Return False if topics were missing, because a client may not notice them for minutes."""
        deployment, seen, news_s = self._course.deployment, self._seen, self._server.monotonic_s()
        end_s = news_s + (deployment.duration_us or deployment.timeout_us) / 1_000_000
        self._read()
        self._is_working = False
        while (now_s := self._server.monotonic_s()) < end_s:
            seen.has_ended = supervisor.wait(WATCH_S)
            if self._read():
                news_s = now_s
            self._watch.at(0, f"topics that it uses: {len(seen.read | seen.written)}")
            if not seen.has_ended and now_s < news_s + _STEP_S:
                continue
            if self._create_missing_topics():
                return False
            if seen.has_ended:
                break
            if self._is_working and self._feed_next_topic():
                news_s = now_s
            elif now_s > news_s + self._patience_s():
                break
        return True

    def conclude(self) -> Discovery:
        """Return all that was seen. Call it when the application has ended."""
        self._read()
        seen, deployment = self._seen, self._course.deployment
        used = {topic for topic in seen.read | seen.written if not _INTERNAL.search(topic)}
        with self._server.locked() as execution:
            # A topic with settings was created by the application or its setup, which will do so again.
            seen.topics = [topic for topic in topics_of(execution) if topic.name in used and not topic.configs]
        # A topic in the middle of a chain may have been fed before it was known as an output.
        if self._inputs - seen.written:
            self._inputs -= seen.written
            seen.fed = [topic for topic in seen.fed if topic in self._inputs]
        records = {topic: [one for *_, one in read_client_records(self._server, topic)] for topic in sorted(used)}
        inputs, outputs = sorted(used & seen.read & self._inputs), sorted((used & seen.written) - self._inputs)
        by_key = {}
        for key in (deployment.expected.key, *_ID_FIELDS):
            spec = ContentSpec(id_field=key, id_fields=deployment.expected.topic_keys)
            ids = {topic: Counter(spec.ids_of(own, topic, execution.schemas).found) for topic, own in records.items()}
            by_key[key] = _pipelines(ids, inputs, outputs)
        seen.key, seen.pipelines = max(by_key.items(), key=lambda item: len(item[1]))
        matched = {topic for pipeline in seen.pipelines for side in pipeline for topic in side}
        others = tuple(topic for topic in outputs if topic not in matched)
        seen.unmatched = [Pipeline((topic,), others) for topic in inputs if topic not in matched]
        return seen

    def _patience_s(self) -> float:
        if not self._is_working:
            return _START_S
        return _END_S if self._committed.issuperset(self._seen.fed) else _COMMIT_S

    def _read(self) -> bool:
        """Return whether there is news. Output counts only up to a limit, because it may never end."""

        def state() -> tuple[int, ...]:
            outputs = min(self._outputs, 2 * _RECORDS * len(self._inputs))
            return len(self._seen.read), len(self._seen.written), outputs, self._is_working, self._missing

        before = state()
        with self._server.locked() as execution:
            events, self._events = execution.recorder.events[self._events :], len(execution.recorder.events)
            self._missing = len(execution.context.missing_topics)
        for event in events:
            self._take(event)
        return state() != before

    def _take(self, event: Event) -> None:
        if not isinstance(event, ev.AppRequest) or event.type != OK:
            return
        seen, topic = self._seen, _topic(event.key or "")
        if event.client_id == ev.OWN_CLIENT_ID or event.index < self._course.first_event:
            if isinstance(event, ev.AppProduce):
                self._inputs.add(topic)
            return
        self._is_working |= isinstance(event, ev.AppProduce | ev.AppFetch | ev.AppWait)
        match event:
            case ev.AppProduce():
                seen.written.add(topic)
                seen.uses_transactions |= event.transactional_id is not None
                self._outputs += event.count_
            case ev.AppFetch() | ev.AppWait():
                seen.read.add(topic)
            case ev.AppAssignment():
                seen.groups.setdefault(event.key, set()).update(map(_topic, event.partitions))
            case ev.AppCommit():
                seen.groups.setdefault(event.key, set()).update(map(_topic, event.offsets))
                self._committed.update(_topic(key) for key, offset in event.offsets.items() if offset > 0)

    def _create_missing_topics(self) -> bool:
        with self._server.locked() as execution:
            missing = execution.context.missing_topics - {topic.name for topic in topics_of(execution)}
        wanted = sorted(topic for topic in missing if not _INTERNAL.search(topic))
        for topic in wanted:
            self._writer.write(topic, [], None)
        return bool(wanted)

    def _feed_next_topic(self) -> bool:
        """One at a time, because the next may turn out to be an output."""
        seen, named = self._seen, self._course.deployment.fed
        empty = sorted(seen.read - seen.written - self._inputs)
        wanted = named or [one for one in empty if not (_INTERNAL.search(one) or _FOR_FAILURES.search(one))]
        if (topic := next((one for one in wanted if one in seen.read and one not in seen.fed), None)) is None:
            return False
        seen.fed.append(topic)
        first, time_ms = len(seen.fed) * ID_STEP, self._server.time_ms()
        self._writer.write(topic, [fed_record(Feed(topic), first + n, time_ms) for n in range(_RECORDS)], None)
        return True


def _topic(partition: str) -> str:
    return topic_of(partition)


def _pipelines(
    ids: Mapping[str, Counter[bytes | None]], inputs: Sequence[str], outputs: Sequence[str]
) -> list[Pipeline]:
    """Return the pipelines that hold if the topics have these ids."""
    by_sources: dict[tuple[str, ...], list[str]] = {}
    for output in outputs:
        if sources := tuple(topic for topic in inputs if ids[topic] & ids[output]):
            by_sources.setdefault(sources, []).append(output)
    found = []
    for sources, sinks in by_sources.items():
        wanted = Counter(one for topic in sources for one in ids[topic].elements())
        if None in wanted or len(wanted) < wanted.total():
            continue  # an input has no id, or two have the same
        # One output topic may have all ids, or several may share them. A topic for retries would repeat some.
        without_retries = tuple(topic for topic in sinks if "retr" not in topic.lower())
        candidates = [*((topic,) for topic in sinks), without_retries]
        for side in dict.fromkeys(candidates):
            has_all = Counter(one for topic in side for one in ids[topic].elements()) == wanted
            if has_all and not all(map(_FOR_FAILURES.search, side)):
                found.append(Pipeline(sources, side))
    return found
