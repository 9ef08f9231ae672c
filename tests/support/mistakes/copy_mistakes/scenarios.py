"""Short runs that write every kind of record and znode, and are quiet when a copy is damaged."""

from typing import Any, NamedTuple

from fencepost.harness.spec.run_spec import RunSpec
from fencepost.model.procedures.steps import Action, Procedure, ProcedureStep

_MS = 1000
_ACL = {"key": "topic:payroll", "operation": "READ", "permission": "ALLOW"}
_TOPIC = {"partitions": -1, "replication_factor": -1, "assignments": [[1, 2, 3], [2, 3, 1]], "configs": {}}
_REQUESTS = [
    {"f": "create-topic", "key": "old", **_TOPIC},
    {"f": "create-topic", "key": "orders", **_TOPIC},
    {"f": "produce", "topic": "orders", "partition": 0, "count": 1, "acks": -1, "idempotent": True},
    {"f": "commit-offsets", "group": "billing", "offsets": [["orders", 0, 1]]},
    {"f": "create-topic", "key": "idle", **_TOPIC},
    {"f": "delete-topic", "key": "old"},
    {"f": "alter-config", "key": "orders", "name": "retention.ms", "value": "900000"},
    {"f": "alter-client", "key": "client:a", "name": "producer_byte_rate", "value": "900000"},
    *({"f": "alter-client", "key": f"user:{user}", "name": "SCRAM-SHA-256", "value": "1"} for user in "ab"),
    {"f": "alter-client", "key": "user:a", "name": "SCRAM-SHA-256", "value": None},
    *({"f": "create-acl", "principal": f"User:{user}", **_ACL} for user in "ab"),
    {"f": "delete-acl", "principal": "User:a", **_ACL},
]
_SNAPSHOTS = {"metadata.log.max.record.bytes.between.snapshots": "1"}


def fault(kind: str, node: int, at_us: int, duration_us: int) -> dict[str, Any]:
    return {"kind": kind, "at_us": at_us, "duration_us": duration_us, "target": f"node {node}"}


class Scenario(NamedTuple):
    """quiet_us: when all its changes are done."""

    mode: str
    quiet_us: int
    fields: dict[str, Any]
    faults: tuple[dict[str, Any], ...] = ()
    requests: tuple[dict[str, Any], ...] = ()

    def spec(self, *faults: dict[str, Any]) -> RunSpec:
        first = [{"at_us": (600 + 20 * place) * _MS, **request} for place, request in enumerate(_REQUESTS)]
        # These make every server write another snapshot.
        quota = {"f": "alter-client", "key": "client:z", "name": "consumer_byte_rate"}
        last = [{"at_us": self.quiet_us + number * 20 * _MS, **quota, "value": str(number)} for number in range(1, 9)]
        workload = [{"client": 0, **request} for request in (*first, *self.requests, *last)]
        duration_us = self.quiet_us + 1500 * _MS
        return RunSpec(
            1, self.mode, duration_us=duration_us, workload=workload, faults=[*self.faults, *faults], **self.fields
        )


_ENSEMBLE = {"zookeeper_properties": {"snapCount": "10"}}
_DIRECTORIES = {"fencepost.log.directories": "2", "fencepost.metadata.log.directory": "-1"}
SCENARIOS = {
    "kraft": Scenario(
        "kraft",
        4000 * _MS,
        {"properties": {**_SNAPSHOTS, **_DIRECTORIES, "fencepost.quorum.dynamic": "true"}},
        (fault("shutdown", 3, 1800 * _MS, 1000 * _MS), fault("log-directory-failure", 2, 3400 * _MS, 2000 * _MS)),
        ({"at_us": 2500 * _MS, "f": "unregister-broker", "key": "3", "retry": True},),
    ),
    "levels": Scenario(
        "kraft",
        4000 * _MS,
        {
            "properties": _SNAPSHOTS,
            "procedure": Procedure((ProcedureStep(Action.WAIT, duration_us=1),), metadata_version=25),
        },
    ),
    "zk": Scenario(
        "zk",
        6000 * _MS,
        {
            **_ENSEMBLE,
            "properties": {"inter.broker.protocol.version": "2.6"},
            "consumer_config": {"offsets.storage": "zookeeper"},
        },
        (fault("shutdown", 3, 1800 * _MS, 500 * _MS),),
        tuple(
            {"at_us": at_ms * _MS, "f": f, "group": "billing", "topics": ["orders"], "instance": None}
            for at_ms, f in ((2500, "poll"), (4000, "poll"), (4300, "commit-offsets"))
        ),
    ),
    "migration": Scenario(
        "migration",
        14_000 * _MS,
        {**_ENSEMBLE, "properties": _SNAPSHOTS},
        # New producers make the quorum allocate ids during dual writes.
        requests=tuple(
            {**_REQUESTS[2], "client": client, "at_us": (4000 + 700 * client) * _MS} for client in range(1, 6)
        ),
    ),
}
