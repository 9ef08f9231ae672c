"""The faults in a server's log."""

import pytest

from fencepost.harness.engines.kafka.exceptions import server_faults


@pytest.mark.parametrize(
    ("line", "is_fault"),
    [
        ('Exception in thread "main" java.lang.Error', True),
        ("ERROR Encountered metadata publishing fault: Error publishing (LoggingFaultHandler)", True),
        ("ERROR Uncaught exception in scheduled task 'isr-expiration' (KafkaScheduler)", True),
        ("ERROR [ReplicaFetcherThread-0-1]: Error due to (ReplicaFetcherThread)", True),
        ("ERROR [GroupCoordinator id=3] Operation x hit an unexpected exception: y. (GroupCoordinatorService)", True),
        ("ERROR Replaying record x from __consumer_offsets-0 at offset 7 failed. (CoordinatorLoaderImpl)", True),
        ("ERROR [GroupCoordinator id=3] Unable to initialize share group state (GroupCoordinatorService)", True),
        ("ERROR [ReplicaManager broker=1] Error processing append operation (ReplicaManager)", False),
        ("INFO Starting (KafkaScheduler)", False),
    ],
)
def test_a_fault_is_told_from_an_ordinary_error(line: str, is_fault: bool) -> None:
    found = list(server_faults([(5, line), (5, "java.lang.NullPointerException"), (6, "INFO Stopped (Log)")]))
    assert found == [(5, [line, "java.lang.NullPointerException"])] * is_fault


def test_a_coordinator_may_log_an_exception_that_a_fault_causes() -> None:
    line = "ERROR [GroupCoordinator id=3] Unable to initialize share group state (GroupCoordinatorService)"
    assert list(server_faults([(5, line), (5, "org.apache.kafka.common.errors.NotCoordinatorException")])) == []
