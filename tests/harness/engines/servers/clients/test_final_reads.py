"""Final reads do not go to a broker that may not know yet that it was deposed."""

from unittest.mock import Mock

import pytest

from fencepost.harness.engines.servers.clients.choice import ClientChoice
from fencepost.harness.engines.servers.clients.final_reads import reads_of_written
from fencepost.harness.tools.real_time.kafka.clients.application import Application
from fencepost.harness.tools.real_time.kafka.clients.pool import KafkaClients
from fencepost.histories.event import OK, Event
from fencepost.histories.recorder import Recorder
from fencepost.histories.workload import Op

SECOND_US = 1_000_000
NEVER_S = 1_000


class Stopping:
    """Stands for the clients' event. Waiting moves the clock, and the clients are stopped at 200 s."""

    def __init__(self, cluster: Mock, heal_s: int) -> None:
        self._cluster, self._heal_us = cluster, heal_s * SECOND_US

    def wait(self, wait_s: float) -> bool:
        clock, recorder = self._cluster.clock, self._cluster.recorder
        clock.now_us += int(wait_s * SECOND_US)
        if clock.now_us >= self._heal_us and not recorder.events:
            recorder.fault(self._heal_us, "heal", None, {"quiet_us": 120 * SECOND_US})
        return clock.now_us >= 200 * SECOND_US


@pytest.mark.parametrize("read", ["final-read", "final-offsets", "describe-topics", "describe-config"])
@pytest.mark.parametrize(
    ("heal_s", "recovered_s", "read_s"),
    [(10, 11, [22]), (10, 41, [41]), (30, 0, [30]), (10, NEVER_S, [70]), (NEVER_S, 0, [])],
    ids=["in time", "slow recovery", "late heal", "no recovery", "stopped"],
)
def test_only_final_reads_wait_for_the_recovery(read, heal_s, recovered_s, read_s, monkeypatch) -> None:
    cluster = Mock(recorder=Recorder(), clock=Mock(now_us=0), recovery_checked=True)
    cluster.has_recovered = lambda: cluster.clock.now_us >= recovered_s * SECOND_US
    operations = [
        Op("describe-topics", at_us=5 * SECOND_US),
        Op("produce", at_us=15 * SECOND_US, insist=True),
        Op(read, at_us=22 * SECOND_US, insist=True),
    ]
    done_s = []
    monkeypatch.setattr(Application, "do", lambda *_: done_s.append(cluster.clock.now_us / SECOND_US))
    monkeypatch.setattr(
        "fencepost.harness.tools.real_time.kafka.clients.pool.threading", Mock(Event=lambda: Stopping(cluster, heal_s))
    )
    work = Mock(operations=lambda: [operations], choice=ClientChoice(), prefix="")
    KafkaClients(work, Mock(), cluster, {1001: lambda run, number: run(number)}).start()
    assert done_s == [5, 15, *read_s]


def test_a_changed_quota_is_read_back() -> None:
    change = Event(0, 0, OK, "alter-client", 0, None, "user:a", {"name": "producer_byte_rate", "value": None})
    assert Op("describe-client", key="user:a") in list(reads_of_written([change], [], [], None))
