"""The list of fenced control requests."""

from reports.summaries import HEADER

from fencepost.harness.results.analysis.sentences import fenced_requests
from fencepost.histories.recorder import Recorder


def test_fenced_control_requests_are_described():
    recorder = Recorder()
    for request, error, epochs in (
        ("UpdateMetadata", "STALE_CONTROLLER_EPOCH", {"controller_epoch": 2, "broker_epoch": 50}),
        ("StopReplica", "STALE_BROKER_EPOCH", {"controller_epoch": 3, "broker_epoch": 50}),
        ("Fetch", "FENCED_LEADER_EPOCH", {"leader_epoch": 1}),
    ):
        recorder.observe(1_000_000, "request-fenced", 2, None, {"request": request, "from": 1}, error, epochs)
    assert fenced_requests(HEADER, recorder.events) == [
        "broker 2 refused broker 1's UpdateMetadata with controller epoch 2 at 1.000 s (STALE_CONTROLLER_EPOCH)",
        "broker 2 refused broker 1's StopReplica with broker epoch 50 at 1.000 s (STALE_BROKER_EPOCH)",
    ]
