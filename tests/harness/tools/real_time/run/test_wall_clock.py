"""The clock of runs with real servers, and the recorder that many threads write to."""

import threading
import time
from unittest.mock import Mock

from fencepost.harness.engines.servers.recorder import RunRecorder
from fencepost.harness.tools.real_time.run.wall_clock import WallClock


def test_callbacks_for_the_same_moment_keep_their_order() -> None:
    clock, order, done = WallClock(), [], threading.Event()

    def schedule() -> None:
        for number in range(200):
            clock.schedule(20_000 - clock.now_us, order.append, number)
        clock.schedule(20_000 - clock.now_us, done.set)

    clock.schedule(0, schedule)
    clock.begin()
    assert done.wait(60)
    clock.stop()
    assert order == list(range(200))


def test_a_failing_callback_stops_the_clock_and_is_reported() -> None:
    clock, after = WallClock(), []
    clock.schedule(0, lambda: 1 // 0)
    clock.schedule(0, after.append, 1)
    clock.begin()
    while clock.failure is None:
        time.sleep(0.001)
    clock.stop()
    assert isinstance(clock.failure, ZeroDivisionError)
    assert after == []


def test_events_of_many_threads_are_numbered_in_the_order_of_their_times() -> None:
    clock = WallClock()
    clock.begin()
    recorder = RunRecorder(clock)

    def write(process: int) -> None:
        for _ in range(500):
            recorder.client(0, "invoke", "read", process, "/a", None)

    threads = [threading.Thread(target=write, args=(process,)) for process in range(4)]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    clock.stop()
    assert [event.index for event in recorder.events] == list(range(2_000))
    times = [event.time_us for event in recorder.events]
    assert times == sorted(times)


def test_an_observation_gets_the_time_at_which_it_is_recorded() -> None:
    recorder = RunRecorder(Mock(elapsed_us=7))
    recorder.observe(0, "node-started", 1, None, {}, None, None)
    assert recorder.events[0].time_us == 7
