"""Feeds from the user's own records, and feeds of HTTP requests."""

import base64
import json
import shlex
import sys
import threading
from collections.abc import Iterator
from contextlib import closing
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

import pytest
from programs.line_store import serving
from suite.command_line import in_process

from fencepost.harness.runtime.clock import Clock
from fencepost.harness.tools.applications.cluster import request_sender
from fencepost.harness.tools.applications.cluster.fed_input import (
    ID_STEP,
    fed_record,
    fed_request,
    feed_notes,
    prepared,
)
from fencepost.harness.tools.applications.cluster.feeder import least_us
from fencepost.harness.tools.applications.deployment import sample_files
from fencepost.harness.tools.applications.deployment.building import describe
from fencepost.harness.tools.applications.deployment.cluster_plan import LiveClusterPlan
from fencepost.harness.tools.applications.deployment.config_file import read_config
from fencepost.harness.tools.applications.deployment.run_records import LiveClusterRecord, SetupRecord
from fencepost.harness.tools.applications.registry.client import Registry
from fencepost.harness.tools.applications.results import load
from fencepost.histories.errors import InputError

ORDERS = [{"id": "A-1", "customer": "Zoë"}, {"id": "A-2", "customer": 'a/b?c="d"&e'}]
LINES = "".join(f"{json.dumps(one, ensure_ascii=False)}\n" for one in ORDERS)
TO_TOPIC = 'pipeline = "orders:out"\nkey = "json:id"\n[feed.orders]\n'
TO_SERVICE = 'pipeline = ":out"\n[feed.api]\n'
URL = 'url = "http://127.0.0.1:{port}/orders"\n'


@pytest.fixture(autouse=True)
def _in_folder(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> None:
    monkeypatch.chdir(tmp_path)
    Path("a.jsonl").write_text(LINES, encoding="utf-8")
    Path("a.avsc").write_text('{"type": "record", "name": "A", "fields": [{"name": "id", "type": "string"}]}')


def record_of(content: str) -> LiveClusterRecord:
    Path("fencepost.toml").write_text(content)
    file = read_config(Path("fencepost.toml"))
    deployment = describe(file.arguments(), file)
    registry = Registry(None, deployment.schemas, listens=False)
    return LiveClusterRecord(
        LiveClusterPlan(deployment),
        SetupRecord(feeds=[prepared(feed, deployment, registry, {}) for feed in deployment.feeds]),
    )


def records_of(content: str, number: int) -> list[tuple[bytes | None, bytes | None]]:
    [feed] = record_of(content).setup.feeds
    return [(one.key, one.value) for one in (fed_record(feed, ID_STEP + n, 5) for n in range(number))]


@pytest.mark.parametrize(
    ("source", "content"),
    [
        ('file = "s.jsonl"', f"\n{LINES}\n".replace("\n", "\r\n").encode("utf-8-sig")),
        ('file = "s.json"', json.dumps(ORDERS, indent=2).encode("utf-16")),
        ('file = "s"', "\n".join(json.dumps(one, indent=2) for one in ORDERS).encode()),
        ('file = "s.CSV"', 'id;customer\nA-1;Zoë\nA-2;"a/b?c=""d""&e"\n;\n'.encode()),
        ('file = "s.csv"', 'sep=,\nid, customer,\nA-1, Zoë,\nA-2, "a/b?c=""d""&e",'.encode()),
        ('command = "cat s"', LINES.encode()),
    ],
)
def test_samples_repeat_with_their_keys_and_new_ids(source: str, content: bytes) -> None:
    Path(source.split()[-1].strip('"')).write_bytes(content)
    records = records_of(f'{TO_TOPIC}{source}\nkey = "${{.customer}}"', 3)
    assert [json.loads(value) for _, value in records] == [*ORDERS, {"id": "A-100000002", "customer": "Zoë"}]
    assert [key.decode() for key, _ in records] == ["Zoë", ORDERS[1]["customer"], "Zoë"]


@pytest.mark.parametrize(
    ("top", "line", "second"),
    [
        ("", '{"key": "k1", "payload": "v", "offset": 3}', (b"k100000001", b"v")),
        ('expect = "final"', '{"key": "k1", "value": {"a": 1}}', (b"k1", b'{"a": 1}')),
        ('key = "header:id"', '{"key": null, "value": null}', (None, None)),
        ('key = "json:id"', '{"key": "7", "value": {"id": 7}}', (b"100000001", b'{"id": 100000001}')),
        ("", '{"value_base64": "AP8="}', (b"100000001", b"\0\xff")),
        ("", '{"n":${id % 2},"s":"${HOME}"}', (b"100000001", b'{"n":1,"s":"${HOME}"}')),
        ("", "plain text", (b"100000001", b"plain text")),
    ],
)
def test_the_second_round_of_a_sample(top: str, line: str, second: tuple[bytes | None, bytes | None]) -> None:
    Path("s").write_text(line)
    assert records_of(f'{top}\npipeline = "orders:out"\n[feed.orders]\nfile = "s"', 2)[1] == second


def test_a_feed_that_does_not_repeat_lasts_as_long_as_its_samples() -> None:
    [feed] = record_of(TO_TOPIC + 'file = "a.jsonl"\nrepeat = false\nrate = 0.05').setup.feeds
    assert (least_us([feed]), feed.due(least_us([feed])), feed.due(10**12)) == (40_000_000, 2, 2)


def test_a_schema_encodes_the_feed() -> None:
    content = TO_TOPIC + '[schema.orders]\nvalue = "a.avsc"\n'
    assert records_of(content + "framed = false", 1)[0][1] == records_of(content, 1)[0][1][5:] == b"\x12100000000"


@pytest.mark.parametrize(
    ("content", "words"),
    [
        (TO_TOPIC + 'file = "none"', "feed.orders: none: it cannot be read"),
        (TO_TOPIC + 'command = "cat a.jsonl; printf {"', "line 3: it is not valid JSON"),
        (TO_TOPIC + 'command = "true"', "it has no record"),
        (TO_TOPIC + 'command = "cat a.jsonl; exit 3"', "exited with code 3"),
        (TO_TOPIC + 'command = "while :; do echo 1; done"', "printed more than"),
        (TO_TOPIC + 'key = "${.customer}"', "need samples"),
        (TO_TOPIC + 'file = "a.jsonl"\nkey = "${.name}"', "record 1: it has no field name"),
        (TO_TOPIC + 'file = "a.jsonl"\n[schema.orders]\nvalue = "a.avsc"', "record 1: it does not fit.*customer"),
        (TO_TOPIC + 'body = "a"', "add url"),
        (TO_TOPIC + URL, "one pipeline without input topics"),
        (TO_SERVICE + 'url = "http://${.host}/"', "a fixed host"),
        (TO_SERVICE + URL + 'headers.a = "b\\nc: d"', "the header A would have a control character"),
    ],
)
def test_a_wrong_feed_is_refused(monkeypatch: pytest.MonkeyPatch, content: str, words: str) -> None:
    monkeypatch.setattr(sample_files, "MOST_BYTES", 1000)
    with pytest.raises(InputError, match=words):
        record_of(content)


def test_values_in_a_request_stay_text_and_secrets_stay_hidden(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("WORD", "se/sa&me${id}")
    url = 'url = "http://me:${WORD}@127.0.0.1:{port}/${.customer}?token=${WORD}"\nheaders.x-word = "${WORD}"\n'
    run_record = record_of(TO_SERVICE + url + """file = "a.jsonl"\nid = "${.id}"\nbody = '["${.customer}"]'""")
    request, own_id = fed_request(run_record.setup.feeds[0], ID_STEP + 3, 0)
    assert request.target == "/a%2Fb%3Fc%3D%22d%22%26e?token=se%2Fsa%26me%24%7Bid%7D"
    assert (json.loads(request.body), own_id) == ([ORDERS[1]["customer"]], "A-100000003")
    assert request.headers["X-Word"] == "se/sa&me${id}" in run_record.deployment.secrets
    assert base64.b64encode(b"me:se/sa&me${id}").decode() in run_record.deployment.secrets
    assert [form for form in ("se/sa", "se%2Fsa") if form in repr(run_record.deployment)] == []


class _Status(BaseHTTPRequestHandler):
    """Answers with the status that its path names; with 0, not at all."""

    def do_GET(self) -> None:
        if status := int(self.path[1:]):
            self.send_response_only(status)
            self.send_header("Location", "/200")
            self.end_headers()
            self.wfile.write(b'{"id": "own", "none": null}')


@pytest.fixture
def port() -> Iterator[int]:
    with serving(ThreadingHTTPServer(("127.0.0.1", 0), _Status)) as server:
        yield server.server_address[1]


@pytest.mark.parametrize(
    ("statuses", "own_id", "accepted", "unsure", "gap"),
    [
        ("500 302 0 201", "${.}", ["201"], ["500", "302", "0"], None),
        ("500 200", "response:id", ["own"], [None], None),
        ("200", "response:other", [], [None], "a response had no id"),
        ("200", "response:none", [], [None], "its field none is null"),
        ("404", "${.}", [], ["404"], "no request succeeded (status 404)"),
        ("200 500 501 502", "${.}", ["200"], ["500", "501", "502"], "the last 3 requests to an instance failed"),
    ],
)
def test_only_a_success_is_input(
    monkeypatch: pytest.MonkeyPatch,
    port: int,
    statuses: str,
    own_id: str,
    accepted: list,
    unsure: list,
    gap: str | None,
) -> None:
    monkeypatch.setattr(request_sender, "MOST_OPEN", 1)
    monkeypatch.setattr(request_sender, "_FAILING_S", 0)
    Path("s").write_text(statuses.replace(" ", "\n"))
    run_record = record_of(
        f'{TO_SERVICE}url = "http://127.0.0.1:{port}/${{.}}"\nmethod = "get"\nfile = "s"\nid = "{own_id}"'
    )
    with closing(
        request_sender.RequestSender(run_record.deployment, run_record.setup, Clock(), lambda: [0], lambda: 0)
    ) as sender:
        for number in range(len(statuses.split())):
            sender.send(run_record.setup.feeds[0], ID_STEP + number, 0)
        while not sender.is_idle:
            threading.Event().wait(0.01)
    record = sender.record(has_met_fault=False)
    assert (record.accepted_ids, record.unsure_ids) == (accepted, unsure)
    reasons = [*record.failures, *(found.message for found in record.gaps)]
    assert [gap in reason for reason in reasons] == ([True] if gap else [])


#: It drops the order 100000002, and answers that with the status of its second argument.
API = """
import json, os, sys
from http.server import BaseHTTPRequestHandler, HTTPServer
from confluent_kafka import Producer

producer = Producer({"bootstrap.servers": os.environ["KAFKA_BOOTSTRAP_SERVERS"], "enable.idempotence": True})

class Api(BaseHTTPRequestHandler):
    def do_POST(self):
        own = json.loads(self.rfile.read(int(self.headers["Content-Length"])))["id"]
        if own != 100000002:
            producer.produce("out", key=str(own))
            producer.flush()
        self.send_response(int(sys.argv[2]) if own == 100000002 else 200)
        self.end_headers()

HTTPServer(("127.0.0.1", int(sys.argv[1])), Api).serve_forever()
"""


@pytest.mark.parametrize(("status", "verdict"), [(202, "invalid"), pytest.param(503, "valid", marks=pytest.mark.soak)])
def test_a_service_owes_an_output_for_each_success(
    monkeypatch: pytest.MonkeyPatch, capfd: pytest.CaptureFixture[str], status: int, verdict: str
) -> None:
    monkeypatch.setattr(load, "_MAX_STALL_US", 10**12)
    Path("api.py").write_text(API)
    top = 'brokers = 1\ncontrollers = 1\ntopic = "out"\nduration = "500ms"\nrecover-within = "8s"\ninstances = 2\n'
    command = f'command = "{shlex.quote(sys.executable)} api.py {{port}} {status}"\n'
    Path("fencepost.toml").write_text(top + command + TO_SERVICE + URL.replace("orders", "orders?sig=sesame-42"))
    _, out, err = in_process(monkeypatch, capfd)("exec", "--json", "--skip-waits")
    data = json.loads(out)
    assert data["verdict"] == verdict, data["gaps"]
    assert [one["keys"] for one in data["violations"]] == ([["100000002"]] if verdict == "invalid" else [])
    assert ("sig=***" in out, "sesame" in out + err) == (True, False)


@pytest.mark.soak
def test_a_sweep_keeps_its_last_requests_until_a_restarted_service_listens(
    monkeypatch: pytest.MonkeyPatch, capfd: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.setattr(load, "_MAX_STALL_US", 10**12)
    slow_restart = """
import os, time
if os.path.exists(mark := os.environ["FENCEPOST_RUN_DIR"] + "/started"):
    time.sleep(15)
open(mark, "w").close()
"""
    Path("api.py").write_text(slow_restart + API)
    top = 'brokers = 1\ncontrollers = 1\ntopic = "out"\nduration = "6s"\n'
    command = f'command = "{shlex.quote(sys.executable)} api.py {{port}} 503"\n'
    Path("fencepost.toml").write_text(top + command + TO_SERVICE + URL)
    _, out, _ = in_process(monkeypatch, capfd)("exec", "--json", "--skip-waits", "--case", "Produce/kill-after")
    assert [(one["state"], one["reason"]) for one in json.loads(out)["cases"]] == [("passed", None)]


EXACT = '{"id":"A-1", "z":19.90,"big":12345678901234567890.5,"s":"\\u00e9"}'


@pytest.mark.parametrize(
    ("line", "table"),
    [(EXACT, ""), (f'{{"key": "k", "value": {EXACT}}}', ""), (f'{{"id": 1, "o": {EXACT}}}', 'value = "${.o}"')],
)
def test_a_value_stays_as_it_is_written(line: str, table: str) -> None:
    Path("s").write_text(line)
    first, second = (value.decode() for _, value in records_of(f'{TO_TOPIC}file = "s"\n{table}', 2))
    assert first == EXACT == second.replace("A-100000001", "A-1")


def test_only_the_copies_of_an_id_are_renewed() -> None:
    lines = [{"key": "1", "value": {"id": n}, "headers": {"version": "1", "order": str(n)}} for n in (1, 2)]
    Path("s").write_text(json.dumps(lines))
    record = fed_record(record_of(TO_TOPIC + 'file = "s"').setup.feeds[0], ID_STEP + 2, 0)
    assert (record.key, list(record.headers[1:])) == (b"1", [(b"version", b"1"), (b"order", b"100000002")])


def test_cells_keep_their_spaces_and_line_ends() -> None:
    Path("s.csv").write_bytes(b'id;"a,b,c"\r\n 1;"x\r\n' + b"y" * 200_000 + b'"\r\n')
    [(_, value)] = records_of(TO_TOPIC + 'file = "s.csv"', 1)
    assert json.loads(value) == {"id": " 1", "a,b,c": "x\r\n" + "y" * 200_000}


def test_a_feed_says_how_it_read_whole_records() -> None:
    Path("s").write_text('{"key": "a", "payload": 1}\n{"offset": 1, "key": "b", "epoch": 7, "payload": 2}')
    [feed] = record_of(TO_TOPIC + 'file = "s"').setup.feeds
    assert (fed_record(feed, ID_STEP + 1, 0).value, feed.samples.reading) == (b"2", "2 whole records, without offset")
    assert ["without their fields epoch" in note for note in feed_notes([feed])] == [True]


@pytest.mark.parametrize(
    ("name", "content", "words"),
    [
        ("s", '{"key": 1, "value": 1}\n{"key": 1, "value": 1, "by": 2}', "record 2 has other fields"),
        ("s", '{"key": 1, "value": 1, "payload": 2}', "both payload and value"),
        ("s.jsonl", "007", "not valid JSON"),
        pytest.param("s.csv", "a" * 100_000 + "\n1" * 1000, "more than 50,000 characters", id="name"),
    ],
)
def test_a_doubtful_file_is_refused(name: str, content: str, words: str) -> None:
    Path(name).write_text(content)
    with pytest.raises(InputError, match=words):
        record_of(f'{TO_TOPIC}file = "{name}"')


def test_the_parts_of_a_key_are_limited_but_not_the_dots_of_a_value() -> None:
    record_of(f'{TO_TOPIC}value = """{"a." * 99}""" # {"a." * 99}')
    with pytest.raises(InputError, match="line 1: a key has more than 24 parts"):
        record_of('a."b".' * 25_000 + "a = 1")


SERVICE = '[service.a]\ncommand = "app"\n'


@pytest.mark.parametrize(
    ("content", "named"),
    [
        ("command = \"app {bootstrap} {run_dir} ${WORD} | awk '{print}'\"", []),
        ('command = ["app", "${WORD}", "{boostrap}", "{port}"]', ["${WORD}", "{boostrap}"]),
        ('verify = "check {instance} ${bootstrap}"', ["{instance}", "${bootstrap}"]),
        ('setup = "register {schema_registry}"', ["{schema_registry}"]),
        ('user = "me:${WORD}"', ["${WORD}"]),
        (TO_TOPIC + 'value = "${id} {id} {run_dir} $${id}"', ["{id}", "{run_dir}"]),
        (TO_SERVICE + URL + SERVICE + 'ready = "probe {port}"', []),
        (SERVICE + 'environment = {A = "${WORD}", B = "${A}${UNSET}${WORD:-sesame}"}', ["${UNSET}", "${WORD...}"]),
        ('[dependency.db]\ncommand = "db {port} {db_host} {bootstrap}"', ["{bootstrap}"]),
    ],
)
def test_a_placeholder_that_stays_is_named(monkeypatch: pytest.MonkeyPatch, content: str, named: list[str]) -> None:
    monkeypatch.setenv("WORD", "a")
    assert [note.split()[1] for note in record_of(content).deployment.unreplaced(["FENCEPOST_RUN_DIR"])] == named


def test_an_environment_takes_variables(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("WORD", "se{instance}same")
    deployment = record_of(SERVICE + 'environment = {A = "${WORD}", B = "${A}-{instance}"}').deployment
    assert deployment.services[0].command.environment.filled({"FENCEPOST_INSTANCE": "0"})["B"] == "se{instance}same-0"
    assert "se{instance}same" in deployment.secrets
