"""Runs whose workload is written here, for tests that must not depend on what a seed generates."""

from dataclasses import replace
from typing import Any

from fencepost.harness.spec.configuration import config_of, with_required_quorum
from fencepost.harness.spec.generators.clients import sent_as_configured
from fencepost.harness.spec.run_spec import RunSpec
from fencepost.harness.spec.schedules.schedule_file import (
    asked,
    examples,
    mode_for,
    read_schedule,
    with_own_workload,
)
from fencepost.harness.spec.timing import phases
from fencepost.histories.store import read_json
from fencepost.histories.workload import Op

_PARTITIONS = [("orders", 0), ("orders", 1)]
_MEMBER = {"group": "billing", "topics": ["orders"], "instance": None}
#: How long the load continues after the heal.
_RECOVERY_US = 4_000_000
_EVERY_US = 300_000


def with_steady_workload(spec: RunSpec) -> RunSpec:
    """Return the spec with a regular load on the two partitions of `orders`, and a final read of each.

    Clients 0 and 1 write with acks=all, or as the spec's producer says. Clients 2 and 3 poll and commit in one group. A
    cluster with fewer clients gets only the writes. Operations that the spec already has are kept.
    """
    config, clients = config_of(spec), spec.shape.clients
    begin_us, end_us = phases(spec.mode, spec.duration_us, config).faults_us, spec.duration_us + _RECOVERY_US
    workload: list[dict[str, Any]] = [
        *(spec.workload or ()),
        {
            "at_us": begin_us * 3 // 10,
            "client": 0,
            "f": "create-topic",
            "key": "orders",
            "partitions": 2,
            "retry": True,
            "replication_factor": min(config.kafka.default_replication_factor, spec.shape.brokers),
            "configs": spec.topic_config,
        },
    ]
    for at_us in range(begin_us * 6 // 10, end_us, _EVERY_US):
        workload += [
            {
                "at_us": at_us,
                "client": index % clients,
                "f": "produce",
                "topic": topic,
                "partition": index,
                "count": 1,
                "acks": -1,
                "idempotent": False,
            }
            for topic, index in _PARTITIONS
        ]
        workload += [
            {"at_us": at_us, "client": client, "f": f, **_MEMBER}
            for client in (2, 3)
            if client < clients
            for f in ("poll", "commit-offsets")
        ]
    workload += [
        {"at_us": end_us, "client": index % clients, "f": "final-read", "topic": topic, "partition": index}
        for topic, index in _PARTITIONS
    ]
    if spec.producer_properties:
        workload = list(map(Op.to_data, sent_as_configured(list(map(Op.from_data, workload)), config.producer)))
    return replace(with_required_quorum(spec), workload=sorted(workload, key=lambda operation: operation["at_us"]))


def example_spec(name: str, bugs: tuple[str, ...] = ()) -> RunSpec:
    """Return what `fencepost run --schedule NAME` runs."""
    data = read_json(examples()[name])
    spec = RunSpec(seed=1, mode=mode_for(data, None, name), faults=asked(read_schedule(data, name)), bugs=bugs)
    return with_own_workload(spec, data, name)
