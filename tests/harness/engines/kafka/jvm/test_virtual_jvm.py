"""The runtime for virtual time: the effect of each fault on small Java programs, and what ends a run."""

import os
import signal
import subprocess
import sys
import time
from collections.abc import Iterator
from pathlib import Path

import pytest

from fencepost.harness.engines.kafka.jvm.build import built_runtime
from fencepost.harness.engines.kafka.jvm.virtual_jvm import (
    Message,
    StaticParts,
    Syncing,
    VirtualJvm,
    name_of,
)

pytestmark = pytest.mark.needs("java")
SERVER, CLIENT = 1, 2
SECOND_US = 1_000_000


def new_jvm(*options: str) -> VirtualJvm:
    runtime = built_runtime()
    classes = runtime.compile_program("test-programs", [Path(__file__).with_name("Programs.java")], "", "they fail")
    return VirtualJvm(runtime, str(classes), StaticParts(["pool-of-all"], ["Programs.skipped"], ["Programs"]), options)


@pytest.fixture(scope="module")
def shared_jvm() -> Iterator[VirtualJvm]:
    with new_jvm() as jvm:
        yield jvm


@pytest.fixture
def jvm(shared_jvm: VirtualJvm) -> Iterator[VirtualJvm]:
    shared_jvm.begin(1)
    yield shared_jvm
    escape = shared_jvm.escape
    shared_jvm.end()
    assert escape is None


def until(jvm: VirtualJvm, time_s: float, host: int | None = None) -> list[tuple[float, str | int]]:
    """Return the texts and exit codes up to this time, each with its time in tenths of a second, rounded down."""
    messages = jvm.run_until(round(time_s * SECOND_US))
    return [(one.time_us // 100_000 / 10, one[2]) for one in messages if host in (None, one.host)]


def connected(jvm: VirtualJvm, client: str = "pings") -> None:
    """Start a server and its client. The first ping is answered at 0.1 s, and the time is then 0.5 s."""
    jvm.start(SERVER, "Programs", "echo")
    until(jvm, 0.1)
    jvm.start(CLIENT, "Programs", client, name_of(SERVER))
    assert until(jvm, 0.5, CLIENT) == ([(0.1, "pong")] if client == "pings" else [])


# --- time and chance --------------------------------------------------------------------------------------------------


@pytest.mark.parametrize(("jump_s", "clocks"), [(0, "3600 3600 3600"), (-600, "3000 3000 3600")])
def test_an_hour_passes_and_a_jump_moves_only_the_wall_clock(jvm: VirtualJvm, jump_s: int, clocks: str) -> None:
    jvm.start(1, "Programs", "clocks")
    until(jvm, 1)
    jvm.move_clock(1, jump_s * SECOND_US)
    assert until(jvm, 4_000) == [(3_600, clocks), (3_600, 0)]


@pytest.mark.parametrize(("timeout_ms", "waited_ms"), [(10, 10), (200, 201), (30_000, 30_030), (600_000, 600_100)])
def test_a_selector_waits_a_little_longer_than_its_timeout(jvm: VirtualJvm, timeout_ms: int, waited_ms: int) -> None:
    jvm.start(1, "Programs", "waits", str(timeout_ms))
    assert until(jvm, 700)[0][1] == str(waited_ms)


def test_busy_loops_let_time_pass(jvm: VirtualJvm) -> None:
    jvm.start(1, "Programs", "spins")
    assert until(jvm, 5) == [(1.0, "done"), (1.0, 0)]


def outcome(jvm: VirtualJvm, seed: int, program: str) -> list[Message]:
    jvm.begin(seed)
    jvm.start(1, "Programs", program)
    messages = jvm.run_until(60 * SECOND_US)
    jvm.end()
    assert messages[-1][1:] == (1, 0)
    return messages


@pytest.mark.parametrize("program", ["draws", "monitors"])
def test_a_seed_repeats_as_the_first_run_of_a_jvm_and_as_a_later_one(shared_jvm: VirtualJvm, program: str) -> None:
    with new_jvm() as fresh:
        first, other, again = (outcome(fresh, seed, program) for seed in (5, 6, 5))
    assert first == again == outcome(shared_jvm, 5, program) != other


def test_every_source_of_random_numbers_follows_the_seed(shared_jvm: VirtualJvm) -> None:
    (numbers, fixed, _), (other_numbers, other_fixed, _) = (outcome(shared_jvm, seed, "draws") for seed in (5, 6))
    assert not set(str(numbers[2]).split()).intersection(str(other_numbers[2]).split())
    assert fixed[2] == other_fixed[2]


def test_pools_monitors_and_interrupts_work(shared_jvm: VirtualJvm) -> None:
    interrupted, order, _ = outcome(shared_jvm, 1, "monitors")
    assert (interrupted[2], "".join(sorted(str(order[2])))) == ("interrupted", "abcdefghijklmnopqrst")


# --- processes --------------------------------------------------------------------------------------------------------


def test_a_kill_runs_neither_hooks_nor_finally_blocks(jvm: VirtualJvm) -> None:
    jvm.start(1, "Programs", "ticks")
    assert until(jvm, 1.5) == [(1, "tick")]
    jvm.kill(1)
    assert until(jvm, 10) == []


def test_sigterm_runs_the_hooks(jvm: VirtualJvm) -> None:
    jvm.start(1, "Programs", "ticks")
    until(jvm, 1.5)
    jvm.terminate(1)
    assert until(jvm, 10) == [(1.5, "hook"), (1.5, 143)]


def test_a_pause_stops_only_its_process(jvm: VirtualJvm) -> None:
    for host in (1, 2):
        jvm.start(host, "Programs", "ticks")
    until(jvm, 0.5)
    jvm.pause(1)
    assert [message.host for message in jvm.run_until(3_500_000)] == [2, 2, 2]
    jvm.resume(1)
    assert until(jvm, 5, 1) == [(3.5, "tick"), (4.5, "tick")]


@pytest.mark.parametrize(("is_daemon", "exit_s"), [("true", 0), ("false", 5)])
def test_a_process_ends_with_its_last_thread_that_is_no_daemon(jvm: VirtualJvm, is_daemon: str, exit_s: int) -> None:
    jvm.start(1, "Programs", "leaves-a-thread", is_daemon)
    assert until(jvm, 10) == [(exit_s, 0)]


def test_an_uncaught_exception_is_logged_on_its_host(jvm: VirtualJvm) -> None:
    until(jvm, 2)
    jvm.start(1, "Programs", "throws")
    assert until(jvm, 3) == [(2, 1)]
    time_us, line = jvm.log_of(1)[0]
    assert (time_us // SECOND_US, line.endswith("on purpose"), jvm.log_of(2)) == (2, True, [])


# --- the network ------------------------------------------------------------------------------------------------------


def test_a_port_without_a_server_refuses(jvm: VirtualJvm) -> None:
    jvm.start(CLIENT, "Programs", "pings", name_of(SERVER))
    assert until(jvm, 1) == [(0, "Connection refused"), (0, 0)]


@pytest.mark.parametrize(("link", "during"), [((CLIENT, SERVER), []), ((SERVER, CLIENT), [(1.1, "got")])])
def test_a_cut_stops_one_direction_until_it_ends(jvm: VirtualJvm, link: tuple[int, int], during: list[object]) -> None:
    connected(jvm)
    jvm.cut(*link, True)
    assert until(jvm, 10) == during
    jvm.cut(*link, False)
    assert until(jvm, 15, CLIENT) == [(14.4, "pong")]


@pytest.mark.parametrize(("cut_s", "later_s"), [(8, 5.3), (15, 11.6), (30, 23.2), (45, 8.2), (110, None)])
def test_a_closed_socket_retransmits_until_the_kernel_gives_up(jvm: VirtualJvm, cut_s: int, later_s: float) -> None:
    """Measured between two network namespaces: 5.3, 11.6, 25.0 and 8.0 s after the cut. See tcp_orphan_retries."""
    connected(jvm, "sends-once")
    jvm.cut(CLIENT, SERVER, True)
    jvm.tell(CLIENT, "send")
    assert until(jvm, 0.5 + cut_s) == [(1.0, "SocketTimeoutException"), (1.0, 0)]
    jvm.cut(CLIENT, SERVER, False)
    arrivals_s = [time_s - 0.5 - cut_s for time_s, text in until(jvm, 1_000) if text == "got"]
    assert arrivals_s == pytest.approx([later_s] if later_s else [], abs=0.11)


def test_an_open_connection_times_out_after_a_quarter_of_an_hour(jvm: VirtualJvm) -> None:
    """See tcp_retries2 in tcp(7)."""
    connected(jvm)
    jvm.cut(CLIENT, SERVER, True)
    (time_s, text), _ = until(jvm, 2_000)
    assert (text, 13 * 60 < time_s < 17 * 60) == ("Connection timed out", True)


@pytest.mark.parametrize(("cut_s", "connected_s"), [(3.5, 4), (5.5, 7), (7.5, 11)])
def test_a_handshake_is_repeated_each_second_before_it_backs_off(
    jvm: VirtualJvm, cut_s: float, connected_s: int
) -> None:
    """See RFC 6298, 2.1 and 5.5, and Linux's tcp_syn_linear_timeouts."""
    jvm.start(SERVER, "Programs", "echo")
    jvm.cut(CLIENT, SERVER, True)
    jvm.start(CLIENT, "Programs", "pings", name_of(SERVER))
    assert until(jvm, cut_s) == []
    jvm.cut(CLIENT, SERVER, False)
    assert until(jvm, connected_s + 0.5, CLIENT) == [(connected_s, "pong")]


def test_a_hold_delivers_what_its_sender_has_given_up(jvm: VirtualJvm) -> None:
    connected(jvm, "sends-once")
    jvm.hold(CLIENT, SERVER, True)
    jvm.tell(CLIENT, "send")
    assert until(jvm, 200) == [(1.0, "SocketTimeoutException"), (1.0, 0)]
    jvm.hold(CLIENT, SERVER, False)
    assert until(jvm, 201) == [(200, "got"), (200, "closed")]


def test_a_host_without_power_is_silent_until_it_is_back_and_then_resets(jvm: VirtualJvm) -> None:
    """See "half-open connections" in RFC 9293, 3.5.1."""
    connected(jvm)
    jvm.power_off(SERVER)
    assert until(jvm, 5) == []
    jvm.start(SERVER, "Programs", "echo")
    assert until(jvm, 10) == [(7.7, "Connection reset"), (7.7, 0)]


def test_a_host_without_power_retransmits_nothing(jvm: VirtualJvm) -> None:
    connected(jvm, "sends-once")
    jvm.cut(CLIENT, SERVER, True)
    jvm.tell(CLIENT, "send")
    until(jvm, 2)
    jvm.power_off(CLIENT)
    jvm.cut(CLIENT, SERVER, False)
    assert until(jvm, 200) == []


def test_a_write_blocks_when_both_buffers_are_full(jvm: VirtualJvm) -> None:
    """See send(2). The sender's buffer has 10,000 bytes here, and the receiver's the 102,400 that Kafka asks for."""
    connected(jvm, "floods")
    jvm.pause(SERVER)
    jvm.tell(CLIENT, "send")
    (_, full), (_, split) = until(jvm, 20)
    assert (full, 0 < int(split) < 100) == ("112400", True)
    jvm.resume(SERVER)
    assert until(jvm, 20.1, CLIENT) == [(20, "unblocked"), (20, 0)]


def test_a_blocked_write_is_reset_when_its_peer_is_back_from_a_power_loss(jvm: VirtualJvm) -> None:
    """See zero-window probing in RFC 9293, 3.8.6.1."""
    connected(jvm, "floods")
    jvm.pause(SERVER)
    jvm.tell(CLIENT, "send")
    until(jvm, 20)
    jvm.power_off(SERVER)
    assert until(jvm, 25) == []
    jvm.start(SERVER, "Programs", "echo")
    assert until(jvm, 60, CLIENT) == [(26.6, 1)]
    assert jvm.log_of(CLIENT)[0][1].endswith("Broken pipe")


def test_a_name_keeps_its_old_address_for_thirty_seconds_in_each_process(jvm: VirtualJvm) -> None:
    """See networkaddress.cache.ttl in the JDK's java.security."""
    jvm.start(SERVER, "Programs", "echo")
    jvm.start(CLIENT, "Programs", "reconnects", name_of(SERVER))
    assert until(jvm, 2) == [(0, "10.0.0.1 answers"), (0, "closed")]
    jvm.change_address(SERVER)
    jvm.kill(SERVER)
    jvm.start(SERVER, "Programs", "echo")
    jvm.start(3, "Programs", "pings", name_of(SERVER))
    assert until(jvm, 2.5, 3) == [(2, "pong")]
    assert until(jvm, 39, CLIENT) == [(16, "10.0.0.1 is silent"), (31, "10.1.0.1 answers")]


def test_a_hold_spares_later_connections(jvm: VirtualJvm) -> None:
    jvm.hold(CLIENT, SERVER, True)
    connected(jvm)


def test_a_slow_link_delays(jvm: VirtualJvm) -> None:
    connected(jvm)
    jvm.set_latency(SERVER, CLIENT, 700_000)
    assert until(jvm, 2) == [(1.1, "got"), (1.8, "pong")]


def test_lost_segments_arrive_later(jvm: VirtualJvm) -> None:
    connected(jvm)
    jvm.set_loss(CLIENT, SERVER, 500)
    assert 0 < len(until(jvm, 100, CLIENT)) < 90


def test_a_reset_reaches_both_ends(jvm: VirtualJvm) -> None:
    connected(jvm)
    jvm.reset(SERVER, CLIENT)
    assert until(jvm, 2) == [(0.5, "Connection reset"), (1.1, "Broken pipe"), (1.1, 0)]


def test_a_kill_closes_the_connections_and_frees_the_port(jvm: VirtualJvm) -> None:
    connected(jvm)
    jvm.kill(SERVER)
    jvm.start(SERVER, "Programs", "echo")
    assert until(jvm, 2) == [(1.1, "closed"), (1.1, 0)]
    jvm.start(CLIENT, "Programs", "pings", name_of(SERVER))
    assert until(jvm, 2.5) == [(2, "got"), (2, "pong")]


def test_a_paused_server_gets_its_data_afterwards(jvm: VirtualJvm) -> None:
    connected(jvm)
    jvm.pause(SERVER)
    assert until(jvm, 5) == []
    jvm.resume(SERVER)
    assert until(jvm, 5.5) == [(5, "got"), (5, "pong")]


def test_the_digest_covers_the_times_of_all_that_is_sent(shared_jvm: VirtualJvm) -> None:
    digests = []
    for latency_us in (0, 1, 0):
        shared_jvm.begin(1)
        shared_jvm.set_latency(CLIENT, SERVER, latency_us)
        connected(shared_jvm)
        digests.append(shared_jvm.digest)
        shared_jvm.end()
    assert digests[0] == digests[2] != digests[1]


# --- disks ------------------------------------------------------------------------------------------------------------


def disk(jvm: VirtualJvm) -> str:
    (jvm.folder / "1").mkdir()
    return jvm.path_of(jvm.folder / "1")


def test_a_slow_disk_delays_each_sync(jvm: VirtualJvm) -> None:
    jvm.slow_disk(1, 2 * SECOND_US)
    jvm.start(1, "Programs", "syncs", disk(jvm))
    assert until(jvm, 10) == [(2, "forced"), (4, "synced"), (4, 0)]


def test_a_stalled_disk_ends_no_sync(jvm: VirtualJvm) -> None:
    jvm.stall_disk(1, 1)
    jvm.start(1, "Programs", "syncs", disk(jvm))
    assert until(jvm, 10) == []
    jvm.stall_disk(1, -1)
    assert until(jvm, 20) == [(10, "forced"), (10, "synced"), (10, 0)]


def test_the_jvm_stops_where_a_sync_begins_and_ends(jvm: VirtualJvm) -> None:
    jvm.stop_at_syncs(True)
    jvm.start(1, "Programs", "syncs", disk(jvm))
    assert jvm.run_until(SECOND_US) == [Syncing(jvm.now_us, 1, False, "a")]
    assert jvm.run_until(SECOND_US)[0] == Syncing(jvm.now_us, 1, True, "a")
    assert 1_000 < jvm.now_us < 10_000


def test_reading_takes_time(jvm: VirtualJvm) -> None:
    jvm.start(1, "Programs", "reads", disk(jvm))
    assert until(jvm, 1) == [(0.5, "read"), (0.5, 0)]


def test_a_thread_that_only_reads_is_slowed_down_after_two_seconds(jvm: VirtualJvm) -> None:
    jvm.start(1, "Programs", "reads-long", disk(jvm))
    (ended_s, text), _ = until(jvm, 20)
    assert (text, 11 < ended_s < 13) == ("read", True)


def test_a_failed_folder_interrupts_a_read(jvm: VirtualJvm) -> None:
    jvm.start(1, "Programs", "reads", disk(jvm))
    until(jvm, 0.25)
    jvm.fail_folder(1, jvm.folder / "1", True)
    assert until(jvm, 1) == [(0.2, "Input/output error"), (0.2, 0)]


def test_the_seed_decides_whether_threads_stall_at_locks(shared_jvm: VirtualJvm) -> None:
    stalled_ms = [int(str(outcome(shared_jvm, seed, "takes-locks")[0][2])) for seed in (*range(9), 8)]
    assert (min(stalled_ms), max(stalled_ms) > 100, stalled_ms[-1]) == (0, True, stalled_ms[-2])


def test_a_kill_releases_the_locks_of_files(jvm: VirtualJvm) -> None:
    file = f"{disk(jvm)}/lock"
    for time_s in (1, 2):
        jvm.start(1, "Programs", "locks", file)
        assert until(jvm, time_s) == [(time_s - 1, "true")]
        jvm.kill(1)


# --- what ends a run --------------------------------------------------------------------------------------------------


@pytest.mark.parametrize(
    ("program", "tried"),
    [
        ("udp", "open a real socket"),
        ("outside", "connect to /192.0.2.1:7, which is outside of the simulation"),
        ("process", "start a real process"),
        ("common-pool", "use the common ForkJoinPool, which all processes would share"),
        ("virtual-thread", "start a virtual thread of its own"),
        ("initialiser", "block in a class initialiser or below native code"),
        ("asynchronous", "open an asynchronous socket"),
        ("harmless", None),
    ],
)
def test_what_would_escape_ends_the_run_and_is_named(program: str, tried: str | None) -> None:
    with new_jvm() as jvm:
        jvm.begin(1)
        jvm.start(1, "Programs", program)
        jvm.run_until(SECOND_US)
        assert jvm.escape == (tried and f"the run left virtual time: thread main of node 1 tried to {tried}")


def test_the_jvm_and_its_folder_end_with_a_killed_driver(tmp_path: Path) -> None:
    program = """
from test_virtual_jvm import new_jvm
jvm = new_jvm()
jvm.begin(1)
jvm.run_until(1)
print(jvm.pid, flush=True)
jvm.start(1, "Programs", "never-blocks")
jvm.run_until(1_000_000)
"""
    variables = os.environ | {"TMPDIR": str(tmp_path)}
    with subprocess.Popen(
        [sys.executable, "-c", program], cwd=Path(__file__).parent, env=variables, stdout=subprocess.PIPE
    ) as driver:
        assert driver.stdout is not None
        pid = int(driver.stdout.readline())
        assert list(tmp_path.iterdir())
        driver.send_signal(signal.SIGKILL)
    deadline_s = time.monotonic() + 60
    while is_running(pid) and time.monotonic() < deadline_s:
        time.sleep(0.1)
    assert (is_running(pid), list(tmp_path.iterdir())) == (False, [])


def is_running(pid: int) -> bool:
    state = subprocess.run(["ps", "-o", "stat=", "-p", str(pid)], capture_output=True, text=True).stdout
    return state.strip()[:1] not in ("", "Z")
