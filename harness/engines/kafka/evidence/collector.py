"""Asks the JVM for its messages and files, and passes each report to the parts of the evidence."""

from base64 import b64decode
from bisect import bisect_right
from collections.abc import Callable, Collection, Iterator, Sequence
from functools import partial
from itertools import count
from pathlib import Path
from typing import Any

from fencepost.checkers.core.observations import METADATA_LOG
from fencepost.checkers.kafka.quorum.snapshots import SUFFIX
from fencepost.checkers.state.metadata_view import MetadataView
from fencepost.harness.engines.kafka.evidence.control_requests import ControlRequests
from fencepost.harness.engines.kafka.evidence.controllers import ControllerFences, KraftControllers
from fencepost.harness.engines.kafka.evidence.coordinator_records import CoordinatorSchemas
from fencepost.harness.engines.kafka.evidence.folders import KAFKA_FILES, LogFolders
from fencepost.harness.engines.kafka.evidence.groups import GroupCoordinators
from fencepost.harness.engines.kafka.evidence.journal import Journal
from fencepost.harness.engines.kafka.evidence.late_requests import LateRequests
from fencepost.harness.engines.kafka.evidence.messages import (
    FIELDS,
    ZOOKEEPER_FRAME,
    Exchange,
    Moment,
    Subscription,
)
from fencepost.harness.engines.kafka.evidence.migration import MigrationEvidence
from fencepost.harness.engines.kafka.evidence.quorum import Quorum, Voter
from fencepost.harness.engines.kafka.evidence.remote_store import OF_STORE, RemoteStore
from fencepost.harness.engines.kafka.evidence.replica_logs import Coordinator
from fencepost.harness.engines.kafka.evidence.replica_roles import ReplicaRoles
from fencepost.harness.engines.kafka.evidence.served_metadata import MetadataResponses
from fencepost.harness.engines.kafka.evidence.share_fetches import ShareFetches
from fencepost.harness.engines.kafka.evidence.share_heartbeats import ShareHeartbeats
from fencepost.harness.engines.kafka.evidence.storms import LOOKUPS, RequestRates
from fencepost.harness.engines.kafka.evidence.transactions import TransactionCoordinators
from fencepost.harness.engines.kafka.evidence.wire_trace import MOST_MOMENTS, Seen, WireTrace
from fencepost.harness.engines.kafka.evidence.zookeeper import Ensemble
from fencepost.harness.engines.kafka.evidence.zookeeper_sessions import Session, ZooKeeperSessions
from fencepost.harness.engines.kafka.jvm.virtual_jvm import FileChange, FileChanged, VirtualJvm
from fencepost.harness.engines.kafka.principals import CLIENTS_PORT
from fencepost.harness.engines.servers.kafka_servers import BROKER_PORT, CONTROLLER_PORT
from fencepost.harness.engines.servers.observation.metadata_records import MetadataSchemas
from fencepost.harness.engines.servers.recorder import RunRecorder
from fencepost.harness.engines.servers.zookeeper_servers import CLIENT_PORT
from fencepost.histories import vocabulary as ev
from fencepost.histories.header import Header
from fencepost.histories.vocabulary.nodes import bytes_from

#: The tap reports in the name of this host.
TAP_HOST = 65_020
_ZOOKEEPER_FILES = r"(.*/)?version-2/log\.[0-9a-f]+"
_OF_BOTH_MODES = (
    *(ev.MetadataApplied, ev.MetadataWrite, ev.ControllerClaimed, ev.StaleObeyed, ev.RequestFenced, ev.DiskLost),
    *(ev.LogOpened, ev.LogAppend, ev.LogTruncate, ev.LogStart, ev.LogReset, ev.LogCompacted, ev.ReplicaStopped),
    *(ev.LeaderStart, ev.FollowerStart, ev.HighWatermark, ev.IsrProposed, ev.IsrChanged, ev.ProduceAnswered),
    *(ev.CoordinatorLoaded, ev.CoordinatorUnloaded, ev.GroupRequest, ev.GroupResponse, ev.OffsetsServed),
    *(ev.OffsetCommitAccepted, ev.TxnOffsetsAccepted, ev.OffsetDeleted, ev.OffsetExpired),
    *(ev.GroupGeneration, ev.GroupAssignment, ev.GroupMemberRemoved, ev.ConsumerGroupChanged),
    *(ev.TxnCoordinatorLoaded, ev.TxnCoordinatorUnloaded, ev.TxnRequest, ev.TxnResponse, ev.TxnStateWritten),
    *(ev.PartitionServed, ev.BrokerDescribed, ev.TxnDescribed, ev.ServerFault),
)
_OF_KRAFT = (
    *(ev.RaftState, ev.RaftVoteGranted, ev.RaftAppend, ev.RaftTruncate, ev.RaftHighWatermark, ev.RaftLogStart),
    ev.RaftSnapshotCreated,
    *(ev.Promise, ev.ControllerRenounced, ev.ControllerRequest, ev.ControllerResponse, ev.BrokerState),
    ev.LateRequest,
    *(ev.ShareFetched, ev.ShareHeartbeatDelayed),
)
_OF_ZOOKEEPER = (ev.ZkCommitted, ev.BrokerList, ev.ControlRequest)
_OF_MIGRATION = (ev.MigrationStep, ev.MigrationState, ev.MigrationClaimed, ev.MigrationWritten, ev.MigrationReleased)


class EvidenceCollector:
    """Records what the messages and files of one run show.

    voters, zookeepers: the servers with which the cluster begins. Only a migration has both kinds.
    migration, store: None in a run without a migration, or without tiered storage.
    identity_of: returns a controller's present id, directory id and address.
    wall_us: returns the time of a correct wall clock.
    """

    def __init__(
        self,
        recorder: RunRecorder,
        schemas: MetadataSchemas,
        of_coordinators: CoordinatorSchemas,
        voters: Sequence[int],
        zookeepers: Sequence[int],
        identity_of: Callable[[int], Voter],
        wall_us: Callable[[], int],
        has_old_group_coordinator: Callable[[int], bool] = lambda _: False,
        has_store: bool = False,
    ) -> None:
        is_migration = bool(voters and zookeepers)
        journal = self._journal = Journal(recorder, wall_us, zookeepers, is_migration)
        self._recorder, self._voters, self._zookeepers = recorder, voters, zookeepers
        self._seen: list[Seen] = []
        self._quorum = Quorum(journal, schemas, voters, identity_of, is_migration)
        self.migration = MigrationEvidence(journal, self._quorum, voters) if is_migration else None
        self._controllers = KraftControllers(journal, self._quorum)
        self._ensemble = Ensemble(journal, zookeepers, self.migration)
        self._sessions = ZooKeeperSessions(journal, self._ensemble)
        self._control_requests = ControlRequests(journal, self._ensemble)
        self._roles = ReplicaRoles(journal)
        replicas, numbers = self._roles.replicas, count()
        self._groups = GroupCoordinators(journal, of_coordinators, replicas, numbers, has_old_group_coordinator)
        self._transactions = TransactionCoordinators(journal, of_coordinators, replicas, numbers)
        coordinators: dict[str, Coordinator] = {
            collector.TOPIC: collector for collector in (self._groups, self._transactions)
        }
        self._folders = LogFolders(journal, self._quorum, replicas, coordinators, self._controllers.follow)
        self.store = RemoteStore(journal, recorder, replicas) if has_store else None
        self._rates = RequestRates(lambda: recorder.now_us)
        self._exchanges: dict[int, Exchange] = {}
        #: The servers that have answered a request.
        self.answering: set[int] = set()
        self._handlers: dict[tuple[str, Moment], list[Callable[[Exchange], Any]]] = {}
        for apis, moment, handler in self._subscriptions():
            for api in apis:
                self._handlers.setdefault((api, moment), []).append(handler)

    def _subscriptions(self) -> list[Subscription]:
        of_partitions = [
            subscription
            for part in (self._roles, self._groups, self._transactions)
            for subscription in part.subscriptions()
        ]
        of_partitions += MetadataResponses(self._journal, self._quorum, bool(self._zookeepers)).subscriptions()
        return [
            *(self._of_zookeeper() if self._zookeepers else ()),
            *(self._of_kraft() if self._voters else ()),
            *of_partitions,
            *self._rates.subscriptions(),
        ]

    def _of_zookeeper(self) -> Iterator[Subscription]:
        fences = ControllerFences(self._journal, self._ensemble.is_newest_controller, knows_brokers=False)
        yield from self._control_requests.subscriptions()
        yield from self._of_side(fences.subscriptions(), is_quorum=False)

    def _of_kraft(self) -> Iterator[Subscription]:
        fences = ControllerFences(self._journal, self._quorum.is_newest_leader, knows_brokers=True)
        yield from self._quorum.subscriptions()
        yield from self._of_side(self._controllers.subscriptions(), is_quorum=True)
        yield from LateRequests(self._journal).subscriptions()
        yield from ShareFetches(self._journal).subscriptions()
        yield from ShareHeartbeats(self._journal, lambda: self._recorder.now_us).subscriptions()
        yield from self._of_side(fences.subscriptions(), is_quorum=True)

    def _of_side(self, subscriptions: Iterator[Subscription], is_quorum: bool) -> Iterator[Subscription]:
        """In a migration, the controllers of both modes get AlterPartition and AllocateProducerIds."""

        def take(handler: Callable[[Exchange], Any], exchange: Exchange) -> None:
            if (exchange.server in self._voters) == is_quorum:
                handler(exchange)

        for apis, moment, handler in subscriptions:
            yield apis, moment, handler if self.migration is None else partial(take, handler)

    def watch(self, jvm: VirtualJvm) -> None:
        """Have the JVM report what is needed. Call it before a server starts."""
        apis = ",".join(dict.fromkeys(api for api, _ in self._handlers))
        ports = f"{BROKER_PORT},{CLIENTS_PORT},{CONTROLLER_PORT};{CLIENT_PORT}"
        jvm.tap("fencepost.kafka.EvidenceTap", f"{TAP_HOST};{ports};{apis};{','.join(FIELDS)}")
        jvm.watch_files(f"{KAFKA_FILES}|{_ZOOKEEPER_FILES}")

    @property
    def metadata(self) -> MetadataView:
        """The committed metadata so far."""
        return self._journal.metadata

    def session_of(self, broker: int) -> Session | None:
        """Return the newest ZooKeeper session of a broker's process, unless it has learned of its expiry."""
        session = self._sessions.newest.get(broker)
        return session if session and session.id and self._ensemble.sessions.get(session.id) == broker else None

    def header(self) -> Header:
        """Return what the history's header says of the evidence, after the run."""
        of_mode = (
            *(_OF_ZOOKEEPER if self._zookeepers else ()),
            *(_OF_KRAFT if self._voters else ()),
            *(_OF_MIGRATION if self.migration else ()),
            *(OF_STORE if self.store else ()),
        )
        kinds = (*_OF_BOTH_MODES, *of_mode, *([ev.RaftVoters] if self._quorum.is_dynamic else []))
        refused = dict(sorted(self._journal.refused.items()))
        return Header(
            observations=[kind.F for kind in kinds],
            refused_requests=refused,
            only_voter_commits_early=True,
            storms=list(map(list, self._rates.storms())),
        )

    def trace(self, until_us: int, keys: Collection[str]) -> WireTrace:
        """Return the messages up to a time, for a violation that is about these partitions."""
        seen = self._seen[: bisect_right(self._seen, until_us, key=lambda finding: finding.time_us) + 1]
        return WireTrace(seen, self._recorder.events, self._journal.metadata, keys)

    # --- reports ------------------------------------------------------------------------------------------------------

    def take_message(self, report: Sequence[Any]) -> None:
        """Take a report of the tap."""
        moment, number, *body = report
        if moment == ZOOKEEPER_FRAME:
            client, server, is_response, frame = body[0]
            self._sessions.take_frame(number, client, server, is_response, b64decode(frame))
            return
        if moment == Moment.REQUEST_WRITTEN:
            self._exchanges[number] = Exchange(number, *body[0])
        exchange = self._exchanges[number]
        if moment == Moment.REQUEST_READ:
            exchange.read_index = self._journal.next_index
        elif moment == Moment.RESPONSE_WRITTEN:
            exchange.response = body[0]
            self.answering.add(exchange.server)
        elif moment == Moment.RESPONSE_READ:
            del self._exchanges[number]
        first = self._journal.next_index
        for handler in self._handlers.get((exchange.api, moment), ()):
            handler(exchange)
        if len(self._seen) < MOST_MOMENTS and exchange.api not in LOOKUPS:
            self._seen.append(
                Seen(exchange, Moment(moment), self._recorder.now_us, range(first, self._journal.next_index))
            )

    def take_file(self, changed: FileChanged) -> None:
        """Take a change of a file."""
        if self.migration and changed.host not in self._voters and METADATA_LOG in changed.path:
            return  # A broker deletes its copy whenever it starts on ZooKeeper, so the rules on logs do not fit.
        if changed.host not in self._zookeepers:
            self._folders.take(changed)
        elif "version-2/log." in changed.path:
            self._ensemble.take_file(changed)
        if changed.change is FileChange.LOST and not changed.path.endswith(".log"):
            self._journal.add(ev.DiskLost, changed.host, changed.path, {"lost": bytes_from(changed.number)})
        elif changed.change is FileChange.UNDONE and not changed.path.endswith(SUFFIX):  # That was a deletion.
            self._journal.add(ev.DiskLost, changed.host, changed.path, {"lost": changed.data.decode()})

    def read_again(self, node: int, disk: Path) -> None:
        """Read the logs whose files a power loss has removed or brought back. disk: the node's folder."""
        if node in self._zookeepers:
            self._ensemble.read_again(node, disk)
        else:
            self._folders.read_again(node, disk)

    # --- what Fencepost does to the nodes -----------------------------------------------------------------------------

    def stop(self, node: int) -> None:
        """Take note that a process has ended."""
        for part in (self._controllers, self._ensemble, self._control_requests, self._groups, self._transactions):
            part.stop(node)
        if self.migration is not None:
            self.migration.stop(node)
        if node in self._quorum.replicas:
            self._quorum.replicas[node].stop()
        for (broker, _), replica in self._roles.replicas.items():
            if broker == node:
                replica.stop()

    def wipe(self, node: int, within: str) -> None:
        """Record that a node's files are gone whose paths begin with `within`."""
        self._folders.wipe(node, within)
        self._ensemble.forget(node)
