"""The steps to a violation, from the history alone: which events it selects, and how it describes them."""

import pytest
from reports.summaries import HEADER, because, faulty_history

from fencepost.histories.recorder import Recorder


def test_steps_list_the_relevant_faults_and_changes():
    events = faulty_history().events
    accepted = next(event.index for event in events if event.f == "request-accepted")
    lines = because(HEADER, events, 12_404_000, 101, "orders-0", [accepted])
    assert lines[:5] == [
        "controller 101 was paused (a GC pause) from 3.020 s to 12.390 s",
        "controller 102 became the active controller in epoch 4 at 4.000 s",
        "broker 2 was without power from 5.000 s to 6.000 s",
        "broker 2 lost 1 unsynced record of orders-0, from offset 57 on, in a power loss at 5.000 s",
        "broker 2 became the leader of orders-0 (leader epoch 5, ISR [2], start offset 57) at 6.100 s",
    ]
    assert lines[5].startswith("broker 2 accepted ")


def test_steps_of_a_controller_violation_list_controller_elections():
    lines = because(HEADER, faulty_history().events, 12_404_000, 102, None, [])
    assert "controller 102 became the active controller in epoch 4 at 4.000 s" in lines


def test_steps_are_empty_before_the_first_event():
    assert because(HEADER, faulty_history().events, 500_000, 2, "orders-0", []) == []


def test_a_fault_ends_with_the_heal():
    lines = because(HEADER, faulty_history().events, 25_000_000, 2, "payments-0", [])
    assert "broker 2 was cut off from everyone from 20.000 s to 30.000 s" in lines


@pytest.mark.parametrize(
    ("kind", "value", "words"),
    [
        ("expire-session", {}, "the ZooKeeper session of broker 2 was ended at 1.000 s"),
        ("delete-controller", {}, "an operator deleted /controller, which broker 2 held, at 1.000 s"),
        (
            "slow-controller",
            {"delay_us": 70_000},
            "the controller of broker 2 took 70 ms longer for each event from 1.000 s to 2.000 s",
        ),
    ],
)
def test_faults_of_zookeeper_mode_in_words(kind, value, words):
    recorder = Recorder()
    recorder.fault(1_000_000, kind, 2, {"fault": 0, "nodes": [2], "duration_us": 1_000_000, **value})
    recorder.fault(9_000_000, "heal", None, {"quiet_us": 1})
    assert because(HEADER, recorder.events, 3_000_000, 2, None, ()) == [words]


@pytest.mark.parametrize(
    ("kind", "nodes", "links", "words"),
    [
        ("link", [1], [[1, 2], [2, 1]], "broker 1 was cut off from broker 2"),
        (
            "cut-roles",
            [1],
            [[101, 1], [1, 101], [102, 1], [1, 102]],
            "broker 1 was cut off from controller 101 and controller 102",
        ),
        ("slow", [1], [[101, 1], [1, 101]], "everything between broker 1 and controller 101 took 2.5 ms longer"),
        (
            "slow",
            [1],
            [[101, 1], [102, 1]],
            "everything from controller 101 and controller 102 to broker 1 took 2.5 ms longer",
        ),
        ("slow", [1], [[1, 101]], "everything from broker 1 to controller 101 took 2.5 ms longer"),
        ("one-way", [1], [[2, 1], [3, 1]], "nothing reached broker 1"),
        ("one-way", [1], [[1, 2], [1, 3]], "nothing that broker 1 sent arrived"),
        ("bridge", [1], [[2, 3], [3, 2]], "the Kafka nodes were split into halves, and only broker 1 reached both,"),
        ("halves", [1, 2, 3], [[1, 2], [2, 1]], "the Kafka nodes were split into halves"),
        ("majorities-ring", [1, 2, 3], [[1, 2]], "each server reached a different majority"),
        ("meteor", [1], [], "meteor hit broker 1"),
    ],
)
def test_partitions_in_words(kind, nodes, links, words):
    recorder = Recorder()
    recorder.fault(1_000_000, kind, None, {"nodes": nodes, "links": links, "duration_us": 500_000, "latency_us": 2_500})
    recorder.fault(9_000_000, "heal", None, {"quiet_us": 1})
    lines = because(HEADER, recorder.events, 2_000_000, 1, None, [])
    assert lines == [f"{words} from 1.000 s to 1.500 s"]


def test_steps_list_an_expired_session():
    recorder = Recorder()
    recorder.observe(500_000, "broker-registered", 1, None, {"session": 7, "owner": 7}, None, {"broker_epoch": 5})
    recorder.observe(600_000, "broker-registered", 3, None, {"session": 8, "owner": 8}, None, {"broker_epoch": 6})
    for session in (7, 8):
        recorder.observe(1_000_000, "zk-session-expired", 201, None, {"session": session}, None, None)
    assert because(HEADER, recorder.events, 2_000_000, 1, None, ()) == [
        "the ZooKeeper session of broker 1 expired at 1.000 s"
    ]


def test_steps_list_the_last_truncations():
    recorder = Recorder()
    for place, end_offset in enumerate((40, 30, 20)):
        recorder.observe(
            1_000_000 + 100_000 * place,
            "log-truncate",
            3,
            "orders-0",
            {
                "topic_id": "x",
                "old_end_offset": end_offset + 9,
                "end_offset": end_offset,
                "high_watermark": end_offset,
            },
            None,
            {"leader_epoch": 2},
        )
    assert because(HEADER, recorder.events, 2_000_000, 1, "orders-0", []) == [
        "broker 3 truncated orders-0 from offset 39 to 30 at 1.100 s",
        "broker 3 truncated orders-0 from offset 29 to 20 at 1.200 s",
    ]
    assert because(HEADER, recorder.events, 2_000_000, 1, "orders-1", []) == []


def disk_line(f, value, **fields):
    """Return the step for one event about the disk of broker 2."""
    recorder = Recorder()
    if f == "disk-lost":
        recorder.observe(5_000_000, f, 2, fields.get("key", "orders-0/x"), value, None, None)
    else:
        recorder.fault(5_000_000, f, 2, {"fault": 0, "nodes": [2], "duration_us": 1_000_000, **value})
    (line,) = because(
        HEADER, [*recorder.events, *faulty_history().events[-1:]], 9_000_000, 2, fields.get("about", "orders-0"), ()
    )
    return line


@pytest.mark.parametrize(
    ("kind", "value", "words"),
    [
        ("slow-fsync", {"delay_us": 20_000}, "every fsync of broker 2 took 20 ms longer from 5.000 s to 6.000 s"),
        ("stalled-disk", {}, "no fsync of broker 2 returned from 5.000 s to 6.000 s"),
        ("full-disk", {}, "the disk of broker 2 was full from 5.000 s to 6.000 s"),
        ("io-error", {}, "every write to the disk of broker 2 failed from 5.000 s to 6.000 s"),
        ("log-directory-gone", {}, "the log directory of broker 2 was gone from 5.000 s to 6.000 s"),
        ("torn-tail", {}, "broker 2 lost power in the middle of a write and was down from 5.000 s to 6.000 s"),
        ("wiped-disk", {}, "broker 2 got an empty disk and was down from 5.000 s to 6.000 s"),
        (
            "corrupted-record",
            {"log": "orders-0/x"},
            "a bit was flipped in a record of orders-0/x on the disk of broker 2 from 5.000 s to 6.000 s",
        ),
    ],
)
def test_disk_faults_in_words(kind, value, words):
    assert disk_line(kind, value) == words


@pytest.mark.parametrize(
    ("value", "words"),
    [
        ({}, "broker 2 lost 2 unsynced records of orders-0, from offset 7 on, in a power loss at 5.000 s"),
        (
            {"failure": "full"},
            "broker 2 lost 2 unsynced records of orders-0, from offset 7 on, because its disk was full at 5.000 s",
        ),
        (
            {"torn": True},
            "broker 2 lost 2 records of orders-0, from offset 7 on, "
            "in a write that a power loss interrupted at 5.000 s",
        ),
        ({"wiped": True}, "broker 2 lost 2 records of orders-0, from offset 7 on, when its disk was wiped at 5.000 s"),
        (
            {"damaged": True, "wiped": True},
            "broker 2 truncated 2 records of orders-0, from offset 7 on, because of a checksum error at 5.000 s",
        ),
    ],
)
def test_lost_records_are_described(value, words):
    assert disk_line("disk-lost", {"from_offset": 7, "end_offset": 9, **value}) == words


@pytest.mark.parametrize(
    ("value", "words"),
    [
        ({"wiped": True}, "broker 2 lost quorum-state when its disk was wiped at 5.000 s"),
        ({"lost": "1", "kept": "0"}, "broker 2 lost the unsynced data of quorum-state in a power loss at 5.000 s"),
    ],
)
def test_lost_small_files_are_described(value, words):
    assert disk_line("disk-lost", value, key="quorum-state", about=None) == words


@pytest.mark.parametrize(
    ("kind", "fields", "words"),
    [
        ("reassign-partition", {"partition": "orders-0"}, "operators asked for other replicas of orders-0 at 5.000 s"),
        (
            "reassign-partition",
            {"partition": "orders-0", "replicas": [3, 1]},
            "operators asked for the replicas 3, 1 of orders-0 at 5.000 s",
        ),
        (
            "alter-config",
            {"topic": "orders", "setting": "a=b"},
            "operators set a=b for the topic orders from 5.000 s to 6.000 s",
        ),
        ("delete-topic", {"topic": "clicks"}, None),
        ("elect-leader", {"partition": "orders-1", "election": "x"}, None),
    ],
)
def test_steps_list_admin_requests_only_for_the_partition(kind, fields, words):
    recorder = Recorder()
    recorder.fault(4_000_000, "kill", 2, {"fault": 0, "nodes": [2], "duration_us": 1})
    recorder.fault(5_000_000, kind, None, {"fault": 1, "nodes": [], "duration_us": 1_000_000, **fields})
    recorder.fault(9_000_000, "heal", None, {"quiet_us": 1})
    lines = because(HEADER, recorder.events, 8_000_000, 2, "orders-0", ())
    assert lines[1:] == ([] if words is None else [words])
