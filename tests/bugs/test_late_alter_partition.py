"""The example that loses records on real Kafka with default timeouts (docs/findings/late-alter-partition.md)."""

import pytest

from fencepost import RunSpec, run
from fencepost.harness.spec.schedules.schedule_file import examples, read_schedule
from fencepost.histories.store import read_json
from fencepost.model.configuration.properties_file import read_properties_file
from fencepost.model.configuration.shape import Shape

SECOND = 1_000_000
#: A real run's clock starts when the brokers are up; the model's starts when they boot. Without this offset, the
#: leader's periodic ISR check would fall between the late request and the crash.
STARTUP_US = 3 * SECOND


@pytest.mark.parametrize(("bugs", "is_lost"), [((), False), (("LATE-ALTER-PARTITION",), True)])
def test_the_example_loses_an_acknowledged_record_only_with_the_bug(bugs: tuple[str, ...], is_lost: bool) -> None:
    schedule = examples()["late-alter-partition"]
    faults = read_schedule(read_json(schedule), schedule.name)
    timeouts = read_properties_file(schedule.with_name("default-timeouts.properties"))
    creation = {
        "at_us": 2 * SECOND,
        "client": 0,
        "f": "create-topic",
        "key": "orders",
        "partitions": 1,
        "replication_factor": 3,
        "configs": {"min.insync.replicas": "2"},
        "retry": True,
    }
    writes = [
        {
            "at_us": second * SECOND,
            "client": 0,
            "f": "produce",
            "topic": "orders",
            "partition": 0,
            "count": 1,
            "acks": -1,
            "idempotent": False,
        }
        for second in (23, 118)
    ]
    result = run(
        RunSpec(
            seed=1,
            profile="kafka-defaults",
            shape=Shape(controllers=1, brokers=4, clients=1),
            duration_us=140 * SECOND,
            properties={item.name: item.value for item in timeouts},
            workload=[creation, *writes],
            bugs=bugs,
            steady=True,
            faults=[{**fault, "at_us": fault["at_us"] + STARTUP_US} for fault in faults],
        )
    )
    broken = {violation.rule for checker in result.results for violation in checker.violations}
    assert ("NoAckedRecordLost" in broken, result.verdict) == (is_lost, "invalid" if is_lost else "valid")
