"""`fencepost exec --sweep`, mostly with the service of `examples/mistakes`."""

import json
import pickle
import shlex
import shutil
import sys
from collections.abc import Iterator
from contextlib import nullcontext
from dataclasses import replace
from functools import reduce
from pathlib import Path
from typing import Any

import pytest
from programs.sweep_cases import assert_can_be_shrunk
from reports.reported import reported
from suite.browser import opened
from suite.command_line import Command, in_process
from suite.locations import ROOT

from fencepost.checkers.core.gaps import Gap, GapKind
from fencepost.harness.cli.commands.application import command as application
from fencepost.harness.cli.commands.campaign import output as campaign_output
from fencepost.harness.runtime.progress_listener import NO_PROGRESS
from fencepost.harness.search.cases import StorePolicy
from fencepost.harness.search.outcome import SeedOutcome
from fencepost.harness.search.results import Campaign
from fencepost.harness.tools.applications.cluster.scripted_services import fitted
from fencepost.harness.tools.applications.cluster.topic_access import new_record
from fencepost.harness.tools.applications.deployment.building import describe
from fencepost.harness.tools.applications.deployment.cluster_plan import LiveClusterPlan
from fencepost.harness.tools.applications.deployment.description import Service
from fencepost.harness.tools.applications.deployment.input_mutations import without_fields
from fencepost.harness.tools.applications.deployment.scenarios import SCENARIOS
from fencepost.harness.tools.applications.deployment.script import script_from_json, script_to_json
from fencepost.harness.tools.applications.results.client_bugs import BUG_IDS
from fencepost.harness.tools.applications.running import real_time
from fencepost.harness.tools.applications.running.exec_result import CaseState
from fencepost.harness.tools.applications.running.plan import ApplicationPlan
from fencepost.harness.tools.applications.running.series import run_without_faults
from fencepost.harness.tools.applications.sweep.cases import Area, Proof, Row, SweepCase
from fencepost.harness.tools.applications.sweep.cells import Cell, run_case
from fencepost.harness.tools.applications.sweep.grid import Grid
from fencepost.harness.tools.applications.sweep.hints import Hint
from fencepost.harness.tools.applications.sweep.input_cases import UNUSUAL, read_never
from fencepost.harness.tools.applications.sweep.order import in_turns, is_quick
from fencepost.harness.tools.applications.sweep.planner import SweepPlanner, watching_script
from fencepost.harness.tools.applications.sweep.quick import with_short_waits, within_budget
from fencepost.harness.tools.applications.sweep.reach import why_not_reached
from fencepost.harness.tools.applications.sweep.words import grid_lines, mark_of
from fencepost.harness.tools.applications.virtual.launch import close_fork_servers
from fencepost.harness.tools.applications.virtual.virtual_time import in_virtual_time
from fencepost.nemesis.core.faults import Fault, Trigger

pytest.importorskip("aiokafka")

EXAMPLE = ROOT / "examples" / "mistakes"
ONE_BROKER = ("--brokers", "1", "--controllers", "1", "--expect", "each")
SMALL = (*ONE_BROKER, "--duration", "4s", "--jobs", "1")


@pytest.fixture
def fencepost(tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capfd: pytest.CaptureFixture[str]) -> Iterator[Command]:
    monkeypatch.chdir(shutil.copytree(EXAMPLE, tmp_path / "example"))
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path / "state"))
    monkeypatch.setenv("PATH", str(Path(sys.executable).parent), prepend=":")
    yield in_process(monkeypatch, capfd)
    close_fork_servers()


def sweep(fencepost: Command, *options: str, switch: str = "", config: str = ".") -> dict[str, Any]:
    _, out, err = fencepost(
        "exec", "--sweep", "--json", "--config", config, *options, "--", "python", "service.py", *switch.split()
    )
    assert out, err
    return json.loads(out)


class Planned:
    """The first round of the careful service, without its runs."""

    def __init__(self, store: Path) -> None:
        work = {"topics": ["orders:2", "numbered"], "feeds": ["orders:10/s"], "pipelines": ["orders:numbered"]}
        small = {"brokers": 1, "controllers": 1, "duration": "3s", "allow": ["duplicates"], "store": store}
        deployment = describe({"command": [sys.executable, str(EXAMPLE / "service.py")], **work, **small})
        self.plan = in_virtual_time(ApplicationPlan(deployment, real_time.perform))
        watched = run_without_faults(
            self.plan, 1, lambda _: nullcontext(NO_PROGRESS), script=watching_script(deployment)
        )
        self.watched, self.reference = watched.result, watched.reference
        self.planner = SweepPlanner(self.plan, self.reference, self.watched, 1, [("tombstone", "orders")])
        self.cases = {case.name: case for case in self.planner.first_round()}
        self.restart = self.run(self.cases["instance/restart"])

    def run(self, case: SweepCase) -> Cell:
        return Cell(case, run_case(self.plan, case, StorePolicy()))


@pytest.fixture(scope="module")
def planned(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Planned]:
    with pytest.MonkeyPatch.context() as patch:
        patch.chdir(folder := tmp_path_factory.mktemp("sweep"))
        yield Planned(folder / "store")
    close_fork_servers()


def test_a_commit_after_the_rebalance_is_not_one_for_revoked_partitions(planned: Planned) -> None:
    cell = planned.run(planned.cases["revoke:numbering/commit-fails"])
    assert (cell.state, cell.reason) == (CaseState.NOT_REACHED, "the service did not take that step")


def test_the_cases_follow_from_the_requests(planned: Planned) -> None:
    assert {"Produce:numbered/final-long", "OffsetCommit:numbering/abortable-once", "input:orders/aborted"} < {
        *planned.cases
    }
    assert [name for name in planned.cases if "blocked" in name] == [
        f"blocked:numbered/{one}" for one in ("last-input", "kill", "stop")
    ]
    assert not {"Produce:numbered/abortable-once", "input:orders/tombstone", "JoinGroup:numbering/lost"} & {
        *planned.cases
    }
    second = {case.name for case in planned.planner.second_round([planned.restart])}
    assert {"LeaveGroup:numbering/lost@instance/restart", "JoinGroup:numbering/lost@instance/restart"} < second
    assert "JoinGroup:numbering/lost" in {case.name for case in planned.planner.second_round([])}


def test_the_errors_of_quick_do_not_depend_on_the_seed(planned: Planned) -> None:
    def faults(seed: int) -> list[str]:
        cases = SweepPlanner(planned.plan, planned.reference, planned.watched, seed, []).first_round()
        return [variant.what for case in filter(is_quick, cases) for variant in (case, *case.other_errors)]

    assert faults(1) == faults(2) == faults(3)
    assert "Produce:numbered gets MESSAGE_TOO_LARGE once" in faults(1)


@pytest.mark.parametrize(
    ("column", "runs", "mark"),
    [
        ("final-once", "+X", "X"),
        ("final-once", "ee", "e"),
        ("final-long", "+", "+"),
        ("final-long", "e+", "+"),
        ("final-long", "eX", "X"),
    ],
)
def test_an_exit_leads_to_the_next_error(
    planned: Planned, monkeypatch: pytest.MonkeyPatch, column: str, runs: str, mark: str
) -> None:
    outcomes = [
        SeedOutcome(1, "invalid" if run == "X" else "valid", extra={"exited": run == "e", "steps": []}) for run in runs
    ]
    monkeypatch.setattr(f"{run_case.__module__}._run_with_one_error", lambda *_: outcomes.pop(0))
    assert (mark_of([planned.run(planned.cases[f"Produce:numbered/{column}"])]), outcomes) == (mark, [])


def test_a_step_that_no_case_has_failed_in_its_phase_is_listed(planned: Planned) -> None:
    steps = [["", "Produce:numbered", "work"], ["", "Produce:numbered", "stop"], ["", "db:call", "work"]]
    cell = Cell(planned.cases["Produce:numbered/lost"], SeedOutcome(1, "valid", extra={"steps": steps}))
    untried = list(map(str, planned.planner.untried([cell])))
    assert untried == ["OffsetCommit:numbering (work)", "Produce:numbered (stop)", "db:call (recovery)"]


def test_the_most_harmful_cause_comes_first(planned: Planned) -> None:
    rules = ["ConsumerProgress", "NoReorderedWrite", "NoRepeatedInput", "NoLostWrite"]
    outcomes = (
        SeedOutcome(1, "invalid", violations=[reported({"rule": rule})], extra={"restarts": 0}) for rule in rules
    )
    grid = Grid([Cell(planned.restart.case, outcome) for outcome in outcomes])
    assert [cause.rule for cause in grid.causes()] == rules[::-1]


def test_a_sweep_has_each_scenario_that_applies(planned: Planned) -> None:
    missing = {name for name in SCENARIOS if planned.cases.keys().isdisjoint((f"scenario/{name}", f"brokers/{name}"))}
    assert missing == {"transaction-timeout", "broker-stays-down", "dependency-down", "dependency-slow", "lost-answer"}


def test_services_and_areas_take_turns_with_their_likely_and_cheap_cases_first(planned: Planned) -> None:
    cases = [replace(case, row=case.row._replace(service=name)) for name in "ab" for case in planned.cases.values()]
    ordered, quick = in_turns(cases), list(filter(is_quick, cases))
    assert sorted(case.name for case in ordered) == sorted(case.name for case in cases)
    assert all(map(is_quick, ordered[: len(quick)]))
    pairs = {(case.row.service, case.area) for case in quick}
    assert {(case.row.service, case.area) for case in ordered[: len(pairs)]} == pairs
    assert [case.row.service for case in ordered[:4]] == [*"abab"]
    assert not [case.name for case in quick if "blocked" in case.name or "long" in case.name]


@pytest.mark.parametrize(
    ("keys", "options", "chosen"),
    [
        ("", "--quick", (True, True)),
        ("", "--quick --case lost", (True, True)),
        ("quick = true", "", (True, True)),
        ("sweep = true", "--quick --no-skip-waits", (True, False)),
        ("skip-waits = false", "--quick", (True, False)),
        ("quick = true", "--sweep", (False, False)),
        ("quick = true", "--schedule lost-ack", (False, False)),
    ],
)
def test_what_is_typed_decides_about_quick_and_its_clock(
    fencepost: Command, monkeypatch: pytest.MonkeyPatch, keys: str, options: str, chosen: tuple[bool, bool]
) -> None:
    given: dict[str, Any] = {}
    Path("fencepost.toml").write_text(f'command = "true"\n{keys}')
    monkeypatch.setattr(application, "run_plan", lambda _, found: given.update(vars(found)) or 0)
    fencepost("exec", *options.split())
    assert (bool(given["quick"]), bool(given["skip_waits"])) == chosen


def test_quick_has_a_budget_for_any_number_of_calls(planned: Planned) -> None:
    usual = list(planned.cases.values())
    assert within_budget(usual, []) == list(filter(is_quick, usual))
    lost = planned.cases["Produce:numbered/lost"]
    calls = [replace(lost, row=Row("", f"db:call-{place}"), area=Area.CALL) for place in range(200)]
    other = replace(lost, row=Row("api", "db:call-1"))
    taken = within_budget([*calls, *usual, other], [Hint("", "", "call-199")])
    assert (len(taken), other in taken, calls[-1] in taken) == (40, True, True)
    assert {case.area for case in taken} == {Area.CALL, *(case.area for case in filter(is_quick, usual))}
    short = with_short_waits(taken, ApplicationPlan(planned.plan.deployment, real_time.perform))
    steps = [(old.run.script.steps, new.run.script.steps) for old, new in zip(taken, short, strict=True)]
    assert any(old != new for old, new in steps)
    assert all([step.amount_us for step in old] == [step.amount_us for step in new] for old, new in steps)
    [waiting] = [case for case in short if not case.run.removes_dead_members]
    assert waiting.column.startswith("kill")


def test_each_script_has_the_same_input_and_can_be_stored(planned: Planned) -> None:
    run_plan = LiveClusterPlan(planned.plan.deployment)
    for case in planned.cases.values():
        assert (
            sum(step.amount_us for step in fitted(case.run.script.steps, run_plan, run_plan.deployment.feeds))
            == 3_000_000
        )
        stored = json.dumps(script_to_json(case.run.script))
        assert json.dumps(script_to_json(script_from_json(json.loads(stored), UNUSUAL))) == stored
        assert_can_be_shrunk(case)


@pytest.mark.parametrize(
    "name",
    [
        "Produce:numbered/final-once",
        *(f"input:orders/{kind}" for kind in ("unparsable", "no-key", "aborted", "aborted-large", "transactional")),
    ],
)
def test_a_service_may_exit_and_may_drop_what_is_no_input(planned: Planned, name: str) -> None:
    cell = planned.run(planned.cases[name])
    assert (cell.state, cell.observed.restarts) == (CaseState.PASSED, 1 if "final" in name else 0)
    assert cell.has_only_exited == ("final" in name)


@pytest.mark.parametrize(
    ("value", "left"),
    [(b'{"id": 1}', b"{}"), (b'\0\0\0\0\7{"id": 1}', b"\0\0\0\0\7{}"), (b"order 1", b"order 1"), (None, None)],
)
def test_only_a_json_object_can_lose_its_fields(value: bytes | None, left: bytes | None) -> None:
    assert without_fields(new_record("key", value)).value == left


def test_each_unusual_input_can_be_sent_to_a_worker() -> None:
    assert pickle.loads(pickle.dumps(UNUSUAL)).keys() == UNUSUAL.keys()


def test_input_that_the_run_cannot_have_is_no_case(planned: Planned, monkeypatch: pytest.MonkeyPatch) -> None:
    assert "input:orders/flood" not in planned.cases
    assert any(limit.startswith("a flood in orders") for limit in planned.planner.limits())
    run_record = planned.watched.record
    monkeypatch.setitem(planned.watched.run.header.application, "compacted", ["orders"])
    setup = replace(run_record.setup, feeds=[replace(run_record.setup.feeds[0], headers=())])
    monkeypatch.setattr(planned.watched, "_record", replace(run_record, setup=setup))
    names = {case.name for case in SweepPlanner(planned.plan, planned.reference, planned.watched, 1, []).first_round()}
    assert planned.cases.keys() - names == {"input:orders/no-key", "input:orders/no-headers"}


def test_a_case_counts_only_if_it_has_happened(planned: Planned) -> None:
    case = planned.cases["input:orders/repeated"]
    never = Fault("kill", target="peer", duration="1s", at_point=Trigger("application:sending:EndTxn"))
    for changed in (replace(case, proofs=(Proof.MOVE,)), replace(case, run=case.run._replace(faults=[never]))):
        assert planned.run(changed).state is CaseState.NOT_REACHED


def test_what_keeps_a_sweep_from_valid(planned: Planned) -> None:
    missed, passed = SeedOutcome(1, "unknown", gaps=[Gap(GapKind.NOT_TRIGGERED, "missed")]), [planned.restart] * 3
    rare, write = (Cell(planned.cases[name], missed) for name in ("brokers/retention", "Produce:numbered/lost"))
    assert Grid([*passed, rare]).conclusion().verdict == "valid"
    assert Grid(passed, doubts=["a queue grows"]).conclusion().verdict == "unknown"
    for grid in (Grid([*passed, write]), Grid([*passed, rare, rare]), Grid(passed, stopped="interrupted"), Grid()):
        assert grid.conclusion().verdict == "unknown"


def test_failures_are_grouped_and_stay_on_the_screen(planned: Planned) -> None:
    restarts = {"Fetch:orders/kill-after": 1, "Fetch:orders/final-once": 1, "OffsetCommit:numbering/lost": 0}
    grid = Grid([Cell(case, planned.restart.outcome) for case in planned.cases.values()])
    for cell in grid.cases:
        if cell.case.name in restarts:
            cell.outcome = SeedOutcome(
                1, "invalid", violations=[reported({"rule": "R"})], extra={"restarts": restarts[cell.case.name]}
            )
    causes = {str(cause): [cell.case.column for cell in cells] for cause, cells in grid.causes().items()}
    assert causes == {"R after a restart": ["kill-after", "final-once"], "R after a failed commit": ["lost"]}
    lines = list(grid_lines(grid.rows(), 4))
    assert (len(lines), "".join(lines).count("X")) == (8, 4)
    assert max(map(len, lines)) <= 80


def test_the_table_names_each_failed_scenario(planned: Planned) -> None:
    failed = SeedOutcome(1, "invalid", violations=[reported({"rule": "R"})], extra={"restarts": 0})
    cells = [Cell(case, failed) for case in planned.cases.values() if case.row.title == "scenario"]
    lines = list(grid_lines(Grid(cells).rows(), None))
    assert len(lines) > 1
    assert max(map(len, lines)) <= 80
    assert [cell.case.column for cell in cells if cell.case.column not in "".join(lines)] == []


@pytest.mark.parametrize(
    ("options", "words"),
    [
        ("--sweep --never tombstones", "did you mean tombstone"),
        ("--sweep --never aborted:order", "did you mean orders"),
        ("--never aborted", "use it with --sweep"),
        ("--quick --sweep", "--quick chooses its own runs"),
        ("--quick --real-kafka", "needs the simulated cluster"),
        ("python service.py --quick", "put it before the command"),
        ("--sweep --runs 3", "a sweep chooses its own runs"),
        ("--accept aiokafka-list-offset", "did you mean aiokafka-list-offsets"),
        ("python service.py --sweep", "put it before the command"),
    ],
)
def test_wrong_options_are_refused(fencepost: Command, options: str, words: str) -> None:
    code, _, err = fencepost("exec", *options.split())
    assert (code > 1, words in " ".join(err.split())) == (True, True), err


def test_the_manual_has_each_bug_that_can_be_accepted() -> None:
    page = (ROOT / "docs/findings/bugs-found-in-clients.md").read_text("utf-8")
    assert [name for name in BUG_IDS if f"`{name}`" not in page] == []


@pytest.mark.soak
def test_a_failure_has_its_command_its_replay_and_its_cell_on_the_page(fencepost: Command, tmp_path: Path) -> None:
    result = sweep(fencepost, *SMALL, "--case", "input", "--until-failure", switch="read-aborted")
    (failed,) = [case for case in result["cases"] if case["state"] == "failed"]
    assert (failed["column"], result["cases"][-1]["state"], result["gaps"]) == ("aborted", "not-run", [])
    code, out, _ = fencepost(*shlex.split(result["causes"][0]["repeat"])[1:])
    assert (code, "1 case: 1 failed" in out, "NoAbortedInput" in out) == (1, True, True)
    assert fencepost("replay", directory := failed["run_directory"])[0] == 0
    document, _ = opened(Path(result["page"]).resolve().as_uri(), tmp_path / "browser")
    assert f'href="{Path(directory).name}/report.html"' in document


@pytest.mark.soak
def test_a_sweep_that_is_cut_short_is_unknown_and_can_be_resumed(fencepost: Command) -> None:
    options = (*SMALL, "--case", "Produce/*-once", "--junit", "junit.xml")
    result = sweep(fencepost, *options, "--time-limit", "1ms")
    assert (result["verdict"], "--time-limit ended the run" in str(result["cases"])) == ("unknown", True)
    assert 'errors="2" skipped="2"' in Path("junit.xml").read_text()
    result = sweep(fencepost, *options, "--resume")
    assert (result["verdict"], result["resumed"], list(Path("store").glob("*.journal"))) == ("valid", 0, [])


def interrupt(campaign: Campaign) -> None:
    if campaign.done:
        raise KeyboardInterrupt


@pytest.mark.soak
@pytest.mark.parametrize("clock", ["--virtual-time", "--skip-waits"])
def test_no_result_is_resumed_after_an_edit(fencepost: Command, clock: str, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(campaign_output, "progress_callback", lambda *_: interrupt)
    options = (*SMALL, clock, "--case", "Produce/*-once", "--resume")
    assert [sweep(fencepost, *options)["resumed"] for _ in range(2)] == [0, 1]
    Path("service.py").write_text(Path("service.py").read_text() + "# edited")
    assert sweep(fencepost, *options)["resumed"] == 0


@pytest.mark.soak
def test_scenarios_run_at_once_and_are_resumed(fencepost: Command, monkeypatch: pytest.MonkeyPatch) -> None:
    command = (
        "exec",
        *ONE_BROKER,
        "--duration",
        "4s",
        "--schedule",
        "lost-ack,crash-before-commit,crash-after-commit",
        "--seed",
        "2",
        "--junit",
        "junit.xml",
    )
    with monkeypatch.context() as patch:
        patch.setattr(campaign_output, "progress_callback", lambda *_: interrupt)
        code, out, _ = fencepost(*command, "--jobs", "1")
    assert (code, "--resume" in out, 'errors="1" skipped="2"' in Path("junit.xml").read_text()) == (2, True, True)
    code, out, _ = fencepost(*command, "--resume", "--jobs", "2", "--until-failure")
    assert (code, "3 of 3 scenarios passed" in out, "resumed 1 scenario" in " ".join(out.split())) == (0, True, True)


@pytest.mark.soak
@pytest.mark.parametrize(
    ("mistake", "case"),
    [
        ("ignore-delivery-errors", "Produce/final-once"),
        ("wrong-rewind", "TxnOffsetCommit/abortable-once"),
        ("stale-cache", "returned-idle"),
        ("never-resume", "taken-backlog"),
        ("ignore-ledger-errors", "call-1/retriable-once"),
        ("die-of-tombstone", "tombstone"),
        ("read-aborted", "aborted"),
    ],
)
def test_each_mistake_fails_a_case_that_the_careful_service_passes(fencepost: Command, mistake: str, case: str) -> None:
    config, careful = "ledger.toml" if "ledger" in mistake else ".", "transactions" if "rewind" in mistake else ""
    results = [sweep(fencepost, "--case", case, switch=switch, config=config) for switch in (mistake, careful)]
    assert [one["verdict"] for one in results] == ["invalid", "valid"]


@pytest.mark.soak
@pytest.mark.exhaustive
@pytest.mark.parametrize(
    "switch",
    [
        *("", "transactions", "ignore-delivery-errors", "wrong-rewind", "stale-cache", "never-resume"),
        *("ignore-ledger-errors", "die-of-tombstone", "read-aborted"),
    ],
)
def test_quick_finds_each_mistake_and_passes_the_careful_service(fencepost: Command, switch: str) -> None:
    options = ("--quick", "--until-failure", "--config", "ledger.toml" if "ledger" in switch else ".")
    code, out, _ = fencepost("exec", *options, "--", "python", "service.py", *switch.split())
    assert (code, "--sweep adds" in out) == ((0, True) if switch in ("", "transactions") else (1, False)), out


#: Its argument is the kind of input of which it dies. With `blocked`, it commits after a flush that has timed out.
FRAGILE = """
import asyncio, json, os, sys
from aiokafka import AIOKafkaConsumer, AIOKafkaProducer

async def main(mistake, servers=os.environ["KAFKA_BOOTSTRAP_SERVERS"]):
    settings = {"group_id": "g", "enable_auto_commit": False}
    producer, expected = AIOKafkaProducer(bootstrap_servers=servers, enable_idempotence=True), {}
    async with producer, AIOKafkaConsumer("orders", bootstrap_servers=servers, **settings) as consumer:
        while True:
            batches = await consumer.getmany(timeout_ms=500)
            assert mistake != "flood" or sum(map(len, batches.values())) < 400
            for record in sum(batches.values(), []):
                assert mistake != "transactional" or expected.get(record.partition, record.offset) == record.offset
                assert mistake != "no-key" or record.key is not None
                assert mistake != "no-headers" or record.headers
                assert mistake != "no-fields" or json.loads(record.value)["id"]
                assert mistake != "empty" or record.value
                expected[record.partition] = record.offset + 1
                await producer.send("numbered", record.value, record.key)
            await asyncio.wait([asyncio.create_task(producer.flush())], timeout=10 if mistake == "blocked" else None)
            if batches:
                await consumer.commit()

asyncio.run(main(sys.argv[1]))
"""


@pytest.mark.soak
@pytest.mark.parametrize("kind", ["empty", "no-fields", "no-key", "no-headers", "transactional", "flood"])
def test_each_kind_of_input_fails_only_the_service_that_cannot_take_it(fencepost: Command, kind: str) -> None:
    Path("service.py").write_text(FRAGILE)
    options = ("--brokers", "1", "--controllers", "1", "--expect", "each", "--jobs", "1", "--case", kind)
    assert [sweep(fencepost, *options, switch=one)["verdict"] for one in (kind, "none")] == ["invalid", "valid"]


@pytest.mark.soak
def test_a_commit_beyond_the_end_fails_without_a_fault(fencepost: Command) -> None:
    ahead = "commit({one: records[-1].offset + 2 for one, records in batches.items()})"
    Path("service.py").write_text(FRAGILE.replace("commit()", ahead))
    code, out, _ = fencepost("exec", *SMALL[:-2], "--config", ".", "--", "python", "service.py", "none")
    assert (code, "NoCommitBeyondEnd" in out) == (1, True)


#: It keeps its position in a file. With `counts`, that is the number of its records.
OWN_POSITION = """
import asyncio, os, pathlib, signal, sys
from aiokafka import AIOKafkaConsumer, AIOKafkaProducer, TopicPartition

async def main(servers=os.environ["KAFKA_BOOTSTRAP_SERVERS"]):
    file, stop = pathlib.Path(os.environ["FENCEPOST_RUN_DIR"], "position"), asyncio.Event()
    asyncio.get_running_loop().add_signal_handler(signal.SIGTERM, stop.set)
    producer = AIOKafkaProducer(bootstrap_servers=servers)
    async with producer, AIOKafkaConsumer(bootstrap_servers=servers) as consumer:
        consumer.assign([orders := TopicPartition("orders", 0)])
        consumer.seek(orders, position := int(file.read_text()) if file.exists() else 0)
        while not stop.is_set():
            for record in (await consumer.getmany(timeout_ms=500)).get(orders, []):
                await producer.send_and_wait("numbered", record.value, record.key)
                file.write_text(str(position := 1 + (position if "counts" in sys.argv else record.offset)))

asyncio.run(main())
"""


@pytest.mark.soak
def test_a_counted_position_shows_after_gaps_and_a_restart(fencepost: Command) -> None:
    Path("service.py").write_text(OWN_POSITION)
    Path("own.toml").write_text('topic = ["orders", "numbered"]\nfeed = "orders:10/s"\npipeline = "orders:numbered"')
    options = (*SMALL, "--virtual-time", "--case", "transactional*")
    results = [sweep(fencepost, *options, switch=one, config="own.toml") for one in ("counts", "")]
    assert [[case["state"] for case in one["cases"]] for one in results] == [["passed", "failed"], ["passed"] * 2]


@pytest.mark.soak
@pytest.mark.parametrize("limit", [1_000_000, 20_000])
def test_a_seek_after_an_empty_poll_never_passes_a_large_aborted_transaction(fencepost: Command, limit: int) -> None:
    edits = {
        '"group_id": "g"': '"group_id": "g", "isolation_level": "read_committed"',
        "batches = await consumer.getmany(timeout_ms=500)": """await asyncio.sleep(0.5)
            for one in consumer.assignment() if mistake == "rewinds" else ():
                if await consumer.position(one) > expected.setdefault(one.partition, 0):
                    consumer.seek(one, expected[one.partition])
                    await asyncio.sleep(0.5)
            batches = await consumer.getmany()""",
    }
    Path("service.py").write_text(reduce(lambda text, edit: text.replace(*edit), edits.items(), FRAGILE))
    options = (*SMALL, "--recover-within", "15s", "--case", "aborted*", "--topic-config", f"max.message.bytes={limit}")
    states = [[case["state"] for case in sweep(fencepost, *options, switch=one)["cases"]] for one in ("rewinds", "no")]
    assert states == [["passed", "failed"], ["passed"] * 2]


def test_a_topic_without_aborted_records_has_no_large_aborted_transaction() -> None:
    assert read_never(["aborted"], ["orders"]) == {("aborted", "orders"), ("aborted-large", "orders")}
    assert read_never(["aborted-large"], ["orders"]) == {("aborted-large", "orders")}


@pytest.mark.soak
def test_a_commit_of_blocked_output_shows_only_when_the_service_ends(fencepost: Command) -> None:
    Path("service.py").write_text(FRAGILE)
    options = (*SMALL, "--case", "blocked/kill", "--case", "blocked/stop", "--case", "Produce/late")
    states = [[case["state"] for case in sweep(fencepost, *options, switch=one)["cases"]] for one in ("blocked", "no")]
    assert states == [["failed", "failed", "passed"], ["passed"] * 3]


@pytest.mark.soak
def test_the_commit_for_revoked_partitions_fails_too(fencepost: Command) -> None:
    listener = """class Listener(aiokafka.ConsumerRebalanceListener):
            def on_partitions_assigned(self, _): pass
            async def on_partitions_revoked(self, gone):
                try:
                    await consumer.commit({one: await consumer.committed(one) for one in gone})
                except aiokafka.errors.KafkaError:
                    await asyncio.sleep({"stuck": 9999, "slow": 80, "no": 0}[mistake] if gone else 0)
        consumer.subscribe(["orders"], listener=Listener())
        while True:"""
    service = FRAGILE.replace('"orders", ', "rebalance_timeout_ms=120_000, ").replace("while True:", listener)
    Path("service.py").write_text("import aiokafka" + service)
    options = (*ONE_BROKER, "--duration", "11s", "--jobs", "1", "--case", "commit-fails")
    verdicts = [sweep(fencepost, *options, switch=one)["verdict"] for one in ("stuck", "slow", "no")]
    assert verdicts == ["invalid", "valid", "valid"]


@pytest.mark.soak
def test_work_that_waits_for_the_next_record_shows_when_none_comes(fencepost: Command) -> None:
    edits = {
        "**settings": "max_poll_interval_ms=600_000, **settings",
        "            for record in": "            began = time.time()\n            for record in",
        "if batches:": 'if batches and (mistake == "no" or time.time() < began + 10):',
        "commit()": "commit({one: some[-1].offset + 1 for one, some in batches.items()})",
    }
    Path("service.py").write_text(
        reduce(lambda text, edit: text.replace(*edit), edits.items(), "import time" + FRAGILE)
    )
    options = (*SMALL, "--case", "last-input")
    assert [sweep(fencepost, *options, switch=one)["verdict"] for one in ("hurried", "no")] == ["invalid", "valid"]


@pytest.mark.soak
@pytest.mark.exhaustive
@pytest.mark.parametrize("switch", ["", "transactions"])
def test_the_careful_service_passes_the_whole_sweep(fencepost: Command, switch: str) -> None:
    result = sweep(fencepost, switch=switch)
    assert result["verdict"] == "valid", result["causes"] or result["gaps"]


def test_a_service_with_a_pipeline_that_no_case_can_hit_prevents_valid(planned: Planned) -> None:
    deployment = planned.plan.deployment
    api = Service(deployment.services[0].command._replace(service="api"), pipelines=deployment.expected.pipelines)
    plan = replace(planned.plan, deployment=replace(deployment, services=(*deployment.services, api)))
    cases = SweepPlanner(plan, planned.reference, planned.watched, 1, []).first_round()
    [case] = [one for one in cases if one.row.service == "api"]
    assert (case.is_required, "declare its database" in why_not_reached(case, planned.watched)) == (True, True)
