"""A process of a user's program shares nothing with the others, and cannot leave the simulation."""

from collections.abc import Iterator
from pathlib import Path

import pytest
from programs.java_processes import Processes

from fencepost.harness.engines.kafka.jvm.build import built_runtime
from fencepost.harness.engines.kafka.jvm.virtual_jvm import RUN_DIRECTORY, Exited, Said, StaticParts, VirtualJvm

pytestmark = pytest.mark.needs("java")


@pytest.fixture(scope="module")
def classes() -> Path:
    return built_runtime().compile_program("test-user", [Path(__file__).with_name("UserProgram.java")], "", "it fails")


@pytest.fixture(scope="module")
def jvm() -> Iterator[VirtualJvm]:
    with VirtualJvm(built_runtime(), str(built_runtime().classes), StaticParts()) as jvm:
        yield jvm


@pytest.fixture
def processes(jvm: VirtualJvm, classes: Path, tmp_path: Path) -> Iterator[Processes]:
    jvm.begin(1)
    yield Processes(jvm, str(classes), "UserProgram", tmp_path)
    jvm.escape = None
    jvm.end()


def test_each_process_has_its_own_statics_properties_and_environment(processes: Processes) -> None:
    assert processes.run(1, "describes", properties={"colour": "red"}, environment={"SIZE": "3"}) == "1 red 3 null"
    assert processes.run(1, "describes") == "1 null null null"


def test_what_a_class_initialiser_draws_follows_from_the_seed(processes: Processes) -> None:
    drawn = []
    for seed in (1, 2, 1):
        processes.jvm.end()
        processes.jvm.begin(seed)
        drawn.append(processes.run(1, "draws"))
    assert drawn[0] == drawn[2] != drawn[1]


def test_a_new_file_stays_on_its_host(processes: Processes, tmp_path: Path) -> None:
    assert [processes.run(host, "counts", "count") for host in (1, 1, 2)] == ["x", "xx", "x"]
    assert not (tmp_path / "count").exists()


def test_all_hosts_and_the_driver_share_the_directory_of_the_run(processes: Processes) -> None:
    assert [processes.run(host, "counts", f"{RUN_DIRECTORY}/count") for host in (1, 2)] == ["x", "xx"]
    assert (processes.run_directory / "count").read_text() == "xx"


def test_a_file_of_the_machine_is_read_but_not_changed(processes: Processes, tmp_path: Path) -> None:
    (tmp_path / "settings").write_text("mine")
    assert processes.run(1, "reads") == "mine"
    processes.run(1, "counts", "settings")
    assert "settings, which exists outside of the run" in str(processes.jvm.escape)
    assert (tmp_path / "settings").read_text() == "mine"


def test_a_folder_of_the_machine_lists_the_files_that_the_host_has_created(
    processes: Processes, tmp_path: Path
) -> None:
    (tmp_path / "spool").mkdir()
    (tmp_path / "spool/old").touch()
    assert processes.run(1, "lists") == "[new, old] [spool/new, spool/old]"


def test_process_ids_and_temporary_folders_do_not_depend_on_the_jvm(processes: Processes) -> None:
    names = [processes.run(host, "names-itself") for host in (1, 1, 2)]
    assert names == [f"{pid} /fencepost-tmp /fencepost-tmp" for pid in (1001, 1002, 2001)]


@pytest.mark.parametrize(
    ("action", "printed"),
    [
        ("looks-for-native-code", "missing"),
        ("finds-its-caller", "main"),
        ("finds-its-code", "true"),
        ("finds-resources", "true"),
        ("inherits", "inherited"),
        ("handles-urls", "war:a"),
        ("handles-logs", "handled"),
        ("lists-collectors", "[]"),
        ("connects-to-itself", "7"),
    ],
)
def test_what_libraries_ask_of_the_jdk_works_after_a_restart_too(
    processes: Processes, action: str, printed: str
) -> None:
    assert ([processes.run(1, action) for _ in range(2)], processes.jvm.escape) == ([printed, printed], None)


def test_a_kill_frees_the_locks_of_files(processes: Processes) -> None:
    assert processes.run(1, "locks") == "true"
    processes.jvm.kill(1)
    assert processes.run(1, "locks") == "true"


def test_a_connection_to_another_host_goes_to_the_driver(processes: Processes) -> None:
    processes.start(1, "connects")
    (report,) = processes.jvm.run_until(1_000_000)
    assert isinstance(report, Said)
    assert report.text == "connect 1 5432 UserProgram database.invalid"
    processes.jvm.bridge("close", 1)
    assert [end.code for end in processes.jvm.run_until(2_000_000) if isinstance(end, Exited)] == [1]


@pytest.mark.parametrize(
    ("action", "words"),
    [
        ("forks", "start a real process"),
        ("loads-native-code", "load the native code of UserProgram"),
        ("loads-classes", "load UserProgram$Clock, which reads the clock, with a java.net.URLClassLoader of its own"),
    ],
)
def test_what_would_escape_is_named(processes: Processes, action: str, words: str) -> None:
    processes.run(1, action)
    assert str(processes.jvm.escape).endswith(f"tried to {words}")
