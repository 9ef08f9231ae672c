"""The table of failpoints has exactly the points in the model's code, with the right modes."""

import re
from pathlib import Path

import pytest

from fencepost import model
from fencepost.nemesis.core.failpoints import PARTITION_POINTS, POINTS, QUORUM_POINTS, ZK_QUORUM_POINTS, points_of

_NAME = re.compile(
    r'"((?:raft|controller|broker|coordinator|transaction|zookeeper|consumer|producer|migration|share)'
    r'\.[a-z]+(?:-[a-z]+)*)"'
)
#: The packages that only one mode uses.
_MODE_OF = {
    "raft": "kraft",
    "controller": "kraft",
    "zookeeper": "zk",
    "zk_controller": "zk",
    "zk_client": "zk",
    "migration": "migration",
}
#: Kafka properties and a flaw's report, whose names look like failpoints.
_NO_POINTS = ("broker.id", "broker.rack", "transaction.version", "zookeeper.connect", "share.version", "migration.md")
SEEDS = range(60)


def passed() -> dict[str, set[str]]:
    """Every point that the model's code names, with the modes in which that code runs."""
    (top,) = map(Path, model.__path__)
    found: dict[str, set[str]] = {}
    for path in sorted(top.rglob("*.py")):
        mode = "kraft" if path.parent.name == "share" else _MODE_OF.get(path.relative_to(top).parts[0])
        for name in _NAME.findall(path.read_text(encoding="utf-8")):
            if name in _NO_POINTS:
                continue
            if name.startswith("migration."):  # ZooKeeper reaches one of them, at the claim of a KRaft controller
                found[name] = {"migration"}
            else:
                found.setdefault(name, set()).update((mode,) if mode else ("kraft", "zk"))
    return found


def test_the_table_has_every_point_of_the_model_in_its_modes_and_no_other() -> None:
    assert {name: set(point.modes) for name, point in POINTS.items()} == passed()


def test_every_call_names_its_point_in_a_form_that_this_test_finds() -> None:
    (top,) = map(Path, model.__path__)
    calls = [
        call
        for path in sorted(top.rglob("*.py"))
        for call in re.findall(r"\.at_point\((.*)\)\n", path.read_text(encoding="utf-8"))
    ]
    others = [call for call in calls if not _NAME.search(call)]
    assert sorted(others) == ["COMMIT_ANSWERED", "STATE_POINTS[state]", "point", "self.read_point"]
    assert len(calls) > len(others)


@pytest.mark.parametrize(("mode", "other"), [("kraft", "zookeeper.proposed"), ("zk", "raft.appended")])
def test_generated_points_are_allowed_and_those_of_another_mode_are_not(mode: str, other: str) -> None:
    names = points_of(mode)
    assert {*PARTITION_POINTS, *(ZK_QUORUM_POINTS if mode == "zk" else QUORUM_POINTS)} <= set(names)
    assert other in POINTS
    assert other not in names
