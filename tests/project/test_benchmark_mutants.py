"""The mutation benchmark changes code only in a forked process, and keeps its outcomes apart."""

import importlib.util
import json
import os
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from benchmarks.mutants.__main__ import main
from benchmarks.mutants.mutations import GUARD, REACHED, mutants_of, mutated, with_probes
from benchmarks.mutants.patching import LoadedCode
from benchmarks.mutants.processes import limit_cpu, run_forked
from benchmarks.mutants.reach import SETTINGS, label, listed_reasons, measure
from benchmarks.mutants.search import Outcome, baselines, try_mutants
from benchmarks.mutants.settings import FILE, modelled_settings, varied_settings
from benchmarks.mutants.timers import timers_in
from fencepost.harness.spec.generated_cluster import with_generated_cluster
from fencepost.harness.spec.run_spec import RunSpec
from fencepost.model.broker import partition_log

SOURCE = """\
class Base:
    def append(self, record):
        self.records.append(record)

class Log(Base):
    def __init__(self):
        self.records = []
        self.ends = []

    def append(self, record):
        end = len(self.records)
        if end < 2 and record is not None:
            super().append(record)
            self.ends.append(len(self.records))

def fill(records):
    log = Log()
    for record in records:
        log.append(record)
    return log.records, log.ends
"""
MUTANTS = {mutant.name.removeprefix("log.py:"): mutant for mutant in mutants_of("log.py", SOURCE)}


@pytest.fixture
def module(tmp_path: Path, small_heap: None) -> Any:
    path = tmp_path / "log.py"
    path.write_text(SOURCE, encoding="utf-8")
    spec = importlib.util.spec_from_file_location("log", path)
    loaded = importlib.util.module_from_spec(spec)
    spec.loader.exec_module(loaded)
    return loaded


def test_new_variables_and_constructors_are_not_mutated() -> None:
    assert list(MUTANTS) == [
        "3:8:drop",
        "12:11:boundary",
        "12:23:negate",
        "13:12:drop",
        "13:12:swap",
        "14:12:drop",
        "19:8:drop",
    ]
    assert MUTANTS["12:11:boundary"].diff == "- end < 2\n+ end <= 2"


@pytest.mark.parametrize(
    ("name", "expected"),
    [
        ("12:11:boundary", (["a", "b", "c"], [1, 2, 3])),
        ("12:23:negate", ([], [])),
        ("13:12:drop", ([], [0, 0, 0])),
        ("13:12:swap", (["a", "b"], [0, 1])),
    ],
)
def test_a_mutant_changes_the_loaded_function_but_not_its_file(module: Any, name: str, expected: Any) -> None:
    LoadedCode({"log.py": module}).apply(MUTANTS[name])
    assert module.fill("abc") == expected
    assert Path(module.__file__).read_text(encoding="utf-8") == SOURCE


def test_probes_keep_the_behaviour_and_a_boundary_needs_equal_values(module: Any) -> None:
    names = list(MUTANTS)
    reached: set[int] = set()
    LoadedCode({"log.py": module}).add_probes(list(MUTANTS.values()), reached.add)
    assert module.fill([None]) == ([], [])
    assert {names[index] for index in reached} == {"12:23:negate", "19:8:drop"}
    assert module.fill("abc") == (["a", "b"], [1, 2])
    assert len(reached) == len(names)


def test_a_task_that_loops_or_dies_keeps_its_results_and_its_place() -> None:
    def loops() -> Iterator[str]:
        yield "before the loop"
        limit_cpu(0.05)
        while True:
            pass

    def dies() -> Iterator[str]:
        yield "before the exit"
        os._exit(3)

    looped, died, ended = run_forked([loops, dies, lambda: [1, 2]], jobs=2)
    assert (looped.values, looped.timed_out) == (["before the loop"], True)
    assert (died.values, died.timed_out, died.exit_code) == (["before the exit"], False, 3)
    assert (ended.values, ended.exit_code) == ([1, 2], 0)


@pytest.mark.soak
def test_outcomes_are_kept_apart() -> None:
    code = LoadedCode({"log.py": partition_log})
    drops = {(one.function, one.before): one for one in code.mutants() if one.operator == "drop"}
    # A mutant that hangs is UNKNOWN too, but whether it does depends on the machine's speed.
    [crash] = (one for one in code.mutants() if (one.function, one.before) == ("next_batch", "keys is None"))
    expected = {
        drops["append_as_leader", "self._append(batch)"]: Outcome.CAUGHT,
        crash: Outcome.UNKNOWN,
        drops[
            "complete_waiting",
            "self.waiting = [entry for entry in self.waiting if self.high_watermark < entry.required_offset]",
        ]: Outcome.SURVIVED,
        drops["append_as_leader", "self._flush_if_due(batch.base_offset)"]: Outcome.UNCHANGED,
        drops["_flush_if_due", "self.log.flush_blocking(from_offset)"]: Outcome.UNREACHED,
    }
    mutants = list(expected)
    recorded = baselines(code, mutants, [RunSpec(1, duration_us=1_000_000, faults=[])], 1, print)
    assert {result.mutant: result.outcome for result in try_mutants(code, mutants, recorded, 1, jobs=1)} == expected


@pytest.mark.parametrize("arguments", [["--mutant", "model/raft/voters.py:1:0:drop"], ["--runs", "0"]])
@pytest.mark.usefixtures("small_heap")
def test_bad_options_are_refused(arguments: list[str], capsys: pytest.CaptureFixture[str]) -> None:
    with pytest.raises(SystemExit):
        main(["--only", "model/raft/voters.py", *arguments])
    assert arguments[1] in capsys.readouterr().err


@pytest.mark.soak
def test_the_command_reports_every_mutant(capsys: pytest.CaptureFixture[str]) -> None:
    main(["--only", "model/raft/election.py", "--seeds", "1", "--count", "3", "--json"])
    report = json.loads(capsys.readouterr().out)
    assert sum(report["counts"].values()) == len(report["mutants"]) == 3
    assert {one["file"] for one in report["mutants"]} == {"model/raft/election.py"}


def test_a_guard_is_probed_inside_and_removed_without_its_condition() -> None:
    source = "def half(numbers):\n    if (last := numbers.pop()) % 2:\n        return None\n    return last // 2\n"
    [guard] = mutants_of("half.py", source)
    entered: list[int] = []
    probed, removed = {REACHED: entered.append}, {}
    exec(compile(with_probes(source, {7: guard}), "half.py", "exec"), probed)
    exec(compile(mutated(source, guard), "half.py", "exec"), removed)
    assert (probed["half"]([4]), entered) == (2, [])
    assert (probed["half"]([5]), entered) == (None, [7])
    assert removed["half"]([5]) == 2


def test_each_listed_guard_timer_and_setting_exists() -> None:
    listed, root = listed_reasons(), Path(__file__).parents[2]
    files = {table for table, _ in listed} - {SETTINGS}
    mutants = (mutant for file in files for mutant in mutants_of(file, (root / file).read_text("utf-8")))
    known = {(mutant.file, label(mutant)) for mutant in mutants if mutant.operator == GUARD}
    known |= {(file, site.label) for file in files for site in timers_in(file)}
    known |= {(SETTINGS, str(setting)) for setting in modelled_settings()}
    assert listed.keys() - known == set()


def test_default_seeds_vary_each_setting_of_the_servers_files_or_it_has_a_reason() -> None:
    specs = (RunSpec(seed, mode, draws_cluster=True) for mode in ("kraft", "zk") for seed in range(500))
    varied = set().union(*(varied_settings(with_generated_cluster(spec)) for spec in specs))
    constant = {str(setting) for setting in modelled_settings() if setting.level == FILE and setting not in varied}
    listed = {name for table, name in listed_reasons() if table == SETTINGS and name.startswith(FILE)}
    assert constant == listed, "give it values in harness/spec/setting_ranges.py, or a reason in unreachable.toml"


def test_a_call_without_a_delay_is_no_timer() -> None:
    labels = {site.label for site in timers_in("model/broker/fetcher.py")}
    assert "_on_response: timer self._fetch" in labels
    assert "add: timer self._fetch" not in labels


@pytest.mark.soak
def test_reach_lists_only_the_guards_that_were_not_entered() -> None:
    reach = measure(LoadedCode({"model/broker/partition_log.py": partition_log}), 0, 0.01, 1, print)
    assert reach.seeds == {"kraft": 1, "zk": 1, "migration": 1}
    assert 0 < len(reach.entered.keys() & reach.guards) < len(reach.guards)
    assert reach.timers
    assert reach.pairs
    shown = "\n".join(reach.lines())
    assert all((f":{one.line} " in shown) != (one in reach.entered) for one in reach.guards)
