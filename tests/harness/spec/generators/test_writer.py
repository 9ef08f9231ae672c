"""Generated clients keep working during a written fault."""

from itertools import pairwise

import pytest

from fencepost.harness.judging.run import run
from fencepost.harness.simulation.execution import Execution
from fencepost.harness.spec.generators.clients import one_write, partitions_of
from fencepost.harness.spec.generators.queues import in_queues
from fencepost.harness.spec.operations.reading import read_operation
from fencepost.harness.spec.run_spec import RunSpec
from fencepost.harness.spec.schedules.schedule_file import asked
from fencepost.harness.spec.topics import TOPICS
from fencepost.histories.errors import InputError
from fencepost.histories.transaction_steps import Poll
from fencepost.histories.workload import Op

BEGIN_US, END_US = 10_000_000, 40_000_000


def paused_controller(mode: str) -> RunSpec:
    pause = {
        "kind": "pause",
        "at_us": BEGIN_US,
        "duration_us": END_US - BEGIN_US,
        "target": {"role": "active-controller"},
    }
    return RunSpec(1, mode, profile="kafka-timeouts", duration_us=END_US + 5_000_000, faults=asked([pause]))


@pytest.mark.slow
@pytest.mark.parametrize("mode", ["kraft", "zk"])
def test_most_writes_are_sent_while_the_controller_is_paused(mode):
    result = run(paused_controller(mode))
    planned = sum(one.f == "produce" and BEGIN_US <= one.at_us < END_US for one in result.spec.operations)
    sent = sum((one.f, one.type) == ("produce", "invoke") and BEGIN_US <= one.time_us < END_US for one in result.events)
    assert sent >= planned * 4 / 5 > 200
    assert result.verdict == "valid"


def test_each_partition_is_written_throughout_a_written_fault():
    writes = [one for one in Execution(paused_controller("kraft")).spec.operations if one.f == "produce"]
    for partition in partitions_of(TOPICS):
        own = [one.at_us for one in writes if (one.topic, one.partition) == partition and BEGIN_US < one.at_us < END_US]
        assert max(later - earlier for earlier, later in pairwise([BEGIN_US, *own, END_US])) <= 2_250_001


def test_each_role_and_partition_has_its_queue():
    workload = {
        "orders-0": one_write(0, 0, "orders", 0),
        "orders-1": one_write(0, 0, "orders", 1),
        "admin": Op("commit-offsets", offsets=[("orders", 0, 1)]),
        "transactions pay": Op("txn", key="pay"),
    }
    assert [one.queue for one in in_queues(list(workload.values()))] == list(workload)
    unqueued = [
        Op("poll"),
        Op("commit-offsets"),
        Op("init-transactions", key="copy"),
        Op("txn", key="copy", steps=[Poll()]),
        Op("create-topic", quiet="service"),
    ]
    assert in_queues(unqueued) == unqueued


def test_a_written_workload_gets_no_queues_and_no_writer():
    workload = (one_write(BEGIN_US, 0, "orders", 0),)
    assert Execution(paused_controller("kraft").with_operations(workload)).spec.operations == workload


def test_a_consumer_cannot_name_a_queue():
    poll = {"f": "poll", "at_us": 0, "client": 0, "group": "billing", "topics": ["orders"], "queue": "a"}
    with pytest.raises(InputError, match="this poll uses a consumer, which has no queue of its own; remove queue"):
        read_operation(poll, "operation 0")
