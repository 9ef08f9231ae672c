"""What the evidence makes of files and messages, above all of those that come late or in an unusual order."""

import json
import uuid
from base64 import urlsafe_b64encode
from pathlib import Path
from types import SimpleNamespace
from typing import Any, cast

import pytest

from fencepost.harness.engines.kafka.evidence.collector import EvidenceCollector
from fencepost.harness.engines.kafka.evidence.coordinator_records import CoordinatorSchemas
from fencepost.harness.engines.kafka.evidence.messages import METADATA_TOPIC, Moment
from fencepost.harness.engines.kafka.evidence.share_fetches import is_initial_state, share_partition_in
from fencepost.harness.engines.kafka.jvm.virtual_jvm import FileChange, FileChanged
from fencepost.harness.engines.servers.clock import RunClock
from fencepost.harness.engines.servers.observation.metadata_records import MetadataSchemas
from fencepost.harness.engines.servers.observation.metadata_znodes import ZnodeRecords
from fencepost.harness.engines.servers.recorder import RunRecorder
from fencepost.harness.engines.servers.transaction_log import ZkLogEntry, ZnodeChange
from fencepost.harness.results.analysis.causes.messages import error_of, words_of
from fencepost.harness.results.analysis.sentences import records_words
from fencepost.harness.wire.codec.batches import BatchHeader, ClientRecord, encoded
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import Event

TOPIC_ID = uuid.UUID(int=7)
FOLDER = "data/orders-0"


def batch(base_offset: int, *values: str | None, epoch: int = 0) -> bytes:
    """Return a batch with a record for each value that is not None."""
    records = [ClientRecord(delta, 0, None, value.encode()) for delta, value in enumerate(values) if value]
    return encoded(BatchHeader(base_offset, leader_epoch=epoch, last_offset_delta=len(values) - 1), records)


FIRST, SECOND = batch(0, "a"), batch(1, "b")


class Cluster:
    """Brokers 1 and 2 have empty replicas of orders-0. Broker 1 is elected in each of the epochs 0 to 2."""

    def __init__(self) -> None:
        self.recorder = RunRecorder(cast(RunClock, SimpleNamespace(elapsed_us=0)))
        schemas = cast(MetadataSchemas, None)
        of_coordinators = cast(CoordinatorSchemas, None)
        self.evidence = EvidenceCollector(
            self.recorder, schemas, of_coordinators, (101, 102, 103), (), lambda node: (node, "", ""), lambda: 9_000_000
        )
        self._exchanges = 0
        state = {"topic_id": str(TOPIC_ID), "partition": 0, "leader": 1, "isr": [1, 2], "replicas": [1, 2]}
        records = [("TopicRecord", {"name": "orders", "topic_id": str(TOPIC_ID)})]
        records += [("PartitionRecord", {**state, "leader_epoch": one, "partition_epoch": one}) for one in range(3)]
        self.evidence._journal.commit(101, 4, [[offset, *record] for offset, record in enumerate(records)])
        for broker in (1, 2):
            self.store(broker, f"{FOLDER}/partition.metadata", b"topic_id: " + urlsafe_b64encode(TOPIC_ID.bytes)[:22])
            self.file(broker, FileChange.OPENED, 0)

    def store(self, node: int, path: str, content: bytes, is_synced: bool = True, is_move_synced: bool = True) -> None:
        changes = [(FileChange.OPENED, b""), (FileChange.WRITTEN, content), *[(FileChange.SYNCED, b"")] * is_synced]
        changes += [(FileChange.MOVED, path.encode()), *[(FileChange.MOVE_SYNCED, b"")] * is_move_synced]
        for change, data in changes:
            self.evidence.take_file(FileChanged(0, node, change, f"{path}.tmp", 0, data))

    def file(
        self, node: int, change: FileChange, base: int, data: bytes = b"", number: int = 0, suffix: str = ""
    ) -> None:
        self.evidence.take_file(FileChanged(0, node, change, f"{FOLDER}/{base:020}.log{suffix}", number, data))

    def write(self, node: int, base: int, data: bytes, suffix: str = "") -> None:
        self.file(node, FileChange.OPENED, base, suffix=suffix)
        self.file(node, FileChange.WRITTEN, base, data, suffix=suffix)

    def rename(self, node: int, base: int, old: str, new: str) -> None:
        self.file(node, FileChange.MOVED, base, f"{FOLDER}/{base:020}.log{new}".encode(), suffix=old)

    def ask(self, api: str, client: int, server: int, topic: dict[str, str], **asked: Any) -> int:
        """Write and read a request about partition 0, and return its number."""
        self._exchanges += 1
        body = {"brokerId": client, "brokerEpoch": 1, "topics": [{**topic, "partitions": [{"partition": 0, **asked}]}]}
        self.evidence.take_message(
            [Moment.REQUEST_WRITTEN, self._exchanges, [api, self._exchanges, client, server, body]]
        )
        self.evidence.take_message([Moment.REQUEST_READ, self._exchanges])
        return self._exchanges

    def answer(self, number: int, topic: dict[str, str], error: str | None = None, **answer: Any) -> None:
        part = {"partitionIndex": 0, "errorCode": error, **answer}
        body = {"errorCode": None, "responses": [{**topic, "partitions": [part]}]}
        self.evidence.take_message([Moment.RESPONSE_WRITTEN, number, body])

    def deliver(self) -> None:
        """Let broker 2 fetch from broker 1, and read the response."""
        self.serve(number := self.fetch(epoch=0))
        self.evidence.take_message([Moment.RESPONSE_READ, number])

    def compact(self, node: int, cleaned: bytes) -> None:
        self.write(node, 0, cleaned, ".cleaned")
        for old, new in ((".cleaned", ".swap"), ("", ".deleted"), (".swap", "")):
            self.rename(node, 0, old, new)

    def fetch(self, epoch: int) -> int:
        return self.ask("Fetch", 2, 1, {"topicId": str(TOPIC_ID)}, currentLeaderEpoch=epoch)

    def serve(self, number: int, high_watermark: int = 0, error: str | None = None, start: int = 0) -> None:
        self.answer(number, {"topicId": str(TOPIC_ID)}, error, highWatermark=high_watermark, logStartOffset=start)

    def all[E: Event](self, kind: type[E]) -> list[E]:
        return [event for event in self.recorder.events if isinstance(event, kind)]


@pytest.fixture
def cluster() -> Cluster:
    return Cluster()


def test_the_first_copy_of_a_batch_shows_a_leader(cluster: Cluster) -> None:
    data = batch(0, "a filler", "b", epoch=1)
    for node, part in ((1, data[:70]), (1, data[70:]), (2, data)):
        cluster.write(node, 0, part)
    assert [(one.node, one.leader_epoch, one.end_offset) for one in cluster.all(ev.LeaderStart)] == [(1, 1, 0)]
    assert [(one.role, one.records) for one in cluster.all(ev.LogAppend)] == [
        ("leader", ["a", "b"]),
        ("follower", ["a", "b"]),
    ]


@pytest.mark.parametrize(("is_read_late", "obeyed"), [(False, []), (True, [(0, 1)])])
def test_an_epoch_is_stale_only_if_a_newer_one_was_shown_before_its_request_was_read(
    cluster: Cluster, is_read_late: bool, obeyed: list[tuple[int, int]]
) -> None:
    early = cluster.fetch(epoch=0)
    cluster.write(1, 0, batch(0, "a", epoch=1))
    cluster.serve(cluster.fetch(epoch=0) if is_read_late else early)
    assert [(one.message_epoch, one.seen_epoch) for one in cluster.all(ev.StaleObeyed)] == obeyed


@pytest.mark.parametrize(
    ("is_on_zookeeper", "between", "restarts", "elected_in"),
    [(True, -1, False, 0), (True, 2, False, 4), (True, -1, True, 4), (False, -1, False, 4), (False, 1, False, 0)],
)
def test_only_a_running_leader_on_zookeeper_keeps_its_election_through_an_epoch_without_a_leader(
    cluster: Cluster, is_on_zookeeper: bool, between: int, restarts: bool, elected_in: int
) -> None:
    journal = cluster.evidence._journal
    cluster.write(1, 0, batch(0, "a", epoch=2))
    if restarts:
        cluster.evidence.stop(1)
    if is_on_zookeeper:
        journal.obeyed_controllers[1] = 1
    for epoch, leader in ((3, between), (4, 1)):
        state = {"topic_id": str(TOPIC_ID), "partition": 0, "leader": leader, "isr": [1, 2], "replicas": [1, 2]}
        record = [epoch + 1, "PartitionRecord", {**state, "leader_epoch": epoch, "partition_epoch": epoch}]
        journal.commit(101, epoch + 2, [record])
    cluster.write(1, 0, batch(1, "b", epoch=4))
    assert cluster.evidence._roles.replicas[1, "orders-0"].elected_in == elected_in


def test_equal_refusals_are_counted_and_the_first_is_an_event(cluster: Cluster) -> None:
    for _ in range(3):
        cluster.serve(cluster.fetch(epoch=0), error="FENCED_LEADER_EPOCH")
    assert (len(cluster.all(ev.RequestFenced)), cluster.evidence.header().refused_requests) == (1, {"leader": 3})


@pytest.mark.parametrize(("is_read_late", "recorded"), [(False, [2]), (True, [2, 1])])
def test_a_lower_high_watermark_counts_only_if_its_response_was_not_overtaken(
    cluster: Cluster, is_read_late: bool, recorded: list[int]
) -> None:
    cluster.write(1, 0, batch(0, "a", "b"))
    early = cluster.fetch(epoch=0)
    cluster.serve(cluster.fetch(epoch=0), high_watermark=2)
    cluster.serve(cluster.fetch(epoch=0) if is_read_late else early, high_watermark=1)
    assert [one.high_watermark for one in cluster.all(ev.HighWatermark)] == recorded


def test_a_truncation_removes_whole_segments_and_then_cuts_one(cluster: Cluster) -> None:
    first = batch(0, "a")
    cluster.write(1, 0, first + batch(1, "b"))
    cluster.write(1, 2, batch(2, "c"))
    cluster.rename(1, 2, "", ".deleted")
    cluster.file(1, FileChange.TRUNCATED, 0, number=len(first))
    assert [(one.old_end_offset, one.end_offset) for one in cluster.all(ev.LogTruncate)] == [(3, 2), (2, 1)]


def test_retention_raises_the_start_and_a_follower_begins_again_there(cluster: Cluster) -> None:
    cluster.write(1, 0, batch(0, "a", "b"))
    cluster.write(1, 2, batch(2, "c"))
    cluster.rename(1, 0, "", ".deleted")
    cluster.file(2, FileChange.OPENED, 2)
    cluster.rename(2, 0, "", ".deleted")
    assert [(one.node, one.log_start_offset) for one in cluster.all(ev.LogStart)] == [(1, 2)]
    assert [(one.node, one.leader, one.log_start_offset) for one in cluster.all(ev.LogReset)] == [(2, 1, 2)]


def test_a_deletion_has_the_age_of_its_newest_batch_and_the_size_of_the_rest(cluster: Cluster) -> None:
    for offset, stamp_ms in enumerate((7_000, 5_000, 8_000)):
        stamped = encoded(
            BatchHeader(offset, leader_epoch=0, max_timestamp_ms=stamp_ms), [ClientRecord(0, 0, None, b"a")]
        )
        cluster.write(1, offset // 2 * 2, stamped)
    cluster.rename(1, 0, "", ".deleted")
    assert [(one.batch_age_us, one.file_bytes) for one in cluster.all(ev.LogStart)] == [(2_000_000, len(stamped))]


def test_a_folder_without_a_topic_id_belongs_to_the_newest_topic_of_its_name(cluster: Cluster) -> None:
    znodes, path = ZnodeRecords(), "/brokers/topics/old"
    for zxid, data in enumerate((b'{"partitions": {"0": [1]}}', None, b'{"partitions": {"0": [1]}}'), 1):
        records = znodes.of([ZnodeChange(zxid=zxid, path=path, data=data, version=0)])
        cluster.evidence._journal.commit(101, records[-1][0] + 1, records)
        change, file = (FileChange.OPENED, "/0.log") if data else (FileChange.MOVED, "")
        cluster.evidence.take_file(FileChanged(0, 1, change, f"data/old-0{file}", 0, b""))
    assert [one.topic_id for one in cluster.all(ev.LogOpened) if one.key == "old-0"] == ["zxid:1", "zxid:3"]


@pytest.mark.parametrize(("sender", "epoch", "is_proposal"), [(1, 0, True), (2, 0, False), (1, 1, False)])
def test_only_the_leader_of_a_topic_without_an_id_writes_its_own_isr(
    cluster: Cluster, sender: int, epoch: int, is_proposal: bool
) -> None:
    ensemble, topic = cluster.evidence._ensemble, "/brokers/topics/old"

    def commits(zxid: int, path: str, held: dict[str, Any], version: int = 0) -> None:
        change = ZnodeChange(zxid=zxid, path=path, data=json.dumps(held).encode(), version=version)
        transaction = SimpleNamespace(zxid=zxid, session=zxid, changes=lambda: [change], checked_paths=list)
        ensemble._record(201, cast(ZkLogEntry, transaction))

    state = {"leader": 1, "leader_epoch": 0, "controller_epoch": 1, "isr": [1, 2]}
    ensemble.sessions[3] = sender
    commits(1, topic, {"partitions": {"0": [1, 2]}})
    commits(2, f"{topic}/partitions/0/state", state)
    commits(3, f"{topic}/partitions/0/state", {**state, "isr": [1], "leader_epoch": epoch}, version=1)
    assert (len(cluster.all(ev.IsrProposed)), len(cluster.all(ev.MetadataWrite))) == (is_proposal, not is_proposal)


@pytest.mark.parametrize(("timestamp", "starts"), [(-2, [(1, 2)]), (-1, [])])
def test_the_earliest_offset_shows_a_start_inside_a_segment(
    cluster: Cluster, timestamp: int, starts: list[tuple[int, int]]
) -> None:
    cluster.write(1, 0, batch(0, "a", "b") + batch(2, "c"))
    asked = cluster.ask("ListOffsets", 2, 1, {"name": "orders"}, currentLeaderEpoch=0, timestamp=timestamp)
    cluster.answer(asked, {"name": "orders"}, offset=2)
    assert [(one.node, one.log_start_offset) for one in cluster.all(ev.LogStart)] == starts


def test_recovery_begins_a_log_again_at_a_start_that_lies_beyond_its_end(cluster: Cluster) -> None:
    cluster.rename(2, 0, "", ".deleted")
    cluster.write(2, 3, batch(3, "d"))
    assert [(one.node, one.log_start_offset) for one in cluster.all(ev.LogReset)] == [(2, 3)]
    assert [one.records for one in cluster.all(ev.LogAppend)] == [["d"]]


@pytest.mark.parametrize(("entry", "starts"), [("orders 0 1", [1]), ("orders 1 1", []), ("orders 0 3", [])])
def test_the_checkpoint_shows_a_start_that_no_response_has(cluster: Cluster, entry: str, starts: list[int]) -> None:
    cluster.write(1, 0, batch(0, "a", "b"))
    cluster.store(1, f"{Path(FOLDER).parent}/log-start-offset-checkpoint", f"0\n1\n{entry}\n".encode())
    assert [one.log_start_offset for one in cluster.all(ev.LogStart)] == starts


def test_a_swap_is_a_compaction_and_its_copy_shows_no_leader(cluster: Cluster) -> None:
    cleaned = batch(1, None, "c")
    cluster.write(1, 0, batch(0, "a") + batch(1, "b", "c"))
    cluster.write(1, 3, batch(3, "d"))
    cluster.compact(1, cleaned)
    cluster.deliver()
    cluster.write(2, 0, cleaned)
    copy = cluster.all(ev.LogAppend)[-1]
    assert [(one.node, one.removed) for one in cluster.all(ev.LogCompacted)] == [(1, [0, 1]), (2, [1])]
    assert (copy.role, copy.compacted_by, copy.records, cluster.all(ev.LogStart)) == ("follower", 1, ["b", "c"], [])


def test_a_new_follower_may_skip_before_its_files_show_the_topic_id(cluster: Cluster) -> None:
    cluster.write(1, 0, batch(0, "a") + batch(1, "b"))
    cluster.write(1, 2, batch(2, "c"))
    cluster.compact(1, batch(1, "b"))
    cluster.evidence.wipe(2, "")
    cluster.deliver()
    cluster.store(2, f"{FOLDER}/partition.metadata", b"topic_id: " + urlsafe_b64encode(TOPIC_ID.bytes)[:22])
    cluster.write(2, 0, batch(1, "b"))
    assert [(one.records, one.compacted_by) for one in cluster.all(ev.LogAppend) if one.node == 2] == [(["b"], 1)]


def test_a_follower_may_not_skip_what_its_leader_compacts_only_after_the_response(cluster: Cluster) -> None:
    cluster.write(1, 0, batch(0, "a") + batch(1, "b"))
    cluster.write(1, 2, batch(2, "c"))
    cluster.deliver()
    cluster.compact(1, batch(1, "b"))
    cluster.write(2, 0, batch(1, "b"))
    copies = [(one.records, one.compacted_by) for one in cluster.all(ev.LogAppend) if one.node == 2]
    assert copies == [(["(no record)"], None), (["b"], None)]


@pytest.mark.parametrize(("start", "gaps"), [(2, []), (1, [1])])
def test_a_follower_may_skip_only_below_its_leaders_log_start_offset(
    cluster: Cluster, start: int, gaps: list[int]
) -> None:
    cluster.write(1, 0, batch(0, "a") + batch(1, "b") + batch(2, "c"))
    cluster.write(2, 0, batch(0, "a"))
    number = cluster.fetch(epoch=0)
    cluster.serve(number, 2, start=start)
    cluster.evidence.take_message([Moment.RESPONSE_READ, number])
    cluster.write(2, 0, batch(2, "c"))
    assert [one.base_offset for one in cluster.all(ev.LogAppend) if one.records == [ev.NO_RECORD]] == gaps


@pytest.mark.parametrize(("start", "skips"), [(2, [(2, [], 1)]), (1, [])])
def test_a_fetch_shows_a_truncation_into_a_batch_only_below_the_leaders_start(
    cluster: Cluster, start: int, skips: list[tuple[int, list[str], int]]
) -> None:
    cluster.write(1, 0, batch(0, "a", "b"))
    cluster.serve(number := cluster.fetch(epoch=0), 2, start=start)
    cluster.evidence.take_message([Moment.RESPONSE_READ, number])
    cluster.ask("Fetch", 2, 1, {"topicId": str(TOPIC_ID)}, currentLeaderEpoch=0, fetchOffset=2)
    appends = [one for one in cluster.all(ev.LogAppend) if one.node == 2]
    assert [(one.base_offset, one.records, one.compacted_by) for one in appends] == skips


def test_a_gap_that_a_power_loss_leaves_before_a_new_segment_stays_visible(cluster: Cluster) -> None:
    cluster.write(1, 0, batch(0, "a", "b"))
    cluster.file(1, FileChange.OPENED, 2)
    cluster.file(1, FileChange.LOST, 0)
    cluster.write(1, 2, batch(2, "c"))
    assert [(one.from_offset, one.end_offset) for one in cluster.all(ev.DiskLost)] == [(0, 2)]
    assert [one.records for one in cluster.all(ev.LogAppend)][1:] == [["(no record)"] * 2, ["c"]]


@pytest.mark.parametrize(
    ("syncs", "durable"), [((True, True), [5, 102]), ((False, True), [0, None]), ((True, False), [0, None])]
)
def test_a_vote_is_compared_with_the_synced_file(
    cluster: Cluster, syncs: tuple[bool, bool], durable: list[Any]
) -> None:
    topic = {"topicName": METADATA_TOPIC}
    number = cluster.ask("Vote", 102, 101, topic, replicaEpoch=5, replicaId=102)
    election = b'{"leaderId":-1,"leaderEpoch":5,"votedId":102}'
    cluster.store(101, f"data/{METADATA_TOPIC}-0/quorum-state", election, *syncs)
    cluster.answer(number, topic, voteGranted=True)
    assert [(one.node, one.candidate) for one in cluster.all(ev.RaftVoteGranted)] == [(101, 102)]
    assert [(one.promised, one.durable) for one in cluster.all(ev.Promise)] == [([5, 102], durable)]


def after_power_loss(cluster: Cluster, disk: Path, undone: str, segments: dict[int, bytes]) -> list[tuple[object, ...]]:
    """Leave these segments on broker 1's disk, and return what the history then says of its log."""
    first = len(cluster.recorder.events)
    for base, content in segments.items():
        (disk / FOLDER).mkdir(parents=True, exist_ok=True)
        (disk / FOLDER / "partition.metadata").write_bytes(b"topic_id: " + urlsafe_b64encode(TOPIC_ID.bytes)[:22])
        (disk / FOLDER / f"{base:020}.log").write_bytes(content)
    cluster.evidence.take_file(FileChanged(0, 1, FileChange.UNDONE, undone, 0, b"its change"))
    cluster.evidence.read_again(1, disk)
    named, *events = cluster.recorder.events[first:]
    assert (named.f, named.key, named.value) == ("disk-lost", undone, {"lost": "its change"})
    return [(one.f, one.value.get("from_offset", one.value.get("records")), "restored" in one.value) for one in events]


@pytest.mark.parametrize("tail", [b"", bytes(100), batch(2, "c")[:-3] + bytes(3)], ids=["none", "zeros", "damaged"])
def test_an_undone_truncation_brings_back_the_intact_records(tmp_path: Path, tail: bytes) -> None:
    cluster = Cluster()
    cluster.write(1, 0, FIRST + SECOND)
    cluster.file(1, FileChange.TRUNCATED, 0, number=len(FIRST))
    events = after_power_loss(cluster, tmp_path, f"{FOLDER}/{0:020}.log", {0: FIRST + SECOND + tail})
    assert events == [("log-append", ["b"], True)]


@pytest.mark.parametrize(("segments", "from_offset"), [({0: FIRST}, 1), ({}, 0)])
def test_an_undone_creation_loses_its_records(tmp_path: Path, segments: dict[int, bytes], from_offset: int) -> None:
    cluster = Cluster()
    cluster.write(1, 0, FIRST)
    cluster.write(1, 1, SECOND)
    undone = f"{FOLDER}/{1:020}.log" if segments else FOLDER
    assert after_power_loss(cluster, tmp_path, undone, segments) == [("disk-lost", from_offset, False)]


def test_the_folder_of_a_deleted_log_comes_back(tmp_path: Path) -> None:
    cluster = Cluster()
    cluster.write(1, 0, FIRST)
    cluster.evidence.take_file(FileChanged(0, 1, FileChange.MOVED, FOLDER, 0, f"{FOLDER}.1-delete".encode()))
    assert after_power_loss(cluster, tmp_path, FOLDER, {0: FIRST}) == [("log-append", ["a"], True)]


@pytest.mark.parametrize(("end", "epochs"), [(FileChange.MOVE_SYNCED, [5]), (FileChange.UNDONE, [])])
def test_a_voter_enters_a_state_only_after_the_sync_that_it_waits_for(end: FileChange, epochs: list[int]) -> None:
    cluster, path = Cluster(), f"data/{METADATA_TOPIC}-0/quorum-state"
    election = b'{"leaderId":-1,"leaderEpoch":5,"votedId":102}'
    steps = (FileChange.OPENED, b""), (FileChange.WRITTEN, election), (FileChange.MOVED, path.encode())
    for change, data in (*steps, (end, b"its renaming to quorum-state")):
        assert not cluster.all(ev.RaftState)
        cluster.evidence.take_file(FileChanged(0, 101, change, f"{path}.tmp", 1, data))
    assert [one.leader_epoch for one in cluster.all(ev.RaftState)] == epochs


@pytest.mark.parametrize(("order", "late"), [((1, 2), []), ((2, 1), [(101, "Envelope", 3)])])
def test_a_request_is_late_if_a_later_one_was_read_first(order: tuple[int, int], late: list[object]) -> None:
    cluster = Cluster()
    for number in (1, 2):
        cluster.evidence.take_message([Moment.REQUEST_WRITTEN, number, ["Envelope", number, 3, 101, {}]])
    for number in order:
        cluster.evidence.take_message([Moment.REQUEST_READ, number])
    assert [(one.node, one.api, one.from_) for one in cluster.all(ev.LateRequest)] == late


@pytest.mark.parametrize(("written", "is_proposed"), [([1], True), ([2], False)])
def test_a_written_isr_is_traced_to_its_proposal_only(cluster: Cluster, written: list[int], is_proposed: bool) -> None:
    cluster.evidence.keeps_messages = True
    topic = {"topicId": str(TOPIC_ID)}
    proposal = cluster.ask("AlterPartition", 1, 101, topic, leaderEpoch=2, partitionEpoch=2, newIsr=[1])
    record = {"topic_id": str(TOPIC_ID), "partition": 0, "isr": written}
    cluster.evidence._journal.write(101, range(4, 5), [[4, "PartitionChangeRecord", record]], 1)
    cluster.answer(proposal, topic, "FENCED_LEADER_EPOCH")
    [write], trace = cluster.all(ev.MetadataWrite), cluster.evidence.trace(0, ["orders-0"])
    request, response = trace.messages
    assert records_words(write.records) == f"ISR {written} for orders-0"
    assert trace.trigger(trace.step_of(write.index), write.index) is (request if is_proposed else None)
    assert words_of(request, ["orders"]).endswith("leader epoch 2, partition epoch 2, new isr [1])")
    assert (response.answers, response.read_us, error_of(response)) == (request, None, "FENCED_LEADER_EPOCH")


@pytest.mark.parametrize(("offset", "promises"), [(2, []), (3, [(3, 0)]), (1, [(1, 0)])])
def test_only_a_fetch_from_before_a_truncation_promises_nothing(
    cluster: Cluster, offset: int, promises: list[tuple[int, int]]
) -> None:
    folder = f"data/{METADATA_TOPIC}-0"
    cluster.store(101, f"{folder}/quorum-state", b'{"leaderId":102,"leaderEpoch":5,"votedId":-1}')
    changes = (FileChange.OPENED, b""), (FileChange.WRITTEN, batch(0, "a", "b")), (FileChange.TRUNCATED, b"")
    for change, data in changes:
        cluster.evidence.take_file(FileChanged(0, 101, change, f"{folder}/{0:020}.log", 0, data))
    cluster.ask("Fetch", 101, 102, {"topic": METADATA_TOPIC}, currentLeaderEpoch=5, fetchOffset=offset)
    assert [(one.promised, one.durable) for one in cluster.all(ev.Promise)] == promises


@pytest.mark.parametrize(("restarts", "least"), [(False, 1), (True, 0)])
def test_a_log_start_that_no_file_has_bounds_the_high_watermark_only_until_a_restart(
    cluster: Cluster, restarts: bool, least: int
) -> None:
    cluster.write(1, 0, batch(0, "a", "b"))
    cluster.serve(cluster.fetch(epoch=0), high_watermark=-1, start=1)
    if restarts:
        cluster.evidence.stop(1)
    cluster.write(1, 2, batch(2, "c", epoch=1))
    assert cluster.all(ev.LeaderStart)[-1].high_watermark == least


def test_in_kraft_mode_only_a_committed_deletion_explains_a_topics_tombstones(cluster: Cluster) -> None:
    journal = cluster.evidence._journal
    cluster.recorder.client(0, "invoke", "delete-topic", 0, "orders", {})
    assert not journal.may_be_deleted("orders")
    journal.commit(101, 5, [[4, "RemoveTopicRecord", {"topic_id": str(TOPIC_ID)}]])
    assert journal.may_be_deleted("orders")


def test_a_record_of_a_share_coordinator_names_its_share_partition() -> None:
    key = b"\x00\x01\x00\x03a:b" + bytes(15) + b"\x07\x00\x00\x00\x02"
    assert share_partition_in(key) == "a%3Ab:00000000-0000-0000-0000-000000000007:2"
    assert [share_partition_in(other) for other in (None, b"\x00", key[:-1])] == [None] * 3


@pytest.mark.parametrize(
    ("kind", "start_offset", "batches", "is_initial"),
    [(0, -1, 0, True), (0, 0, 0, True), (0, 1, 0, False), (0, 0, 1, False), (1, 0, 0, False)],
)
def test_only_a_snapshot_without_progress_is_an_initial_share_state(
    kind: int, start_offset: int, batches: int, is_initial: bool
) -> None:
    value = bytes(14) + start_offset.to_bytes(8, signed=True) + bytes(16) + bytes([batches + 1])
    assert is_initial_state(kind.to_bytes(2), value) == is_initial
