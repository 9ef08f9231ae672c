"""How the first difference of a patch is described."""

from fencepost.harness.engines.kafka.first_difference import Side, different_decision
from fencepost.harness.engines.kafka.jvm.trace import Difference, Output
from fencepost.harness.results.analysis.history_index import HistoryIndex
from fencepost.harness.results.analysis.wire_messages import WireMessage
from fencepost.histories.header import Header
from fencepost.histories.recorder import Recorder

HEADER = Header(mode="kraft", brokers=[1, 2], controllers=[101], clients=[1001])
ORIGIN_US = 500


def described(kind: str, *sides: tuple[list[WireMessage], list]) -> list[str]:
    outputs = tuple(Output(ORIGIN_US + 1_000, 1, kind, "2", 0, 9, checksum, 0, 0) for checksum in (1, 2))
    patch, baseline = (Side(HistoryIndex(HEADER, events), messages, ORIGIN_US) for messages, events in sides)
    return different_decision(Difference(outputs, False), patch, baseline).lines()[1:]


def test_both_messages_of_the_node_are_shown_and_none_of_another() -> None:
    same, unrelated = WireMessage(1_000, 1, 101, "Heartbeat()"), WireMessage(1_000, 2, 1, "Fetch(offset=9)")
    own, usual = WireMessage(1_000, 1, 2, "Fetch(offset=0)"), WireMessage(1_250, 1, 2, "Fetch(offset=3)")
    assert described("SENT", ([same, own], []), ([same, unrelated, usual], [])) == [
        "patch: broker 1 sent broker 2 Fetch(offset=0)",
        "baseline: broker 1 sent broker 2 Fetch(offset=3), 0.250 ms later",
    ]


def test_after_a_shift_in_time_the_first_other_content_follows() -> None:
    own = [WireMessage(1_000, 1, 2, "Fetch()"), WireMessage(2_000, 1001, 1, "ListOffsets(orders)")]
    lines = described("SENT", (own, []), ([WireMessage(1_100, 1, 2, "Fetch()")], []))
    assert lines[1] == "patch: then client 0 sent broker 1 ListOffsets(orders), 1.000 ms later"


def test_a_long_message_is_shown_where_it_differs() -> None:
    sides = (([WireMessage(1_000, 1, 2, f"Metadata({'x' * 900}leader={leader}{'y' * 900})")], []) for leader in (1, 2))
    own, usual = described("SENT", *sides)
    assert ("leader=1" in own, "leader=2" in usual, "Metadata(..." in own, len(own) < 500) == (True,) * 4


def test_a_write_is_shown_as_its_records() -> None:
    def appending(record: str) -> tuple[list[WireMessage], list]:
        value = {"topic_id": "x", "base_offset": 0, "records": [record], "role": "leader"}
        (recorder := Recorder()).observe(1_000, "log-append", 1, "orders-0", value, None, {"leader_epoch": 0})
        return [], recorder.events

    own, usual = described("WRITTEN", appending("p1-1"), appending("p2-1"))
    assert ("appended [p1-1] to orders-0" in own, "appended [p2-1]" in usual) == (True, True)


def test_what_is_not_decoded_keeps_its_checksum() -> None:
    assert described("SENT", ([], []), ([], []))[0] == "patch: node 1 sent 9 bytes (checksum 00000001) to node 2"
