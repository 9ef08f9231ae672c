"""The runtime keeps the machine and its garbage collector out of a run, and says where a thread hangs."""

import os
import resource
import sys
from collections.abc import Iterator
from pathlib import Path

import pytest

from fencepost.harness.engines.kafka.jvm.build import built_runtime
from fencepost.harness.engines.kafka.jvm.threads import Activity
from fencepost.harness.engines.kafka.jvm.virtual_jvm import Said, StaticParts, VirtualJvm

pytestmark = pytest.mark.needs("java")
on_linux = pytest.mark.skipif(sys.platform != "linux", reason="only Linux changes the limits of another process")
SECOND_US = 1_000_000


def new_jvm(*options: str, most_heap_mb: int = 1_024) -> VirtualJvm:
    runtime = built_runtime()
    classes = runtime.compile_program("test-troubles", [Path(__file__).with_name("Troubles.java")], "", "they fail")
    return VirtualJvm(runtime, str(classes), StaticParts(), options, most_heap_mb=most_heap_mb)


@pytest.fixture(scope="module")
def shared_jvm() -> Iterator[VirtualJvm]:
    with new_jvm() as jvm:
        yield jvm


@pytest.fixture
def jvm(shared_jvm: VirtualJvm) -> Iterator[VirtualJvm]:
    yield shared_jvm
    shared_jvm.escape = None
    shared_jvm.end()


def said(jvm: VirtualJvm, program: str, until_s: int = 10) -> list[str]:
    jvm.begin(1)
    (jvm.folder / "1").mkdir()
    jvm.start(1, "Troubles", program)
    return [one.text for one in jvm.run_until(until_s * SECOND_US) if isinstance(one, Said)]


# --- the machine ------------------------------------------------------------------------------------------------------


@on_linux
@pytest.mark.parametrize(
    ("program", "limit", "value", "words"),
    [
        ("opens-channels", resource.RLIMIT_NOFILE, 100, "Too many open files; raise the hard limit of open files"),
        ("opens-streams", resource.RLIMIT_NOFILE, 100, "Too many open files; raise the hard limit of open files"),
        ("lists", resource.RLIMIT_NOFILE, 0, "Too many open files; raise the hard limit of open files"),
        ("writes-much", resource.RLIMIT_FSIZE, 1 << 20, "File too large; raise the limit of a file's size"),
        ("streams-much", resource.RLIMIT_FSIZE, 1 << 20, "File too large; raise the limit of a file's size"),
    ],
)
def test_a_limit_ends_the_run_although_the_program_goes_on(
    jvm: VirtualJvm, program: str, limit: int, value: int, words: str
) -> None:
    assert (said(jvm, program), jvm.escape) == (["done"], None)
    jvm.end()
    soft, hard = resource.prlimit(jvm.pid, limit)
    resource.prlimit(jvm.pid, limit, (value, hard))
    try:
        said(jvm, program)
    finally:
        resource.prlimit(jvm.pid, limit, (soft, hard))
    assert f"this machine could not carry out the run: {words}" in str(jvm.escape)


@pytest.mark.parametrize(
    ("program", "exception"),
    [
        ("opens-what-is-missing", "FileNotFoundException"),
        ("makes-a-folder-in-a-file", "FileSystemException"),
        ("throws-its-own", "IOException"),
    ],
)
def test_a_programs_own_errors_do_not_end_it(jvm: VirtualJvm, program: str, exception: str) -> None:
    assert (said(jvm, program), jvm.escape) == ([exception], None)


def test_a_missing_permission_ends_the_run(jvm: VirtualJvm) -> None:
    jvm.begin(1)
    (jvm.folder / "1").mkdir(mode=0o500)
    if os.access(jvm.folder / "1", os.W_OK):
        pytest.skip("root may write everywhere")
    jvm.start(1, "Troubles", "writes-much")
    jvm.run_until(SECOND_US)
    assert "Permission denied; check the permissions of" in str(jvm.escape)


def test_an_error_of_the_drivers_own_files_ends_the_run(jvm: VirtualJvm) -> None:
    jvm.begin(1)
    with jvm.changing_files():
        raise OSError(28, os.strerror(28))
    assert "No space left on device; free some space in" in str(jvm.escape)


def test_a_full_heap_is_named() -> None:
    with new_jvm(most_heap_mb=400) as jvm:
        said(jvm, "fills-the-heap")
        assert "out of memory, with a heap of 400 MB; use fewer servers" in str(jvm.escape)


def test_a_power_loss_shortens_a_read_only_file(jvm: VirtualJvm) -> None:
    said(jvm, "writes-read-only")
    jvm.lose_unsynced(1)
    jvm.run_until(jvm.now_us)
    status = (jvm.folder / "1" / "a").stat()
    assert (jvm.escape, status.st_size, status.st_mode & 0o222) == (None, 0, 0)


@on_linux
def test_the_death_of_a_process_closes_all_its_files(jvm: VirtualJvm) -> None:
    assert said(jvm, "leaves-files-open") == ["done"]
    opened = [os.path.realpath(link) for link in Path(f"/proc/{jvm.pid}/fd").iterdir()]
    assert not [path for path in opened if path.startswith(str(jvm.folder))]


def test_the_users_folders_limits_and_variables_do_not_reach_a_program(
    monkeypatch: pytest.MonkeyPatch, tmp_path: Path
) -> None:
    (folder := tmp_path / "Jürgen, b").mkdir()
    monkeypatch.setattr("tempfile.tempdir", str(folder))
    monkeypatch.setenv("LC_ALL", "C")
    monkeypatch.setenv("_JAVA_OPTIONS", "-XX:TieredStopAtLevel=4")
    limits = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (256, limits[1]))
    try:
        jvm = new_jvm()
    finally:
        resource.setrlimit(resource.RLIMIT_NOFILE, limits)
    with jvm:
        assert said(jvm, "tells-paths") == ["/hosts/1/a/b/d", "done"]
        assert (jvm.folder / "1/a/b/d").is_file()
        assert said(jvm, "opens-channels") == ["done"]
        assert said(jvm, "tells-compiler") == ["1", "done"]  # runs repeat only with C1
    assert list(tmp_path.rglob("*")) == [folder]


# --- the collector and the loader -------------------------------------------------------------------------------------


def test_a_program_cannot_notice_a_garbage_collection(jvm: VirtualJvm) -> None:
    assert (said(jvm, "forgets"), jvm.escape) == (["true true 1", "done"], None)


def test_a_thread_that_was_killed_at_a_monitor_keeps_no_memory(jvm: VirtualJvm) -> None:
    said(jvm, "keeps-much")
    before_mb = jvm.heap_mb
    jvm.end()
    assert jvm.heap_mb < 100 < 450 <= before_mb


def test_a_class_with_a_loop_in_its_initialiser_gets_the_virtual_clock(jvm: VirtualJvm) -> None:
    assert said(jvm, "loops-when-loaded") == ["6 at 1000", "done"]


# --- hangs ------------------------------------------------------------------------------------------------------------


def test_the_threads_say_what_they_wait_for_and_since_when(jvm: VirtualJvm) -> None:
    said(jvm, "deadlocks")
    assert {one.name: (one.activity, one.since_us // SECOND_US) for one in jvm.threads()} == {
        "main": (Activity.AWAITS_RESULT, 1),
        "at-lock": (Activity.AWAITS_LOCK, 0),
        "at-monitor": (Activity.AWAITS_LOCK, 0),
        "idle": (Activity.WAITS, 0),
    }
    assert jvm.threads()[0].place.startswith("Troubles.deadlock:")


@pytest.mark.parametrize("program", ["takes-a-lock", "yields", "reads-one-place"])
def test_time_passes_beside_a_loop_without_progress(jvm: VirtualJvm, program: str) -> None:
    assert (said(jvm, program, until_s=600), jvm.escape) == ([], None)
    (thread,) = jvm.threads()
    assert (thread.activity, thread.since_us < SECOND_US) == (Activity.REPEATS, True)
    assert "Troubles.loop:" in thread.place


def test_another_thread_can_end_such_a_loop(jvm: VirtualJvm) -> None:
    assert said(jvm, "awaits-a-thread") == ["done"]


def test_a_loop_that_reads_the_clock_waits_for_time_to_pass(jvm: VirtualJvm) -> None:
    assert said(jvm, "awaits-the-clock", until_s=1) == []
    assert [thread.activity for thread in jvm.threads()] == [Activity.RUNS]
    assert [one.text for one in jvm.run_until(2 * SECOND_US) if isinstance(one, Said)] == ["done"]


@pytest.mark.parametrize("program", ["counts-in-a-variable", "counts-in-an-object", "counts-in-a-class"])
def test_a_long_loop_with_progress_takes_no_time(jvm: VirtualJvm, program: str) -> None:
    assert said(jvm, program, until_s=1) == ["done"]


@pytest.mark.parametrize(
    ("is_interrupted", "words"),
    [
        (False, "thread main of node 1 has used 1 s of CPU time without blocking"),
        (True, "a signal has stopped the JVM"),
    ],
)
def test_a_loop_that_only_computes_is_stopped_with_its_stack_and_its_log(is_interrupted: bool, words: str) -> None:
    with new_jvm(f"-Dfencepost.longestLoopS={60 if is_interrupted else 1}") as jvm:
        jvm.is_interrupted = lambda: is_interrupted and bool(jvm.log_of(1))
        said(jvm, "computes")
        assert str(jvm.escape).startswith(f"{words}, at Troubles.loop:")
        assert [one.activity for one in jvm.threads()] == [Activity.RUNS_AWAY]
        assert [line for _, line in jvm.log_of(1)] == ["before the loop"]
