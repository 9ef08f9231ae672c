"""`exec --init` takes its input from the project's producer, and finds the ids by trying."""

import json
import shlex
import socket
import sys
import tomllib
from pathlib import Path

import pytest
from suite.command_line import in_process

from fencepost.harness.tools.applications.cluster.fed_input import ID_STEP, fed_record
from fencepost.harness.tools.applications.discovery.databases import database_table
from fencepost.harness.tools.applications.discovery.recorded_file import recording_of
from fencepost.harness.tools.applications.discovery.sample import read_input, with_unique
from fencepost.harness.tools.applications.processes.socket_trap import can_trap
from fencepost.harness.tools.applications.virtual.launch import close_fork_servers
from fencepost.harness.wire.codec.batches import ClientRecord
from fencepost.histories.errors import InputError

pytest.importorskip("aiokafka")
FILE = Path("fencepost.toml")
APP = ("--", sys.executable, "app.py")
PRODUCER = ("--producer", shlex.join([sys.executable, "producer.py"]))
CONSUMER_CODE = """
import asyncio, json, os, socket, sys
from aiokafka import AIOKafkaConsumer, AIOKafkaProducer

async def main():
    servers = {"bootstrap_servers": os.environ["KAFKA_BOOTSTRAP_SERVERS"]}
    async with AIOKafkaProducer(**servers) as producer, AIOKafkaConsumer("in", **servers, group_id="g") as consumer:
        async for record in consumer:
            event = json.loads(record.value)
            %s

asyncio.run(main())
"""
PRODUCER_CODE = """
import asyncio, contextlib, json, os
from aiokafka import AIOKafkaProducer

async def main(name):
    servers = os.environ["KAFKA_BOOTSTRAP_SERVERS"]
    async with AIOKafkaProducer(bootstrap_servers=servers, transactional_id=name) as producer:
        async with producer.transaction() if name else contextlib.nullcontext():
            for number in range(1200):
                await producer.send("in", json.dumps({"order": {"id": f"o-{number %% 5}"}}).encode())

asyncio.run(main(%r))
"""
SENDS_ORDER = 'await producer.send("out", event["order"]["id"].encode())'


@pytest.fixture
def init(monkeypatch, capfd, tmp_path):
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path / "state"))
    monkeypatch.chdir(tmp_path)

    def run(work, *options, clock="--virtual-time"):
        Path("app.py").write_text(CONSUMER_CODE % work)
        small = ("--json", clock, "--brokers=1", "--controllers=1")
        code, out, err = in_process(monkeypatch, capfd)("exec", "--init", *small, *options)
        assert out, err
        assert code == (2 if json.loads(out)["failures"] else 0)
        return json.loads(out)

    yield run
    close_fork_servers()


@pytest.mark.parametrize(
    "value", [b'{"a":  1.10, "b": "${id} $${id}"}', b'{\n"a": 1}', b'"text"', b"null", b"\x02\xff", b"", None]
)
def test_a_recorded_record_is_sent_as_it_was(value):
    record = ClientRecord(0, 0, None, value, ((b"id", b"a"), (b"id", None)))
    sent = fed_record(recording_of("in", [record], False).feed(), ID_STEP, 0)
    assert (sent.key, sent.value, tuple(sent.headers)) == (None, value, record.headers)


@pytest.mark.parametrize(
    "changes",
    [
        {"headers": ((b"x-api-key", b"planted"),)},
        {"headers": ((b"cookie", b"planted"),)},
        {"value": b'{"user": {"password": "planted"}}'},
        {"value": b'{"link": "https://me:planted@shop.invalid"}'},
        {"value": b"\xfftoken=planted"},
    ],
)
def test_records_that_may_hold_a_secret_are_not_kept(changes):
    harmless = ClientRecord(0, 0, b"k", b'{"author": "ada", "idempotency_key": "a1b2c3d4e5"}', ())
    assert recording_of("in", [harmless], False).lines
    with pytest.raises(InputError, match="secret") as error:
        recording_of("in", [harmless, harmless._replace(**changes)], False)
    assert "planted" not in str(error.value)


def test_ids_that_were_equal_stay_equal_and_others_stay_different():
    feed = read_input('{"from_id": 7001, "to_id": 7002, "copy": {"of": 7001}}', None).feed
    value = json.loads(fed_record(with_unique(feed, "to_id"), ID_STEP, 0).value)
    assert value["from_id"] == value["copy"]["of"] == ID_STEP
    assert value["to_id"] > ID_STEP


def test_made_up_input_without_an_effect_leaves_a_question(init):
    printed = init("pass", *APP)
    assert "--producer" in printed["failures"][-1]
    assert tomllib.loads(FILE.read_text())["feed"]["in"]["value"].startswith("???")


def test_a_service_that_gives_up_with_status_0_fails_with_its_first_error(init):
    printed = init('return print("ERROR first", *["ERROR later"] * 30, sep="\\n")', *APP)
    assert printed["failures"]
    assert printed["output"][0] == "ERROR first"


@pytest.mark.soak
@pytest.mark.parametrize(("transactional_id", "never"), [(None, ["aborted:in"]), ("t", None)])
def test_a_producer_answers_the_question_about_the_input(init, transactional_id, never):
    assert init(SENDS_ORDER, *APP)["questions"]
    Path("producer.py").write_text(PRODUCER_CODE % transactional_id)
    Path("fencepost-in.jsonl").write_text("mine")
    printed = init(SENDS_ORDER, "--update", *PRODUCER)
    assert printed["failures"] == printed["questions"] == []
    written = tomllib.loads(FILE.read_text())
    assert written["feed"]["in"] == {"rate": 10, "file": "fencepost-in-2.jsonl", "unique": ["order.id"]}
    assert len(Path("fencepost-in-2.jsonl").read_text().splitlines()) == 1000
    assert Path("fencepost-in.jsonl").read_text() == "mine"
    assert written.get("never") == never
    assert ("uses no transactions" in FILE.read_text()) == bool(never)


@pytest.mark.soak
@pytest.mark.parametrize(
    "rejection", ["continue", "sys.exit(1)", 'await producer.send("aside", record.value); continue']
)
@pytest.mark.parametrize("envelope", [{}, {"event_id": "e-1"}], ids=["first guess", "later trial"])
def test_a_change_that_gets_the_record_rejected_is_taken_back(init, envelope, rejection):
    sample = json.dumps({**envelope, "shop_id": "s-1", "order": {"id": "o-1", "item_id": "i-1"}})
    printed = init(
        f'if event.get("shop_id") != "s-1": {rejection}\n            {SENDS_ORDER}', "--sample", sample, *APP
    )
    assert printed["failures"] == []
    assert printed["effects"] == ["topic:out"]
    value = json.loads(tomllib.loads(FILE.read_text())["feed"]["in"]["value"])
    assert value["shop_id"] == "s-1"
    assert value["order"] == {"id": "o-${id}", "item_id": "i-1"}


@pytest.mark.parametrize(
    ("files", "is_found"),
    [
        ({"sql/tables.sql": "create table t ()", "sql/report.sql": "select 1"}, True),
        ({"sql/tables.sql": "create table t ()", "sql/other.sql": "create table u ()"}, False),
        ({"migrations/V1.sql": "create table t ()"}, False),
        ({"sql/tables.sql": "\\connect shop\ncreate table t ()"}, False),
        ({}, False),
    ],
)
def test_the_script_is_found_or_asked_for(tmp_path, files, is_found):
    for name, text in files.items():
        (tmp_path / name).parent.mkdir(exist_ok=True)
        (tmp_path / name).write_text(text)
    script = database_table("postgresql", None, tmp_path, has_setup=False)["script"]
    if is_found:
        assert script == ["sql/tables.sql"]
    else:
        assert script.startswith("???")
        assert all(name in script for name in files)


@pytest.mark.soak
@pytest.mark.needs("postgresql")
@pytest.mark.skipif(not can_trap(), reason="it needs seccomp")
@pytest.mark.parametrize("is_in_compose", [False, True])
def test_the_compose_file_beside_a_command_gives_its_database(init, is_in_compose):
    with socket.create_server(("127.0.0.1", 0)) as developers_database:
        port = developers_database.getsockname()[1]
        services = {"db": {"image": "postgres", "ports": [f"{port}:5432"], "environment": {"POSTGRES_USER": "shop"}}}
        if is_in_compose:
            services["app"] = {
                "build": ".",
                "command": "python app.py",
                "environment": {"DB": "postgres://shop@db/shop"},
            }
        Path("compose.yaml").write_text(json.dumps({"services": services}))
        Path("tables.sql").write_text("CREATE TABLE orders (id text)")
        address = 'os.environ["DB"]' if is_in_compose else f'"postgres://shop@127.0.0.1:{port}/shop"'
        insert = f"import psycopg; psycopg.connect({address}, autocommit=True)"
        insert += '.execute("INSERT INTO orders VALUES (%s)", [event["id"]])'
        printed = init(insert, *APP, clock="--skip-waits")
    assert printed["failures"] == printed["questions"] == []
    assert printed["effects"] == ["table:orders"]


@pytest.mark.soak
@pytest.mark.skipif(sys.platform != "linux", reason="only Linux shows the ports")
def test_the_port_of_a_service_that_waits_for_requests_is_named(init):
    listens = "import socket, time; server = socket.create_server(('127.0.0.1', {port})); time.sleep(999)"
    printed = init("pass", "--", sys.executable, "-c", listens, clock="--skip-waits")
    assert f"port {printed['ports'][0]}; give it a request, with --url" in printed["failures"][0]
