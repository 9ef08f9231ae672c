"""What a program sees in virtual time: clocks, randomness, threads, SQLite, signals and faults of its own process."""

import sys
from pathlib import Path

import pytest
from programs.virtual_programs import printed, started


def of_instance(kind: str, at: str, duration: str) -> dict[str, str]:
    return {"kind": kind, "at": at, "duration": duration, "target": "client"}


def test_all_clocks_are_virtual(tmp_path: Path) -> None:
    source = """
import datetime, logging, sqlite3
from time import monotonic
began = monotonic(), time.perf_counter_ns()
time.sleep(30)
asyncio.run(asyncio.sleep(20))
busy_until = time.time() + 1
while time.time() < busy_until:
    pass
print(round(monotonic() - began[0]), round((time.perf_counter_ns() - began[1]) / 1e9), time.time() < time.time())
logging.basicConfig(format="%(asctime).4s")
logging.error("")
database = sqlite3.connect(":memory:").execute("SELECT date('now')").fetchone()[0]
print(datetime.datetime.now(datetime.UTC).date(), database, datetime.date.today().year, time.strftime("%Y"))
"""
    assert sorted(printed(tmp_path, source)) == ["2033", "2033-05-18 2033-05-18 2033 2033", "51 51 True"]


def test_all_randomness_follows_the_seed(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    source = """
import random, secrets, sqlite3, uuid
for value in (random.random(), random.Random().random(), secrets.token_hex(), uuid.uuid4(), uuid.uuid1(), os.getpid()):
    print(value)
print(sqlite3.connect(":memory:").execute("SELECT random()").fetchone())
async def main():
    print([task.get_name() for task in {asyncio.create_task(asyncio.sleep(0)) for _ in range(20)}])
asyncio.run(main())
print(hash("text"))
"""
    monkeypatch.setenv("PYTHONHASHSEED", "1")
    first = printed(tmp_path, source, seed=1)
    monkeypatch.setenv("PYTHONHASHSEED", "random")
    assert printed(tmp_path, source, seed=1) == first
    other = printed(tmp_path, source, seed=2)
    assert [one == two for one, two in zip(first, other, strict=True)] == [False] * 8 + [True]


def test_the_seed_varies_the_order_of_tasks_only_where_asyncio_leaves_it_open(tmp_path: Path) -> None:
    source = """
async def order_after(delays):
    order = []
    async def task(number, delay):
        await asyncio.sleep(delay)
        order.append(number)
    await asyncio.gather(*map(task, range(3), delays))
    return str(order)
async def main():
    for delays in ([0.01] * 3, [0] * 3, [0.0103, 0.0102, 0.0101]):
        print(len({await order_after(delays) for _ in range(60)}))
asyncio.run(main())
"""
    assert printed(tmp_path, source) == ["6", "1", "1"]


def test_no_time_passes_while_a_thread_works_and_threads_can_wait(tmp_path: Path) -> None:
    source = """
import hashlib, queue, threading
async def main():
    loop = asyncio.get_running_loop()
    began = loop.time()
    await asyncio.wait_for(asyncio.to_thread(hashlib.pbkdf2_hmac, "sha256", b"", b"", 100_000), 0.005)
    print(loop.time() - began < 0.001)
    await asyncio.gather(*(asyncio.to_thread(time.sleep, 5) for _ in range(3)))
    await asyncio.to_thread(lambda: asyncio.run_coroutine_threadsafe(asyncio.sleep(2), loop).result())
    print(round(loop.time() - began))
asyncio.run(main())
items = queue.SimpleQueue()
threading.Timer(9, items.put, ["late"]).start()
threading.Thread(target=lambda: print(items.get())).start()
"""
    assert printed(tmp_path, source) == ["True", "7", "late"]


def test_instances_have_their_own_state_and_wait_for_each_others_locks_in_sqlite(tmp_path: Path) -> None:
    pytest.importorskip("aiosqlite")
    source = """
import aiosqlite
sys.starts = getattr(sys, "starts", 0) + 1
async def main():
    async with aiosqlite.connect("shared.db") as database:
        await database.execute("BEGIN IMMEDIATE")
        await database.execute("CREATE TABLE IF NOT EXISTS turns (instance)")
        await database.execute("INSERT INTO turns VALUES (1)")
        await asyncio.sleep(2)
        print(sys.starts, *await database.execute_fetchall("SELECT count(*) FROM turns"))
        await database.commit()
asyncio.run(main())
"""
    assert printed(tmp_path, source, instances=2) == ["1 (1,)", "1 (2,)"]


SERVICE = """
import atexit
atexit.register(print, "atexit")
async def main():
    stop, began = asyncio.Event(), time.monotonic()
    asyncio.get_running_loop().add_signal_handler(signal.SIGTERM, stop.set)
    print("started")
    try:
        await asyncio.sleep(3)
        print("slept", round(time.monotonic() - began))
        await stop.wait()
    finally:
        print("finally")
asyncio.run(main())
"""
_WHOLE_LIFE = ["started", "slept 3", "finally", "atexit"]


@pytest.mark.parametrize(
    ("fault", "lines"),
    [
        (of_instance("kill", "1s", "1s"), ["started", *_WHOLE_LIFE]),
        (of_instance("shutdown", "4s", "1s"), _WHOLE_LIFE * 2),
        (of_instance("pause", "1s", "6s"), ["started", "slept 7", "finally", "atexit"]),
    ],
    ids=["kill", "shutdown", "pause"],
)
def test_faults_of_an_instance(tmp_path: Path, fault: dict[str, str], lines: list[str]) -> None:
    assert printed(tmp_path, SERVICE, fault, for_s=10) == lines


@pytest.mark.parametrize(
    ("source", "failures"),
    [
        ("time.sleep(99)", []),
        ("signal.signal(signal.SIGTERM, signal.SIG_IGN); time.sleep(99)", []),
        ("signal.signal(signal.SIGTERM, lambda *_: sys.exit(3)); time.sleep(99)", ["exited with code 3"]),
        ("os.kill(os.getpid(), signal.SIGKILL)", ["was ended by signal 9"]),
    ],
)
def test_exit_codes(tmp_path: Path, source: str, failures: list[str]) -> None:
    with started(tmp_path, source) as (cluster, supervisor):
        supervisor.wait(1)
    assert cluster.diagnostics.failures == [f"the command failed: instance 0 {how}" for how in failures]


@pytest.mark.soak
@pytest.mark.parametrize("end", ["os._exit(0)", "os.kill(os.getpid(), signal.SIGKILL)"])
def test_a_write_arrives_although_the_process_ends_at_once(tmp_path: Path, end: str) -> None:
    source = f"""
async def main():
    _, writer = await asyncio.open_connection(*SERVERS.split(":"))
    writer.write(bytes.fromhex("0000000a 0012 0000 00000001 0000"))
    {end}
asyncio.run(main())
"""
    with started(tmp_path, source) as (cluster, supervisor):
        supervisor.wait(1)
    assert cluster.application.record().used_apis == {"api_versions"}


def test_a_module_behind_a_shell_that_replaces_itself_and_serves_health_checks(tmp_path: Path) -> None:
    source = """
async def main():
    async with await asyncio.start_server(print, port=8080):
        await asyncio.sleep(20)
    print(socket.gethostbyname(SERVERS.split(":")[0]), int(time.monotonic() // 20))
asyncio.run(main())
if os.environ.pop("FIRST", None):
    os.execv(sys.executable, sys.orig_argv)
"""
    words = ("sh", "-c", f"FIRST=yes {sys.executable} -m app; echo done")
    assert printed(tmp_path, source, words=words) == ["192.0.2.1 1", "192.0.2.1 2", "done"]


@pytest.mark.parametrize("faults", [[], [of_instance("kill", "0.5s", "1m")]], ids=["stopped", "killed"])
def test_an_exception_that_nothing_handles_gets_a_note(tmp_path: Path, faults: list[dict[str, str]]) -> None:
    source = """
async def divide(): 1 / 0
async def main():
    kept = asyncio.create_task(divide())
    await asyncio.sleep(100)
asyncio.run(main())
"""
    with started(tmp_path, source, *faults) as (cluster, supervisor):
        supervisor.wait(1)
    (note,) = cluster.result().data["application"]["notes"]
    assert note.startswith("ZeroDivisionError at app.py:2 ended a task")
    assert not cluster.diagnostics.failures
