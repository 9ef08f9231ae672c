"""Small simulated runs with one tiered partition, orders-0. A write of two records fills a segment."""

from collections.abc import Sequence
from dataclasses import replace
from typing import Any

from written.checked_history import results_of

from fencepost.checkers.core.findings import Result
from fencepost.harness.simulation.execution import Execution
from fencepost.harness.spec.schedules.bug_reproductions import reproduction_from_data
from fencepost.histories.event import Event

KEY = "orders-0"
Data = dict[str, Any]
TRANSACTION = {"at": "1s", "client": 1, "f": "txn", "key": "t", "steps": [["send", "orders", 0, 2]]}


def writes(*times_ms: int) -> list[Data]:
    write = {"client": 1, "f": "produce", "topic": "orders", "partition": 0, "count": 2, "acks": -1, "idempotent": True}
    return [{"at": f"{time_ms}ms", **write} for time_ms in times_ms]


def fault(kind: str, at_ms: int, duration_ms: int, node: int | None = None, **fields: Any) -> Data:
    target = {} if node is None else {"target": f"node {node}"}
    return {"kind": kind, "at": f"{at_ms}ms", "duration": f"{duration_ms}ms", **target, **fields}


def tiered_run(
    operations: Sequence[Data], faults: Sequence[Data] = (), configs: Data | None = None, **spec: Any
) -> Execution:
    """Run to the end. Broker 1 leads, and a segment leaves the brokers after 100 ms unless `configs` say otherwise."""
    creation = {
        "f": "create-topic",
        "key": "orders",
        "partitions": -1,
        "replication_factor": -1,
        "assignments": [[1, 2, 3]],
        "configs": {
            "remote.storage.enable": "true",
            "segment.bytes": "128",
            "local.retention.ms": "100",
            **(configs or {}),
        },
    }
    read = {"at": spec.get("duration", "6s"), "client": 0, "f": "final-read", "topic": "orders", "partition": 0}
    data = {
        **dict.fromkeys(("about", "fix"), ""),
        "mode": "kraft",
        "duration": "6s",
        "steady": True,
        "shape": {"controllers": 1, "brokers": 3, "clients": 2},
        "faults": list(faults),
        "workload": [{"at": "500ms", "client": 0, "retry": True, **creation}, *operations, read],
        **spec,
    }
    execution = Execution(replace(reproduction_from_data(data, "KAFKA-20732", "the test").run, bugs=()))
    execution.run_to_end()
    return execution


def metadata_on(*brokers: int) -> Data:
    """Return the fields of a spec with four brokers, of which these have the metadata topic."""
    return {
        "shape": {"controllers": 1, "brokers": 4, "clients": 2},
        "properties": {"rlmm.config.remote.log.metadata.topic.replication.factor": str(len(brokers))},
        "assignments": {"__remote_log_metadata": [list(brokers)]},
    }


def after_losing_broker_4(operations: Sequence[Data], metadata_broker: int, configs: Data | None = None) -> Execution:
    """Run while broker 4 dies for good at 4 s. The others then restart, and so forget what they knew of the store."""
    faults = [{"kind": "kill", "at": "4s", "target": "node 4", "remains": True}]
    faults += [fault("kill", 4100, 500, node) for node in (1, 2, 3)]
    return tiered_run(operations, faults, configs, **metadata_on(metadata_broker))


def final_read(at: str, **fields: Any) -> Data:
    return {"at": at, "client": 1, "f": "final-read", "topic": "orders", "partition": 0, **fields}


def named(run: Execution, f: str) -> list[Any]:
    """Return the events of orders-0 with this name."""
    return [event for event in run.recorder.events if (event.f, event.key) == (f, KEY)]


def checked(run: Execution, *checkers: Any, events: Sequence[Event] | None = None) -> list[Result]:
    return results_of(run.header, events or run.recorder.events, *checkers)


def violated(results: Sequence[Result]) -> set[str]:
    return {violation.rule for result in results for violation in result.violations}
