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


def test_the_order_of_parallel_tasks_follows_from_the_seed(processes: Processes) -> None:
    orders = []
    for seed in (1, 2, 1):
        processes.jvm.end()
        processes.jvm.begin(seed)
        orders.append(processes.run(1, "works-in-parallel").split())
    assert orders[0] == orders[2] != orders[1]
    assert len(orders[0]) == 64
    assert any("commonPool-worker-2" in task for task in orders[0][:32])
    assert all("@ForkJoinPool-1-worker-" in task for task in orders[0][32:])


def test_the_runtime_bean_describes_the_process(processes: Processes) -> None:
    described = [processes.run(1, "describes-its-jvm") for _ in range(2)]
    assert described == [f"{pid}@node-1 {pid} 5 5 []" for pid in (1001, 1002)]


def test_a_copy_stays_on_its_host_and_replaces_no_file_of_the_machine(processes: Processes, tmp_path: Path) -> None:
    (tmp_path / "settings").write_text("mine")
    (tmp_path / "other").write_text("kept")
    assert (processes.run(1, "copies", "copy"), processes.jvm.escape) == ("mine", None)
    processes.run(1, "copies", "other")
    assert "other, which exists outside of the run" in str(processes.jvm.escape)
    assert ((tmp_path / "copy").exists(), (tmp_path / "other").read_text()) == (False, "kept")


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
        ("locks-twice", "held"),
        ("nests-futures", "40"),
        ("blocks-workers", "true"),
        ("times-out", "late TimeoutException 5"),
        ("names-threads", "Thread-0 pool-1-thread-1 Timer-0 1000000001 1000000002"),
    ],
)
def test_what_libraries_ask_of_the_jdk_works_after_a_restart_too(
    processes: Processes, action: str, printed: str
) -> None:
    assert ([processes.run(1, action) for _ in range(2)], processes.jvm.escape) == ([printed, printed], None)


def test_a_kill_frees_the_locks_of_files(processes: Processes) -> None:
    assert processes.run(1, "locks", "lock") == "true"
    processes.jvm.kill(1)
    assert processes.run(1, "locks", "lock") == "true"


def test_a_lock_that_two_processes_want_ends_the_run(processes: Processes) -> None:
    assert [processes.run(host, "locks", "lock") for host in (1, 2)] == ["true", "true"]
    assert (processes.run(3, "locks", f"{RUN_DIRECTORY}/lock"), processes.jvm.escape) == ("true", None)
    processes.run(4, "locks", f"{RUN_DIRECTORY}/lock")
    assert str(processes.jvm.escape).endswith("tried to lock a file that another process has locked")


@pytest.mark.parametrize(("signal", "is_created_again"), [("terminate", "true"), ("kill", "false")])
def test_delete_on_exit_works_unless_the_process_is_killed(
    processes: Processes, signal: str, is_created_again: str
) -> None:
    assert processes.run(1, "marks-its-life") == "true"
    getattr(processes.jvm, signal)(1)
    processes.jvm.run_until(2_000_000)
    assert processes.run(1, "marks-its-life") == is_created_again


def test_a_kill_frees_the_memory_of_static_fields(processes: Processes) -> None:
    """Together, the processes need more than the heap's limit."""
    for host in range(1, 6):
        assert processes.run(host, "hoards") == "hoarded"
        processes.jvm.kill(host)


def test_the_end_of_a_run_frees_the_memory_of_its_processes(processes: Processes) -> None:
    assert processes.run(1, "hoards") == "hoarded"
    processes.jvm.end()
    assert processes.jvm.heap_mb < 100
    processes.jvm.begin(1)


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
