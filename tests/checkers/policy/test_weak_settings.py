"""A loss that a weak setting permits is a violation that names it, on each release. Its safe twin is VALID."""

import pytest
from mistakes.copy_mistakes.scenarios import fault

from fencepost import RunSpec, Shape, run
from fencepost.model.configuration.releases import TABLE

_SECOND = 1_000_000
#: The followers leave, and the leader then loses what only it has.
_ALONE = [fault("shutdown", node, (node - 1) * _SECOND, 4 * _SECOND) for node in (2, 3)]
_POWER_LOSS = [*_ALONE, fault("power-loss", 1, 3 * _SECOND, _SECOND)]
#: The replica that has left first returns first.
_OUTAGE = [
    fault("shutdown", 2, _SECOND, 3 * _SECOND),
    *(fault("kill", node, 3 * _SECOND, 3 * _SECOND) for node in (1, 3)),
]
CASES = [
    ("min.insync.replicas", "1", "2", _POWER_LOSS),
    ("unclean.leader.election.enable", "true", "false", _OUTAGE),
    ("default.replication.factor", "1", "3", _POWER_LOSS),
    ("offsets.topic.replication.factor", "1", "3", _POWER_LOSS),
]


def outcome(mode: str, release: str, name: str, value: str, faults: list[dict]) -> tuple[str, str]:
    of_offsets, replicas = name.startswith("offsets"), [[1] if name.endswith("factor") and value == "1" else [1, 2, 3]]
    commit = {"f": "commit-offsets", "group": "billing", "offsets": [["orders", 0, 0]]}
    produce = {"f": "produce", "topic": "orders", "partition": 0, "count": 1, "acks": -1, "idempotent": False}
    write = commit if of_offsets else produce
    workload = [
        {
            "at_us": 500_000,
            "f": "create-topic",
            "key": "orders",
            "partitions": 1,
            "replication_factor": -1,
            "configs": {},
            "retry": True,
        },
        *({"at_us": at_us, **write} for at_us in (700_000, 2_700_000, 9_000_000)),
    ]
    spec = RunSpec(
        1,
        mode,
        duration_us=7 * _SECOND,
        shape=Shape(1, 3, 1, zookeepers=1),
        properties={name: value},
        assignments={"__consumer_offsets" if of_offsets else "orders": replicas},
        workload=[{"client": 0, **operation} for operation in workload],
        faults=faults,
    )
    result = run(spec.with_release(release))
    return result.verdict, " ".join(one.message for checked in result.results for one in checked.violations)


@pytest.mark.slow
@pytest.mark.parametrize(("mode", "release"), [("zk", "3.9"), *(("kraft", name) for name in TABLE)])
@pytest.mark.parametrize(("name", "weak", "safe", "faults"), CASES, ids=[case[0] for case in CASES])
def test_a_weak_setting_is_named_on_each_release(mode, release, name, weak, safe, faults):
    verdict, messages = outcome(mode, release, name, weak, faults)
    assert verdict == "invalid"
    assert f"The setting {name}={weak} permits this loss" in messages
    assert outcome(mode, release, name, safe, faults) == ("valid", "")
