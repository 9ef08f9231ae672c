import gzip
from pathlib import Path

import pytest
from on_the_wire.wire_cluster import WireCluster
from on_the_wire.wire_exchanges.records import produced
from on_the_wire.wire_messages import batch

from fencepost.harness.wire.execution import WireExecution
from fencepost.harness.wire.recording import Input, Kind, Recording, read_recording, write_recording
from fencepost.harness.wire.spec import Topic, wire_spec
from fencepost.histories.errors import InputError
from fencepost.histories.recorder import digest

SPEC = wire_spec(1, topics=[Topic("orders", 1)])


def test_a_stored_recording_gives_the_same_history_and_bytes_in_steps_of_any_size(tmp_path: Path) -> None:
    cluster = WireCluster(SPEC)
    live = cluster.execution
    connection = cluster.connect()
    assert connection.ask("produce", 11, **produced(("orders", None), batch()))
    live.inject([{"kind": "kill", "at": "0s", "duration": "1s", "target": "leader orders-0"}])
    assert connection.ask("produce", 11, **produced(("orders", None), batch())) is None
    live.finish()
    write_recording(live.recording, tmp_path / "recording")

    replay = WireExecution.replaying(read_recording(tmp_path / "recording"))
    replay.gateway.output = []
    while not replay.is_over:
        replay.run_until(replay.cluster.now_us + 777)
    assert digest(replay.recorder.events) == digest(live.recorder.events)
    assert (replay.header, replay.spec) == (live.header, live.spec)
    assert [data is None for _, data in replay.gateway.output] == [False, True]


@pytest.mark.parametrize(
    ("change", "message"),
    [
        (lambda data: data[:-1], "damaged"),
        (lambda data: data.replace(b'"limits"', b'"other"'), "damaged"),
        (lambda data: data.replace(b"[0, 1]", b"[0, {]"), "damaged"),
        (lambda data: b"{}", "not a recording"),
        (lambda data: data.replace(b"recording 1", b"recording 2"), "version 2 cannot be read"),
    ],
)
def test_a_damaged_recording_is_refused(tmp_path: Path, change, message: str) -> None:
    path = tmp_path / "recording"
    write_recording(Recording(SPEC, (Input(5, Kind.OPEN, 1, b"[0, 1]"), Input(6, Kind.DATA, 1, b"bytes"))), path)
    path.write_bytes(gzip.compress(change(gzip.decompress(path.read_bytes()))))
    with pytest.raises(InputError, match=message):
        read_recording(path)
