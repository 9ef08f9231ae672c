"""The marker describes a run with the same files and names as the command line."""

from pathlib import Path

import pytest

from fencepost.harness.options.given import SimulationOptions
from fencepost.harness.options.planning import Purpose, plan_run
from fencepost.harness.property.cluster.fixture import ClusterUnderTest
from fencepost.harness.property.cluster.marker import specs_of
from fencepost.harness.property.context import FencepostWarning
from fencepost.histories.errors import InputError


@pytest.mark.fencepost(schedule="zombie-controller", bug="ZOMBIE-CTRL")
def test_a_scenario_is_a_whole_run(cluster: ClusterUnderTest) -> None:
    assert cluster.run().rules == ["EpochFencing"]
    with pytest.raises(InputError, match="a whole run"):
        cluster.run("kill broker")
    with pytest.raises(InputError, match="a whole run"):
        cluster.start()


def test_a_procedure_is_that_of_the_command_line() -> None:
    (spec,) = specs_of({"schedule": "rolling-upgrade"}, None, "test")
    typed = plan_run(1, SimulationOptions(schedule=Path("rolling-upgrade")), Purpose.RUN, has_seed=False)
    assert spec.procedure is not None
    assert spec.to_data() == typed.spec.to_data()


def test_a_cluster_file_gives_the_settings(tmp_path: Path) -> None:
    (tmp_path / "server.properties").write_text("min.insync.replicas=2\ndefault.replication.factor=3\n")
    options = {"cluster_file": tmp_path / "server.properties", "profile": "as-configured-shortened", "duration": "9s"}
    with pytest.warns(FencepostWarning, match="has neither"):
        (spec,) = specs_of(options, None, "test")
    assert spec.properties["min.insync.replicas"] == "2"
    assert ClusterUnderTest(spec, options).run("kill leader orders-0 for 500ms").verdict == "valid"


@pytest.mark.parametrize("options", [{"cluster_file": "missing.yaml"}, {"schedule": "zombie"}, {"schedule": [{}]}])
def test_what_cannot_be_read_is_refused(options: dict[str, object]) -> None:
    with pytest.raises(InputError, match=r"^test: "):
        specs_of(options, None, "test")


def test_as_released_false_is_the_repaired_model() -> None:
    options = {"schedule": "changed-minimum", "kafka_version": "4.4"}
    assert specs_of(options, None, "test")[0].flaws
    assert specs_of(options | {"as_released": False}, None, "test")[0].flaws is None


@pytest.mark.parametrize(
    ("options", "words"),
    [
        ({"cluster_file": ""}, "names no file"),
        ({"cluster_file": []}, "names no file"),
        ({"schedule": "zombie-controller", "properties": {"min.insync.replicas": None}}, "cannot be unset"),
    ],
)
def test_an_argument_without_effect_is_refused(options: dict[str, object], words: str) -> None:
    with pytest.raises(InputError, match=words):
        specs_of(options, None, "test")


@pytest.mark.parametrize("options", [{"cluster_file": ()}, {"cluster_file": None}, {"schedule": None}])
def test_no_file_does_not_mean_the_default_cluster(options: dict[str, object]) -> None:
    with pytest.raises(InputError, match="names no file"):
        specs_of(options, None, "test")
