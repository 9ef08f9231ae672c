"""`exec` on consumers without a pipeline, each with its careless twin."""

import json
import shutil
import signal
import sys
import tomllib
from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest
from suite.command_line import Command, in_process
from suite.locations import ROOT

from fencepost.harness.tools.applications.deployment.config_file import COMPOSE_TOPICS
from fencepost.harness.tools.applications.discovery import proposals
from fencepost.harness.tools.applications.running import second_control
from fencepost.harness.tools.applications.virtual.launch import close_fork_servers

pytest.importorskip("aiokafka")

ROW = "sql('INSERT INTO once VALUES (?, 1)', f'parcel for order{id}')"
AUDIT = "sql('INSERT INTO each (name) VALUES (?)', id)"
SUM = "sql('INSERT INTO once VALUES (0, 5) ON CONFLICT DO UPDATE SET value = value + 5')"
SAME_ROW = "sql('INSERT INTO once VALUES (0, 5) ON CONFLICT DO NOTHING')"
CALL = "import urllib.request as web; web.urlopen('http://' + os.environ['MAIL'] + '/send', b'%d' % id)"
SMALL = 'brokers = 1\ncontrollers = 1\ntopic = ["orders", "out"]\nduration = "2s"\nrecover-within = "20s"\n'
FEED = 'feed = "orders:10/s"\n'
#: It answers each POST with the status in its second argument, after it has run the third.
SERVER = """
import http.server, json, sys
from service import sql
class Handler(http.server.BaseHTTPRequestHandler):
    def do_POST(self):
        body = self.rfile.read(int(self.headers["Content-Length"]))
        exec(sys.argv[3])
        self.send_response(int(sys.argv[2]))
        self.end_headers()
http.server.HTTPServer(("127.0.0.1", int(sys.argv[1])), Handler).serve_forever()
"""


@pytest.fixture
def fencepost(monkeypatch: pytest.MonkeyPatch, capfd: pytest.CaptureFixture[str], tmp_path: Path) -> Iterator[Command]:
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path / "state"))
    monkeypatch.setenv("KAFKA_BOOTSTRAP_SERVERS", "")
    monkeypatch.setenv("PATH", str(Path(sys.executable).parent), prepend=":")
    monkeypatch.chdir(tmp_path)
    shutil.copy(ROOT / "tests/support/programs/effects_service.py", "service.py")
    Path("server.py").write_text(SERVER)
    yield in_process(monkeypatch, capfd)
    close_fork_servers()


def command(*words: str) -> str:
    return f"command = {json.dumps(['python', 'service.py', *words])}\n"


def result_of(fencepost: Command, keys: str, schedule: str = "crash-after-commit", *options: str) -> dict[str, Any]:
    Path("fencepost.toml").write_text(SMALL + keys)
    _, out, err = fencepost("exec", "--json", "--schedule", schedule, *(options or ("--virtual-time", "--no-shrink")))
    assert out, err
    return json.loads(out)


def reasons(result: dict[str, Any]) -> str:
    return " ".join(found["message"] for found in (*result["violations"], *result["gaps"]))


def soak(*values: object) -> object:
    return pytest.param(*values, marks=pytest.mark.soak)


@pytest.mark.parametrize(
    ("work", "place"),
    [
        (f"append('app.log', id); {ROW}", "table:once"),
        soak("send('out', f'invoice for {id}')", "topic:out"),
        soak("append('done.csv.gz', f'{random.random()},{id}')", "file:done.csv.gz"),
        soak("append(f'receipt-{id}.txt', 'paid')", "file:receipt-*.txt"),
        soak("if id % 3 != 2: send('out', id)", "topic:out"),
    ],
)
def test_a_lost_effect_is_found_without_a_line_that_hides_it(fencepost: Command, work: str, place: str) -> None:
    careful = result_of(fencepost, FEED + command("late", work))
    assert careful["verdict"] == "valid", reasons(careful)
    careless = result_of(fencepost, FEED + command("early", work))
    assert [violation["rule"] for violation in careless["violations"]] == ["NoSkippedInput"]
    assert (place.removeprefix("topic:") in reasons(careless), "optional" in reasons(careless)) == (True, False)
    assert fencepost("check", careless["run_directory"])[0] == 1
    assert fencepost("replay", careless["run_directory"])[0] == 0
    assert not [path for path in Path("store").rglob("*.json*") if "parcel for order1" in path.read_text()]


@pytest.mark.parametrize(
    ("when", "work", "keys", "verdict", "words"),
    [
        ("early", SUM, "", "unknown", "table:once ends in another state"),
        soak("early", SUM, 'effects."table:once" = "required"', "invalid", "ends in another state"),
        soak("early", ROW, 'effects."table:once" = "optional"', "valid", ""),
        soak("late", SUM, "", "valid", ""),
        ("early", SAME_ROW, "", "unknown", "table:once has the same values after half of the input"),
        soak("early", SAME_ROW, 'effects."table:once" = "required"', "unknown", "after half of the input"),
        soak("early", SAME_ROW, 'effects."table:once" = "optional"', "valid", ""),
        soak("late", f"{SAME_ROW}; {AUDIT}", "", "valid", ""),
        soak("late", "send('out', 'paid')", "", "unknown", "topic:out has the same values"),
        (
            "late",
            "sql('SELECT 1'); append('a.log', id); print('ERROR no column')",
            "",
            "unknown",
            "it logged: ERROR no column",
        ),
        soak("late", "sql('SELECT 1')", 'effects."consumer:orders" = "ignored"', "valid", ""),
        soak("late", "sql('SELECT 1'); append('seen.txt', id); print('ERROR')", "", "valid", ""),
        soak("early", "append('event_log.csv', id)", "", "unknown", '"log:event_log.csv" = "required"'),
        soak("early", "append('orders.log', id)", 'effects."log:orders.log" = "required"', "invalid", "skipped"),
        soak("late", "open('own.db', 'w')", "", "unknown", "outside FENCEPOST_RUN_DIR"),
        soak("late", "send('orders.dlq', id)", "", "unknown", "reaches only topic:orders.dlq"),
        soak("late", ROW, 'effects."topic:out" = "required"', "unknown", "topic:out is required"),
        soak("late", f"seen.add(id); len(seen) < 9 and {ROW}", "", "unknown", "The first such input"),
        soak("early", "sql('INSERT INTO once VALUES (?, ?)', id % 2, id)", "", "unknown", "only the last inputs"),
        soak("early", "send('out', f'for {id}')", 'pipeline = "orders:out"', "invalid", "skipped"),
        soak("late", "send('out', f'for {id}')", 'pipeline = "orders:out"', "valid", ""),
    ],
)
def test_what_cannot_be_decided_is_a_question(
    fencepost: Command, when: str, work: str, keys: str, verdict: str, words: str
) -> None:
    result = result_of(fencepost, f"{keys}\n{FEED}{command(when, work)}")
    assert (result["verdict"], words in reasons(result)) == (verdict, True), reasons(result)


@pytest.mark.soak
@pytest.mark.parametrize(
    ("when", "keys", "verdict"), [("early", 'verify = "true"', "invalid"), ("late", "", "unknown")]
)
def test_an_unfinished_third_run_keeps_what_two_runs_have_shown(
    fencepost: Command, monkeypatch: pytest.MonkeyPatch, when: str, keys: str, verdict: str
) -> None:
    perform = second_control._perform

    def without_an_end(plan, run, first, staged, watch):
        result = perform(plan, run, first, staged, watch)
        if not staged:
            return replace(result, _record=replace(result.record, observed=None))
        return result

    monkeypatch.setattr(second_control, "_perform", without_an_end)
    result = result_of(fencepost, f"{keys}\n{FEED}{command(when, f'{SUM}; {AUDIT}')}")
    assert result["verdict"] == verdict, reasons(result)


@pytest.mark.soak
@pytest.mark.parametrize(
    ("work", "keys", "verdict"),
    [
        (ROW, "", "valid"),
        (AUDIT, "", "invalid"),
        (AUDIT, 'allow = "duplicates:table:each"', "valid"),
        (f"{ROW}; {AUDIT}", "", "unknown"),
    ],
)
def test_extra_rows_are_a_question_only_beside_a_right_place(
    fencepost: Command, work: str, keys: str, verdict: str
) -> None:
    result = result_of(fencepost, f"{keys}\n{FEED}{command('late', work)}", "crash-before-commit")
    assert result["verdict"] == verdict, reasons(result)


@pytest.mark.soak
def test_a_campaign_shrinks_a_lost_effect(fencepost: Command) -> None:
    Path("fencepost.toml").write_text(SMALL + FEED + command("early", ROW))
    code, out, _ = fencepost(
        "exec", "--virtual-time", "--jobs=1", "--runs=2", "--schedule=crash-after-commit", "--json"
    )
    assert (code, "table:once" in out, "no two runs" in out) == (1, True, False)


def test_the_first_line_says_that_a_consumer_only_logs(fencepost: Command) -> None:
    Path("fencepost.toml").write_text(SMALL + FEED + command("early", "append('app.log', id)"))
    code, out, _ = fencepost("exec", "--virtual-time")
    assert (code, "output was not checked" in out.splitlines()[0]) == (0, True)


def test_a_wrapped_dead_letter_needs_no_key(fencepost: Command) -> None:
    work = "send('out', {'id': id}) if id % 5 else send('dlq', {'original': '{\"id\": %d}' % id})"
    keys = 'pipeline = "orders:out"\nkey = "json:id"\ndead-letters = "dlq"\n'
    Path("fencepost.toml").write_text(SMALL + keys + FEED + command("late", work))
    code, out, _ = fencepost("exec", "--virtual-time")
    assert (code, "4 dead-lettered to dlq" in out) == (0, True)


@pytest.mark.soak
def test_short_ids_of_samples_become_tokens(fencepost: Command) -> None:
    Path("orders.jsonl").write_text('{"shop_id": 1, "id": 1}\n{"shop_id": 1, "id": 2}')
    keys = 'feed.orders.file = "orders.jsonl"\n' + command("early", f"assert shop_id == 1; {ROW}")
    assert result_of(fencepost, keys)["verdict"] == "invalid"


@pytest.mark.soak
@pytest.mark.parametrize("declared", ["", 'pipeline = "orders:out"\n'])
@pytest.mark.parametrize(
    ("when", "work", "verdict"),
    [
        ("late", "sql('UPDATE once SET value = 1 WHERE name = ?', ref)", "valid"),
        ("early", "sql('UPDATE once SET value = 1 WHERE name = ?', ref)", "invalid"),
        ("late", "pass", "unknown"),
    ],
)
def test_each_service_of_a_chain_needs_its_own_effect(
    fencepost: Command, declared: str, when: str, work: str, verdict: str
) -> None:
    first = "ref = str(uuid.uuid4()); sql('INSERT INTO once VALUES (?, 0)', ref); send('out', {'id': id, 'ref': ref})"
    keys = f"{FEED}[service.a]\n{declared}{command('late', first)}[service.b]\n{command(when, work, 'out')}"
    result = result_of(fencepost, keys, "crash-after-commit:b")
    assert result["verdict"] == verdict, reasons(result)


@pytest.mark.soak
@pytest.mark.parametrize(
    ("when", "status", "more", "verdict"),
    [
        ("late", 204, "", "valid"),
        ("early", 204, "", "invalid"),
        ("late", 500, "", "unknown"),
        ("early", 204, 'dump = "cat {run_dir}/mail.log"', "invalid"),
        ("late", 204, 'dump = "false"', "unknown"),
    ],
)
def test_a_dependency_shows_effects_by_its_calls_or_its_dump(
    fencepost: Command, when: str, status: int, more: str, verdict: str
) -> None:
    server = f"python server.py {{port}} {status} 'import service; service.append(\"mail.log\", body)'"
    dependency = f'[dependency.mail]\ncommand = {json.dumps(server)}\nvariable = "MAIL"\n{more}'
    keys = FEED + command(when, f"try: {CALL}\nexcept OSError: pass") + dependency
    result = result_of(fencepost, keys, "crash-after-commit", "--skip-waits")
    assert result["verdict"] == verdict, reasons(result)


@pytest.mark.soak
@pytest.mark.parametrize(
    ("when", "work", "verdict"), [("late", ROW, "valid"), ("early", ROW, "invalid"), ("late", "pass", "unknown")]
)
def test_the_row_of_a_request_is_not_the_work_of_its_consumer(
    fencepost: Command, when: str, work: str, verdict: str
) -> None:
    handler = """import confluent_kafka, os
sql('INSERT INTO each (name) VALUES (?)', body)
if not hasattr(sys, 'writer'):
    sys.writer = confluent_kafka.Producer({'bootstrap.servers': os.environ['KAFKA_BOOTSTRAP_SERVERS']})
sys.writer.produce('orders', body); sys.writer.flush()"""
    api = json.dumps(["python", "server.py", "{port}", "204", handler])
    keys = (
        f'feed.web.url = "http://127.0.0.1:{{port}}/"\nservice.api.command = {api}\n[service.b]\n{command(when, work)}'
    )
    result = result_of(fencepost, keys, "crash-after-commit:b", "--skip-waits")
    assert result["verdict"] == verdict, reasons(result)


@pytest.mark.parametrize(
    "line",
    [
        'effects.totals = "optional"',
        'effects."table:totals" = "maybe"',
        "effects = 3",
        'effects-per-input."table:t" = 0',
        'effects-per-input."table:t" = "2-1"',
        "effects-per-input.t = 1",
        'effects-per-input."topic:out" = 2\npipeline = "orders:out"',
    ],
)
def test_a_wrong_line_about_effects_is_refused(fencepost: Command, line: str) -> None:
    Path("fencepost.toml").write_text(f"{line}\n{FEED}{command()}")
    code, _, err = fencepost("exec")
    assert (code, "effects" in err, len(err.splitlines())) == (254, True, 1)


REJECT = "sql('INSERT INTO once VALUES (?, ?)', f'{record.partition}-{record.offset}', record.value)"


@pytest.mark.parametrize(
    ("work", "keys", "verdict"),
    [
        (REJECT, "", "unknown"),
        soak(REJECT, 'effects."table:once" = "required"', "valid"),
        soak(REJECT, 'never = ["no-fields", "unparsable"]', "valid"),
        soak(AUDIT, "", "valid"),
    ],
)
def test_rejected_input_proves_nothing(fencepost: Command, work: str, keys: str, verdict: str) -> None:
    result = result_of(fencepost, f"{keys}\n{FEED}{command('late', work, 'orders', REJECT)}")
    assert (result["verdict"], "real sample" in reasons(result)) == (verdict, verdict == "unknown"), reasons(result)


@pytest.mark.soak
@pytest.mark.parametrize(
    ("when", "version", "case", "code"),
    [
        ("late", "offset", "flood", 0),
        ("late", "timestamp", "flood", 1),
        ("late", "offset", "last-input", 0),
        ("early", "offset", "last-input", 1),
    ],
)
def test_the_last_input_of_a_key_is_checked_before_it_is_overwritten(
    fencepost: Command, when: str, version: str, case: str, code: int
) -> None:
    upsert = "INSERT INTO once VALUES (?, ?) ON CONFLICT DO UPDATE SET value = excluded.value"
    newer = "substr(excluded.value, 1, 14) > substr(value, 1, 14)"
    work = f"sql('{upsert} WHERE {newer}', record.key.decode(), f'{{record.{version}:14}} {{id}}')"
    feed = 'feed.orders.key = "customer-${id % 8}"\n'
    Path("fencepost.toml").write_text(SMALL.replace('duration = "2s"', "") + feed + command(when, work))
    exit_code, out, _ = fencepost("exec", "--virtual-time", "--jobs=1", "--case", case)
    assert (exit_code, "did not have this one" in out) == (code, bool(code)), out


@pytest.mark.soak
@pytest.mark.parametrize(("retried", "code"), [((429, 503), 0), ((503,), 1)])
def test_a_sweep_tries_each_status_of_a_dependency(fencepost: Command, retried: tuple[int, ...], code: int) -> None:
    work = f"try: {CALL}\nexcept OSError as error:\n  if error.code in {retried}: {CALL}"
    dependency = '[dependency.mail]\ncommand = "python server.py {port} 204 pass"\nvariable = "MAIL"\n'
    Path("fencepost.toml").write_text(SMALL + FEED + command("late", work) + dependency)
    exit_code, out, _ = fencepost("exec", "--skip-waits", "--jobs=1", "--case", "rejected-once")
    assert (exit_code, "HTTP error 429" in out) == (code, bool(code)), out


@pytest.mark.soak
def test_two_services_in_one_group_are_a_question_with_that_cause(fencepost: Command) -> None:
    services = "".join(f"[service.{name}]\n" + command("late", f"send('{name}', id)") for name in ("mail", "out"))
    Path("fencepost.toml").write_text(SMALL.replace('"orders"', '"orders:2", "mail"') + FEED + services)
    result = json.loads(fencepost("exec", "--json", "--virtual-time")[1])
    assert (result["verdict"], "members of group orders" in reasons(result)) == ("unknown", True), reasons(result)


SEND = "send('out', f'for {id}')"
LOG = "print('shipped', id, file=open(os.environ['FENCEPOST_RUN_DIR'] + '/audit.log', 'a'), flush=True)"
STATED = 'effects-per-input."topic:out" = '


def without_faults(fencepost: Command, keys: str, *options: str) -> dict[str, Any]:
    Path("fencepost.toml").write_text(SMALL + FEED + keys)
    return json.loads(fencepost("exec", "--json", "--virtual-time", *options)[1])


@pytest.mark.parametrize("keys", [soak('pipeline = "orders:out"'), 'effects."topic:out" = "required"', STATED + "1"])
@pytest.mark.parametrize(
    ("work", "rules"),
    [soak(SEND, []), (f"{SEND}; {SEND}", ["NoRepeatedInput"]), (f"id % 7 and {SEND}", ["NoSkippedInput"])],
)
def test_a_pipeline_and_a_required_place_give_the_same_verdict(
    fencepost: Command, keys: str, work: str, rules: list[str]
) -> None:
    result = without_faults(fencepost, f"{keys}\n{command('late', work)}")
    assert result["verdict"] == ("invalid" if rules else "valid"), reasons(result)
    assert [violation["rule"] for violation in result["violations"]] == rules


@pytest.mark.parametrize(
    ("work", "keys", "verdict", "words"),
    [
        (f"{SEND}; {SEND}", "", "unknown", "identical copies"),
        soak(f"{AUDIT}; {AUDIT}", "", "unknown", "identical copies"),
        soak(f"{SEND}; {SEND}", STATED + "2", "valid", ""),
        soak(f"{SEND}; {SEND}", 'allow = "duplicates"', "valid", ""),
        soak(f"{SEND}; send('out', id)", "", "valid", ""),
        soak(f"id % 7 and {SEND}", STATED + '"0-1"', "valid", ""),
        (SEND, STATED + "2", "invalid", "fewer items than stated"),
        (f"{LOG}; {LOG}", 'effects-per-input."log:audit.log" = 1', "invalid", "log:audit.log"),
        soak(LOG, 'effects-per-input."log:audit.log" = 1', "valid", ""),
        soak(f"{LOG}; {LOG}", 'effects."log:audit.log" = "required"', "valid", ""),
        soak(SUM, 'effects-per-input."table:once" = 1', "unknown", "cannot be checked"),
    ],
)
def test_the_number_of_effects_per_input(fencepost: Command, work: str, keys: str, verdict: str, words: str) -> None:
    result = without_faults(fencepost, f"{keys}\n{command('late', work)}")
    assert (result["verdict"], words in reasons(result)) == (verdict, True), reasons(result)


def leave_the_group() -> None:
    source = Path("service.py").read_text().replace('"group_id": topic', '"group_id": None')
    Path("service.py").write_text(source.replace("await consumer.commit()", "pass"))


def test_effects_that_a_second_instance_adds_are_a_question(fencepost: Command) -> None:
    leave_the_group()
    work = "send('out', [id, os.environ['FENCEPOST_INSTANCE']])"
    result = without_faults(fencepost, command("late", work), "--instances=2")
    assert (result["verdict"], "than with one instance" in reasons(result)) == ("unknown", True), reasons(result)


@pytest.mark.soak
@pytest.mark.parametrize(
    ("work", "instances", "verdict", "states"),
    [(ROW, 1, "valid", ["passed"]), (AUDIT, 1, "valid", ["noted"]), (AUDIT, 2, "invalid", [])],
)
def test_two_replicas_fail_a_sweep_only_if_they_are_stated(
    fencepost: Command, work: str, instances: int, verdict: str, states: list[str]
) -> None:
    leave_the_group()
    keys = f'instances = {instances}\neffects-per-input."table:**" = 1\n{command("late", work)}'
    result = without_faults(fencepost, keys, "--jobs=1", "--case=replicas", "--case=no-key")
    assert result["verdict"] == verdict
    assert [case["state"] for case in result.get("cases", ()) if case["row"] == "replicas"] == states


@pytest.mark.slow
def test_the_values_of_a_stated_effect_are_compared(fencepost: Command) -> None:
    adds_up = "sql('INSERT INTO once VALUES (?, 5) ON CONFLICT DO UPDATE SET value = value + 5', id)"
    result = result_of(
        fencepost, f'effects-per-input."table:once" = 1\n{FEED}{command("late", adds_up)}', "crash-before-commit"
    )
    assert (result["verdict"], "#value has another value" in reasons(result)) == ("unknown", True), reasons(result)


def initialised(fencepost: Command, *words: str) -> tuple[int, str, str]:
    """Return the exit code and the output of `--init`, and its file."""
    options = "--virtual-time", "--brokers=1", "--controllers=1", '--sample={"id": "A-1", "cents": 5}'
    code, out, _ = fencepost("exec", "--init", *options, "--", "python", "service.py", *words)
    return code, out, Path("fencepost.toml").read_text()


@pytest.mark.parametrize(
    ("words", "code", "line"),
    [
        ((f"print('ERROR'); {ROW}",), 0, 'effects-per-input."table:once" = 1'),
        soak((f"int(id[-1]) % 2 and {SEND}",), 0, STATED + '"0-1"'),
        soak((f"{SEND}; {SEND}",), 2, f"# {STATED}1"),
        soak(("print('ERROR')",), 0, '# effects."consumer:orders" = "ignored"'),
        soak((f"{AUDIT}; {REJECT}", "orders", REJECT), 0, '# effects."table:once" = "required"  # or "optional"'),
    ],
)
def test_init_states_only_the_effects_that_it_is_sure_of(
    fencepost: Command, words: tuple[str, ...], code: int, line: str
) -> None:
    exit_code, out, text = initialised(fencepost, "late", *words)
    assert (exit_code, line in text.splitlines()) == (code, True), out + text
    assert fencepost("exec", "--duration=2s")[0] == (1 if code else 0)


@pytest.mark.slow
def test_init_states_no_number_of_outputs_for_a_program_with_a_changelog(fencepost: Command) -> None:
    exit_code, out, text = initialised(fencepost, "late", f"{SEND}; send('counts-changelog', id)")
    assert (exit_code, 'effects."topic:out" = "required"' in text.splitlines()) == (0, True), out + text
    assert STATED not in text


@pytest.mark.soak
@pytest.mark.parametrize(("work", "code", "words"), [(ROW, 0, "several replicas"), ("pass", 2, "within 30 s")])
def test_init_asks_about_a_consumer_without_a_group(fencepost: Command, work: str, code: int, words: str) -> None:
    leave_the_group()
    exit_code, out, _ = initialised(fencepost, "late", work)
    assert (exit_code, words in out) == (code, True), out


@pytest.mark.soak
def test_init_restarts_a_consumer_that_exits_when_idle(fencepost: Command) -> None:
    source = (
        Path("service.py")
        .read_text()
        .replace("timeout_ms=500, max_records=3)", "timeout_ms=2000)\n            if not batches: return")
    )
    Path("service.py").write_text(source)
    code, out, text = initialised(fencepost, "late", ROW)
    assert (code, tomllib.loads(text)["service"]["orders"]["exits-when-idle"]) == (0, True), out
    assert fencepost("exec", "--schedule=crash-before-commit")[0] == 0


@pytest.mark.soak
@pytest.mark.parametrize(("at_last", "code"), [("raise SystemExit(1)", 0), ("pass", 1)])
def test_refused_calls_outlast_the_retries_of_a_driver(fencepost: Command, at_last: str, code: int) -> None:
    work = f"for _ in range(4):\n  try: {CALL}; break\n  except OSError: pass\nelse: {at_last}"
    dependency = '[dependency.mail]\ncommand = "python server.py {port} 204 pass"\nvariable = "MAIL"\n'
    Path("fencepost.toml").write_text(SMALL + FEED + command("late", work) + dependency)
    exit_code, out, _ = fencepost("exec", "--quick", "--jobs=1", "--case", "refused")
    assert (exit_code, "NoSkippedInput" in out) == (code, bool(code)), out


@pytest.mark.slow
@pytest.mark.parametrize(
    ("total", "verdict"), [("id % 7", "valid"), ("id % 7 if min(seen) % 1000 < 5 or id % 1000 < 40 else 0", "unknown")]
)
def test_the_reference_covers_input_that_only_a_longer_run_has(fencepost: Command, total: str, verdict: str) -> None:
    work = f"seen.add(id); sql('INSERT INTO once VALUES (?, ?)', id, {total})"
    keys = 'feed = "orders:2/s"\neffects-per-input."table:once" = 1\n' + command("late", work)
    Path("fencepost.toml").write_text(SMALL.replace('duration = "2s"', "") + keys)
    # The seed makes the crash late, so that the feed goes on beyond its usual 40 records.
    result = json.loads(fencepost("exec", "--json", "--virtual-time", "--schedule=crash-after-commit", "--seed=4")[1])
    assert (result["verdict"], "#value" in reasons(result)) == (verdict, verdict == "unknown"), reasons(result)


@pytest.mark.slow
def test_an_interrupted_init_saves_what_it_has(fencepost: Command, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(second_control, "_perform", lambda *_: signal.raise_signal(signal.SIGINT))
    code, out, text = initialised(fencepost, "late", ROW)
    assert (code != 0, "interrupted" in out, list(tomllib.loads(text)["feed"])) == (True, True, ["orders"])


@pytest.mark.slow
def test_init_reports_a_draft_that_cannot_be_loaded(fencepost: Command, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(proposals, "number_to_state", lambda _: "2-1")
    code, out, _ = initialised(fencepost, "late", ROW)
    assert (code, "correct the file" in out) == (2, True)


def store_without_parsing() -> str:
    """Make the service an archive, and return its work."""
    Path("service.py").write_text(Path("service.py").read_text().replace("json.loads(record.value)", "{'a': 1}"))
    return "append('archive.txt', record.key)"


@pytest.mark.slow
@pytest.mark.parametrize(("comment", "verdict"), [("", "unknown"), (f"{COMPOSE_TOPICS}out\n", "valid")])
def test_only_a_declared_unused_topic_suggests_rejected_input(fencepost: Command, comment: str, verdict: str) -> None:
    result = without_faults(fencepost, comment + command("late", store_without_parsing()))
    assert result["verdict"] == verdict, reasons(result)


@pytest.mark.slow
def test_init_asks_about_a_forwarder(fencepost: Command) -> None:
    code, out, _ = initialised(fencepost, "late", store_without_parsing())
    assert (code, "question" in out, "failed" in out) == (2, True, False), out


@pytest.mark.slow
def test_a_repartition_topic_is_a_step_within_its_service(fencepost: Command) -> None:
    source = Path("service.py").read_text()
    Path("service.py").write_text(source.replace("Consumer(topic,", "Consumer(topic, 'a-repartition',"))
    work = f"send('a-repartition', {{'id': id}}) if record.topic == 'orders' else {ROW}"
    result = without_faults(fencepost, command("late", work), "--topic=orders", "--topic=a-repartition")
    assert (result["verdict"], "orders to table:once" in str(result)) == ("valid", True), reasons(result)


@pytest.mark.soak
@pytest.mark.parametrize(("tries", "is_retrying"), [(6, False), (99, True)])
def test_a_refusal_says_if_the_service_never_gave_up(fencepost: Command, tries: int, is_retrying: bool) -> None:
    work = f"for _ in range({tries}):\n  try: {CALL}; break\n  except OSError: import time; time.sleep(20)\n"
    work += "else: os._exit(1)"
    dependency = '[dependency.mail]\ncommand = "python server.py {port} 204 pass"\nvariable = "MAIL"\n'
    Path("fencepost.toml").write_text(SMALL + FEED + command("late", work) + dependency)
    # A wait that begins just before the refusal ends must fit into the recovery timeout.
    code, out, _ = fencepost("exec", "--quick", "--jobs=1", "--case=call-1/refused", "--recover-within=90s")
    assert (code, "error handling was not reached" in " ".join(out.split())) == (0, is_retrying), out


IN_MEMORY = "seen.add(id); sql('INSERT INTO once VALUES (?, ?) ON CONFLICT DO NOTHING', id, 250 * len(seen))"
IN_THE_TABLE = "sql('INSERT INTO once SELECT ?, 250 * count(*) + 250 FROM once WHERE true ON CONFLICT DO NOTHING', id)"
REQUIRED_VALUE = 'effects."table:once#value" = "required"\n'


@pytest.mark.parametrize(
    ("work", "keys", "partitions", "verdict", "words"),
    [
        pytest.param(IN_MEMORY, "", 1, "unknown", "#value has another value", marks=pytest.mark.slow),
        pytest.param(IN_MEMORY, REQUIRED_VALUE, 1, "invalid", "#value has another value", marks=pytest.mark.slow),
        pytest.param(IN_THE_TABLE, REQUIRED_VALUE, 1, "valid", "", marks=pytest.mark.slow),
        pytest.param(IN_THE_TABLE, REQUIRED_VALUE, 2, "unknown", "was not compared", marks=pytest.mark.slow),
        soak(IN_THE_TABLE, "", 2, "valid", ""),
    ],
)
def test_a_running_balance_must_survive_a_crash(
    fencepost: Command, work: str, keys: str, partitions: int, verdict: str, words: str
) -> None:
    Path("fencepost.toml").write_text(
        SMALL.replace('"orders"', f'"orders:{partitions}"') + keys + FEED + command("late", work)
    )
    result = json.loads(
        fencepost("exec", "--json", "--virtual-time", "--schedule=crash-after-commit", "--no-shrink")[1]
    )
    assert (result["verdict"], words in reasons(result)) == (verdict, True), reasons(result)


@pytest.mark.slow
def test_a_row_number_that_skips_after_a_crash_is_not_compared(fencepost: Command) -> None:
    work = f"{AUDIT}; sql('DELETE FROM each WHERE name = ? AND n < (SELECT max(n) FROM each)', id)"
    result = result_of(fencepost, FEED + command("late", work), "crash-before-commit")
    assert (result["verdict"], "the values of n in table:each" in str(result)) == ("valid", True), reasons(result)


@pytest.mark.slow
def test_a_required_field_beside_a_pipeline_is_not_passed_over(fencepost: Command) -> None:
    keys = 'pipeline = "orders:out"\neffects."topic:out#value" = "required"\n' + command("late", SEND)
    assert "topic:out#value is required, but was not compared" in reasons(without_faults(fencepost, keys))


@pytest.mark.slow
def test_init_gives_one_partition_to_a_consumer_that_chooses_and_commits_the_first(fencepost: Command) -> None:
    source = Path("service.py").read_text().replace("Consumer(topic, ", "Consumer(")
    choice = "        consumer.assign([__import__('aiokafka').TopicPartition(topic, 0)])\n        outbox:"
    Path("service.py").write_text(source.replace("        outbox:", choice))
    code, out, text = initialised(fencepost, "late", ROW)
    assert (code, "orders:1" in tomllib.loads(text)["topic"]) == (0, True), out
