"""The debugger: a session on a stored run, line by line."""

import io
import json
import re
import shutil
from collections.abc import Callable, Iterator
from dataclasses import replace
from pathlib import Path

import pytest
from prompt_toolkit.application import create_app_session
from prompt_toolkit.completion import CompleteEvent
from prompt_toolkit.document import Document
from prompt_toolkit.input import create_pipe_input
from prompt_toolkit.output import DummyOutput
from small_runs.power_loss import SMALL_SPEC
from small_runs.zombie_controller import zombie_run
from suite.command_line import Command, in_process

import fencepost
from fencepost.harness.judging import run as runs
from fencepost.harness.results.analysis.history_index import HistoryIndex
from fencepost.harness.results.analysis.sentences import event_sentence
from fencepost.harness.results.debugger import terminal
from fencepost.harness.results.debugger.session import Session
from fencepost.harness.results.debugger.stored_run import StoredRun
from fencepost.harness.results.runs.run_report import store_run
from fencepost.harness.results.terminal.progress import ProgressDisplay
from fencepost.harness.runtime.text.printer import Printer
from fencepost.histories.errors import InputError
from fencepost.histories.event import Event
from fencepost.histories.vocabulary import OBSERVATIONS
from fencepost.testing import LiveCluster

#: Executes command lines and returns their output.
Ask = Callable[..., str]


@pytest.fixture(scope="module")
def zombie(tmp_path_factory: pytest.TempPathFactory) -> StoredRun:
    return fencepost.open_run(zombie_run(tmp_path_factory.mktemp("store")))


@pytest.fixture(scope="module")
def quorum(tmp_path_factory: pytest.TempPathFactory) -> StoredRun:
    return fencepost.open_run(store_run(runs.run(SMALL_SPEC), tmp_path_factory.mktemp("store")))


def session_on(run: StoredRun, width: int | None = None) -> tuple[Session, Ask]:
    out = io.StringIO()
    session = Session(run, Printer(out, width), ProgressDisplay)

    def ask(*lines: str) -> str:
        out.seek(0)
        out.truncate()
        for line in lines:
            session.execute(line)
        return out.getvalue()

    return session, ask


def zombie_name(run: StoredRun) -> str:
    """Return the name of the deposed controller whose requests were accepted: "broker 2"."""
    return f"broker {run.events[run.violations[0]['events'][-1]].value['from']}"


def accepted_request(run: StoredRun) -> str:
    """Return the type of its first request that was accepted: "LeaderAndIsr"."""
    return str(run.events[run.violations[0]["events"][-1]].value["request"])


def test_a_session_starts_at_the_violation_and_why_explains_it(zombie: StoredRun) -> None:
    session, ask = session_on(zombie)
    session.begin()
    event = zombie.events[zombie.violations[0]["events"][-1]]
    assert session.prompt == f"{event.time_us / 1_000_000:.3f} s  {event.index + 1}/{len(zombie.events)}> "
    in_short, steps = ask("why").split("  step by step, latest first\n")
    assert f". {zombie_name(zombie)} was paused (a GC pause) from " in in_short
    first, second, *others = steps.splitlines()
    assert f"{zombie_name(zombie)} sent {accepted_request(zombie)} to " in first
    assert f"{zombie_name(zombie)} resumed and handled work that its pause had delayed" in second
    assert any(f"{zombie_name(zombie)} became the active controller in epoch 2" in line for line in others)


@pytest.mark.parametrize("kind", ["event", "message", "election", "partition"])
def test_back_undoes_next(zombie: StoredRun, kind: str) -> None:
    session, ask = session_on(zombie)
    ask("goto 4.5s")
    places = []
    for _ in range(3):
        ask(f"next {kind}")
        places.append(session.position)
    assert len(set(map(str, places))) == 3
    assert [position.time_us for position in places] == sorted(position.time_us for position in places)
    for position in reversed(places[:-1]):
        ask(f"back {kind}")
        assert session.position == position


def test_the_heal_and_the_recovery_are_no_faults(zombie: StoredRun) -> None:
    _, ask = session_on(zombie)
    ask("goto 10m")
    assert " was paused (a GC pause) from " in ask("back fault")


def test_steps_are_chosen_by_words(zombie: StoredRun) -> None:
    _, ask = session_on(zombie)
    zombie_node = zombie_name(zombie)
    assert f"{zombie_node} was paused (a GC pause) from " in ask("next fault pause")
    output = ask(f"n message leaderandisrrequest {zombie_node.replace(' ', '-')}")
    assert zombie_node in output
    assert "LeaderAndIsrRequest: controller id" in output
    assert ", isr [" in output, "the parts of a message are not cut"
    assert "orders-1" in ask("b partition orders-1")


def test_stale_views_are_shown_with_the_actual_value(zombie: StoredRun) -> None:
    _, ask = session_on(zombie)
    node, controller = zombie_name(zombie), zombie.at("violation").controller
    shown = ask("goto violation", f"show {node}")
    assert f"sees as controller  {node[-1]} (actual {controller})" in shown
    assert f"{accepted_request(zombie)}Response" in shown.partition("in flight")[2]
    assert "not synced  " in shown
    assert "(actual " in next(line for line in shown.splitlines() if line.startswith("  orders-1"))
    rows = {line[2:10]: line for line in ask("show orders-1").splitlines()}
    assert "(actual " in rows[node]
    assert "(actual " not in rows[f"broker {zombie.at('violation').partition('orders-1').leader}"]
    assert "paused" in ask("goto 9s", f"show {node[-1]}")
    cluster = {line[2:10]: line for line in ask("show").splitlines()}
    assert cluster[node].endswith(f"  {node[-1]} (actual {controller})")
    assert cluster["orders-1"].endswith(node[-1])
    killed = zombie.at("4.9s").controller
    assert f"broker {killed}  down" in ask("goto 6s", f"show broker-{killed}")
    assert ask("show controller") == ask(f"show broker {killed}"), "its session has not expired yet"
    assert f"broker {killed} is down" in ask("show orders-0")


def test_what_changed_between_two_moments(zombie: StoredRun) -> None:
    _, ask = session_on(zombie)
    assert "  orders-0  leader" in ask("diff 4.9s 9s orders-0")
    changes = ask("goto 9s", "diff 4s orders-1 broker-1")
    assert "broker 1, orders-1  " in changes
    assert "orders-0" not in changes
    assert "no difference" in ask("diff 9s 9s")


def test_kafkas_own_tools(zombie: StoredRun, quorum: StoredRun) -> None:
    _, ask = session_on(zombie)
    isr = ",".join(map(str, zombie.at("9s").partition("orders-1").isr))
    decided = ask("goto 9s", "kafka-topics.sh --describe --topic orders")
    assert decided.splitlines()[-1].endswith(f"  Isr: {isr}  Elr: N/A  LastKnownElr: N/A")
    assert re.match(
        r"Topic: orders  TopicId: \w{16}  PartitionCount: 2  ReplicationFactor: \d  Configs: ?$",
        decided.splitlines()[-3],
    )
    assert "  Configs: cleanup.policy=compact\n" in ask("kafka-topics --describe --topic __consumer_offsets")
    believed = ask(f"kafka-topics --describe --topic=orders --bootstrap-server {zombie_name(zombie)[-1]}")
    assert believed.splitlines()[-1] != decided.splitlines()[-1]
    ask("goto 4.9s")
    heads, *rows = ask("kafka-consumer-groups --describe --all-groups").splitlines()
    assert heads.split() == [
        "GROUP",
        "TOPIC",
        "PARTITION",
        "CURRENT-OFFSET",
        "LOG-END-OFFSET",
        "LAG",
        "CONSUMER-ID",
        "HOST",
        "CLIENT-ID",
    ]
    assert [row.split()[:3] for row in rows] == [["billing", "orders", "0"], ["billing", "orders", "1"]]
    assert rows[0].split()[6].startswith("member-")
    _, ask = session_on(quorum)
    ask("goto 800ms")
    orders = ask("kafka-topics --describe")
    assert orders.splitlines()[-1].rstrip().endswith("  Elr:   LastKnownElr:")
    assert orders == ask("kafka-topics --describe --bootstrap-server 1")
    status = dict(line.split(":", 1) for line in ask("kafka-metadata-quorum describe --status").splitlines())
    assert (status["LeaderId"].strip(), status["CurrentVoters"].strip()) == ("101", '[{"id": 101}]')
    replication = ask("kafka-metadata-quorum describe --replication").splitlines()
    assert [line.split()[-1] for line in replication] == ["Status", "Leader", "Observer"]


def test_what_if(zombie: StoredRun) -> None:
    _, ask = session_on(zombie)
    assert f"s  {zombie_name(zombie)} was paused (a GC pause) from " in ask("faults").splitlines()[1]
    output = ask("goto 7s", "what-if without 1")
    assert "from 7.000 s on, without fault 1 (pause)" in output
    assert "original  INVALID  EpochFencing" in output
    assert "changed   VALID" in output
    assert f"changed    7.000 s  {zombie_name(zombie)} resumed after a pause" in output
    output = ask("what-if min.insync.replicas=1")
    assert "changed   INVALID  EpochFencing" in output
    assert "min isr 2" in output
    assert "min isr 1" in output


def test_what_if_does_not_clear_an_application(tmp_path: Path) -> None:
    with LiveCluster(brokers=1, controllers=1, topics=["orders"]) as live:
        live.produce("orders", b"order")
    (result := live.result()).store(tmp_path, "live", with_records=True)
    _, ask = session_on(fencepost.open_run(result.data["run_directory"]))
    assert "changed   UNKNOWN" in ask("goto start", "what-if replica.lag.time.max.ms=5000")


def test_why_a_broker_leads(zombie: StoredRun, quorum: StoredRun) -> None:
    for run, partition in ((zombie, "orders-1"), (quorum, "orders-0")):
        _, ask = session_on(run)
        _, decision, *_ = ask(f"next event became-the-leader {partition}", "why").splitlines()
        assert " wrote leader " in decision
        assert f" for {partition} " in decision


def test_a_fault_has_no_cause_in_the_run(zombie: StoredRun) -> None:
    _, ask = session_on(zombie)
    assert "scheduled before the run" in ask("next fault", "why")


def test_a_run_in_which_the_model_crashed(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("fencepost.model.client.consumer.Consumer.make_member", lambda *_: {}["broken"])
    poll = {"at_us": 500_000, "client": 0, "f": "poll", "group": "billing", "topics": ["orders"]}
    run = fencepost.open_run(store_run(runs.run(replace(SMALL_SPEC, workload=[poll])), tmp_path))
    _, ask = session_on(run)
    assert "the model crashed at the end of this run" in run.notes[0]
    assert "process 0 invoked poll" in ask("goto end", "show", "back")


def test_results_that_name_an_event_that_is_not_there(quorum: StoredRun, tmp_path: Path) -> None:
    shutil.copytree(quorum.run_directory, tmp_path / "run")
    results = json.loads((tmp_path / "run" / "results.json").read_text())
    results["violations"] = [{"rule": "R", "message": "m", "time_us": 1, "events": [len(quorum.events)]}]
    (tmp_path / "run" / "results.json").write_text(json.dumps(results))
    with pytest.raises(InputError, match=f"its results were changed: they name event {len(quorum.events)} of "):
        fencepost.open_run(tmp_path / "run")


def test_why_a_record_was_acknowledged(quorum: StoredRun) -> None:
    _, ask = session_on(quorum)
    _, confirmed, asked = ask("next event process-0 completed produce", "why").splitlines()
    assert "broker 1 acknowledged [p0-0] in orders-0" in confirmed
    assert "process 0 invoked produce orders-0" in asked


@pytest.mark.parametrize(
    ("line", "words"),
    [
        ("jump 3", "jump: no such command"),
        ("goto", "give a destination"),
        ("goto soon", "'soon' is not a duration"),
        ("goto #99999", "events are numbered from #0 to #"),
        ("goto 'x", "no closing quotation"),
        ("why not", "give the number of causes"),
        ("show broker-9", "no such node, partition, group or transactional id now"),
        ("next fault comet", "there is no fault matching comet after this"),
        ("back fault", "there is no fault before this"),
        ("messages", "no matching message was sent up to this point"),
        ("diff", "give a time"),
        ("what-if without 99", "give `without` and a fault's number"),
        ("what-if min.insync=1", "the model has no such property; did you mean min.insync.replicas"),
        ("what-if min.insync.replicas=many", "min.insync.replicas"),
        ("kafka-topics --delete", "the debugger accepts --describe, --topic, --bootstrap-server"),
        ("kafka-topics --describe --topic nope", "does not exist"),
        ("kafka-topics --bootstrap-server localhost:9092", "this is not a running broker"),
        ("kafka-consumer-groups --describe --group nope", "no broker coordinates this group"),
        ("kafka-metadata-quorum describe", "has no quorum"),
    ],
)
def test_an_invalid_command_gives_a_one_line_error(zombie: StoredRun, line: str, words: str) -> None:
    _, ask = session_on(zombie)
    with pytest.raises(InputError) as refused:
        ask(line)
    assert words in str(refused.value)
    assert "\n" not in str(refused.value)


def test_lines_from_a_pipe(
    zombie: StoredRun, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    command: Command = in_process(monkeypatch, capsys)
    monkeypatch.setattr("sys.stdin", io.StringIO("# a comment\n\nwhy 1\nquit\nnonsense\n"))
    code, out, err = command("debug", zombie.run_directory)
    assert (code, err) == (0, "")
    assert f"{zombie_name(zombie)} sent {accepted_request(zombie)} to " in out
    monkeypatch.setattr("sys.stdin", io.StringIO("nonsense\ngoto 1s\n"))
    code, out, err = command("replay", "--interactive", zombie.run_directory)
    assert (code, err.splitlines()[0].partition(";")[0]) == (254, "fencepost: line 1: nonsense: no such command")
    assert "1.000 s" in out
    assert command("replay", "--interactive", "--json")[0] == 254


@pytest.fixture
def typed(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Callable[[Session, str], None]]:
    """Types keys at a terminal."""
    monkeypatch.setattr("click.get_app_dir", lambda _: str(tmp_path / "settings"))

    def type_(session: Session, keys: str) -> None:
        with create_pipe_input() as keyboard, create_app_session(input=keyboard, output=DummyOutput()):
            keyboard.send_text(keys)
            terminal.run_interactive(session)

    return type_


def test_at_a_terminal(
    zombie: StoredRun, typed: Callable[[Session, str], None], tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    session, _ = session_on(zombie)
    typed(session, "goto violation\rnonsense\rnext\r\rquit\r")
    assert session.is_over
    assert session.position.events == zombie.violations[0]["events"][-1] + 3
    assert "nonsense: no such command" in capsys.readouterr().out
    assert "+next" in (tmp_path / "settings" / "debug-history").read_text()


def test_every_observation_has_a_sentence(zombie: StoredRun) -> None:
    history_index = HistoryIndex(zombie.header, zombie.events)
    output = {
        f: event_sentence(Event(0, 0, "observe", f, node=1, key="orders-0", value={"records": []}), history_index)
        for f in OBSERVATIONS
    }
    assert [f for f, sentence in output.items() if sentence == f"broker 1: {f.replace('-', ' ')}"] == []


def test_names_complete(zombie: StoredRun) -> None:
    session, ask = session_on(zombie)
    ask("goto 9s")
    assert {"next", "what-if", "kafka-topics"} <= set(session.completions([]))
    assert {"fault", "broker-2", "orders-0"} <= set(session.completions(["next"]))
    assert {"zookeeper-201", "client-0", "orders-1"} <= set(session.completions(["show"]))
    assert "--topic" in session.completions(["kafka-topics"])
    assert not list(session.completions(["nonsense"]))
    completions = terminal.SessionCompleter(session).get_completions(Document("goto vi"), CompleteEvent())
    assert [(one.text, one.start_position) for one in completions] == [("violation ", -2)]


def test_messages_are_wrapped_and_not_cut(zombie: StoredRun) -> None:
    narrow, wide = (session_on(zombie, width)[1]("goto violation", "messages UpdateMetadata") for width in (80, None))
    assert max(map(len, wide.splitlines())) > 160
    assert narrow.partition("  arrived")[2].split() == wide.partition("  arrived")[2].split() != []


def test_on_a_narrow_terminal(zombie: StoredRun) -> None:
    _, ask = session_on(zombie, 80)
    shown = ask("goto violation", "why 20", "show broker-2", "messages", "diff 1s", "help", "faults")
    assert max(map(len, shown.splitlines())) <= 80


@pytest.mark.parametrize("name", ["CreateTopics", "CreateTopicsRequest", "CreateTopicsResponse"])
def test_a_message_is_found_by_kafkas_name(quorum: StoredRun, name: str) -> None:
    _, ask = session_on(quorum)
    ask("goto end")
    assert name in ask(f"back message {name}")
