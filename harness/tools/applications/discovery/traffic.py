"""Reads from the history of a running cluster which topics and groups the services use."""

from collections import Counter, defaultdict

from fencepost.harness.tools.applications.cluster.live_cluster import LiveCluster
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import OK, Event
from fencepost.histories.partition_names import topic_of


class Traffic:
    """What the services have done in Kafka, as of the last `update`."""

    def __init__(self, cluster: LiveCluster) -> None:
        self._server = cluster.server
        self._instances = cluster.plan.deployment.instances
        self._first_event = cluster.application.setup.first_event
        self._next_event = 0
        #: By service, the topics that it has read and written.
        self.reads = defaultdict[str, set[str]](set)
        self.writes = defaultdict[str, set[str]](set)
        #: By topic, the partitions that were read, and the number of records that were written.
        self.partitions = defaultdict[str, set[str]](set)
        self.records = Counter[str]()
        #: By group, the topics that it was assigned or has committed.
        self.groups = defaultdict[str, set[str]](set)
        #: The topics whose partitions a group has given out. A consumer that chooses its own may commit them too.
        self.assigned = set[str]()
        #: The groups that have subscribed to a topic. Others only elect a leader or share tasks.
        self.subscribers = set[str]()
        #: The services that a group has given partitions.
        self.members = set[str]()
        #: The services that have called a dependency.
        self.callers = set[str]()
        #: The dependencies to which any has connected.
        self.dependencies = set[str]()
        #: The topics that groups have asked for, and those in which a group has committed a record.
        self.subscribed = set[str]()
        self.committed = set[str]()
        #: The topics that the setup or Fencepost has written.
        self.inputs = set[str]()
        #: The topics that clients have asked for while they did not exist.
        self.missing = set[str]()
        self.uses_transactions = False
        #: Since the last start: the topics that were read, and whether any was read or written.
        self.fetched = set[str]()
        self.is_working = False

    @property
    def read(self) -> set[str]:
        return set[str]().union(*self.reads.values())

    @property
    def written(self) -> set[str]:
        return set(self.records)

    def note_start(self) -> None:
        """Note that the services are about to start, perhaps not for the first time."""
        self.update()
        self.fetched.clear()
        self.is_working = False

    def update(self) -> None:
        with self._server.locked() as execution:
            events = execution.recorder.events[self._next_event :]
            self.missing = set(execution.context.missing_topics)
        self._next_event += len(events)
        for event in events:
            self._take(event)

    def _take(self, event: Event) -> None:
        if isinstance(event, ev.DependencyCall):
            self.callers.add(self._instances[event.instance].name)
        elif isinstance(event, ev.DependencyConnect):
            self.dependencies.add(event.key)
        elif isinstance(event, ev.AppJoin) and event.index >= self._first_event:
            self.subscribed.update(event.topics)
        if not isinstance(event, ev.AppRequest) or event.type != OK:
            return
        if event.client_id != ev.OWN_CLIENT_ID and event.index >= self._first_event:
            self._take_request(event, self._instances[event.instance].name)
        elif isinstance(event, ev.AppProduce):
            self.inputs.add(topic_of(event.key))

    def _take_request(self, event: ev.AppRequest, service: str) -> None:
        topic = topic_of(event.key or "")
        self.is_working |= isinstance(event, ev.AppProduce | ev.AppFetch | ev.AppWait)
        match event:
            case ev.AppProduce():
                self.writes[service].add(topic)
                self.records[topic] += event.count_
                self.uses_transactions |= event.transactional_id is not None
            case ev.AppFetch() | ev.AppWait():
                self.reads[service].add(topic)
                self.fetched.add(topic)
                self.partitions[topic].add(event.key)
            case ev.AppJoin() if event.topics:
                self.subscribers.add(event.key)
            case ev.AppAssignment():
                self.members.add(service)
                self.assigned.update(map(topic_of, event.partitions))
                self.groups[event.key].update(map(topic_of, event.partitions))
            case ev.AppCommit():
                self.groups[event.key].update(map(topic_of, event.offsets))
                self.committed.update(topic_of(key) for key, offset in event.offsets.items() if offset > 0)
