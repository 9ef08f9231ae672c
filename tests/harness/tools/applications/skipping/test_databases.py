"""The databases that a run starts are on its clock, and begin from a prepared copy."""

import json
import sys
from pathlib import Path

import pytest
from suite.command_line import in_process
from suite.prerequisites import require

from fencepost.harness.tools.applications.dependencies.prepared import fill, preparing_once
from fencepost.harness.tools.applications.skipping.support import library, why_unsupported

#: Asks for the database's time through two minutes. One answer takes the server 0.3 s.
PROGRAM = """
import os, sys, time
from confluent_kafka import Producer

url, port = os.environ["FENCEPOST_DEPENDENCY_DB"], int(os.environ["FENCEPOST_DEPENDENCY_DB_PORT"])
if url.startswith("postgresql"):
    import psycopg
    cursor = psycopg.connect(url, autocommit=True).cursor()
    now = lambda wait: cursor.execute(f"SELECT extract(epoch FROM now()), pg_sleep({wait})").fetchone()[0]
elif url.startswith("mysql"):
    import pymysql
    cursor = pymysql.connect(host="127.0.0.1", port=port, user="root").cursor()
    now = lambda wait: cursor.execute(f"SELECT UNIX_TIMESTAMP(), SLEEP({wait})") and cursor.fetchone()[0]
else:
    import redis
    client = redis.from_url(url)
    now = lambda wait: (wait and client.blpop("nothing", wait)) or client.time()[0]
for wait in [0] * 150 + [0.3]:
    assert abs(float(now(wait)) - time.time()) < 20
    time.sleep(0.8)
producer = Producer({"bootstrap.servers": os.environ["KAFKA_BOOTSTRAP_SERVERS"]})
producer.produce("out", "done")
producer.flush()
"""


@pytest.mark.parametrize(
    "server",
    [
        "postgresql",
        pytest.param("mysql", marks=pytest.mark.soak),
        pytest.param("redis", marks=pytest.mark.soak),
    ],
)
def test_the_clock_jumps_between_calls_and_the_database_has_its_time(
    server: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capfd: pytest.CaptureFixture[str]
) -> None:
    require(server)
    if why := why_unsupported(library()):
        pytest.skip(why)
    monkeypatch.chdir(tmp_path)
    Path("fencepost.toml").write_text(f'topic = "out"\nbrokers = 1\ncontrollers = 1\ndependency.db = "{server}"')
    options = ("--json", "--skip-waits", "--config", ".")
    _, out, err = in_process(monkeypatch, capfd)("exec", *options, "--", sys.executable, "-c", PROGRAM)
    about = json.loads(out)["application"]
    assert (about["failures"], about["acknowledged"]) == ([], 1), err
    durations = about["skip_waits"]
    assert durations["real_rate_us"] < durations["clock_us"] / 2
    assert durations["may_mislead"]


def test_a_copy_has_nothing_of_an_earlier_run_or_of_other_settings(tmp_path: Path) -> None:
    def start(name: str, user: str) -> str:
        (data := tmp_path / name).mkdir()
        fill(data, lambda: (data / "table").write_text(name), [user])
        found = (data / "table").read_text()
        (data / "table").write_text("used")
        return found

    with preparing_once():
        assert [start("first", "ada"), start("second", "ada"), start("third", "bob")] == ["first", "first", "third"]
    assert start("fourth", "ada") == "fourth"
