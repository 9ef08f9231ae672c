"""The benchmarks beside Porcupine and AWDIT."""

import re
from pathlib import Path

import pytest

from benchmarks import isolation, linearizability
from benchmarks.cases import porcupine_data
from benchmarks.linearizability import Measured, totals_line


@pytest.mark.parametrize("folder", [".", "test_data"])
def test_data_files_are_checked_unless_they_are_empty(tmp_path: Path, folder: str) -> None:
    for name, text in (
        ("jepsen/etcd_094.log", "INFO  jepsen.util - 0\t:invoke\t:read\tnil\n"),
        ("jepsen/etcd_095.log", ""),
        ("kv/c01-ok.txt", ""),
    ):
        path = tmp_path / "test_data" / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(text, encoding="utf-8")
    found = porcupine_data(tmp_path / folder)
    assert [case.name for case in found] == ["etcd_094", "kv c01-ok", "kv c01-ok, as one object"]
    assert len(found[0].make()) == 1


def test_totals_count_only_histories_with_the_same_verdict() -> None:
    ours = Measured(0.001, 0, "valid")
    agreed = [(ours, Measured(seconds, 0, "valid")) for seconds in (0.002, 0.004, 0.024)]
    undecided = Measured(10.0, 0, "unknown")
    others = [(ours, Measured(1.0, 0, "invalid")), (ours, Measured(None, 0, "out of memory")), (undecided, undecided)]
    assert totals_line("etcd", agreed + others) == (
        "etcd: the same verdict for 3 of 6, in 3.0 ms and Porcupine's 30.0 ms; ratio 10.0, median 4.0, lowest 2.0"
    )
    assert totals_line("etcd", others) == "etcd: the same verdict for 0 of 3"


def test_a_folder_without_histories_is_refused(tmp_path: Path) -> None:
    with pytest.raises(SystemExit, match="give Porcupine's folder test_data"):
        linearizability.main(["--porcupine", str(tmp_path)])


@pytest.mark.soak
@pytest.mark.needs("go")
@pytest.mark.parametrize(("read", "verdict"), [(1, "valid"), (2, "invalid")])
def test_the_pinned_porcupine_checks_a_history(tmp_path: Path, read: int, verdict: str) -> None:
    events = [":invoke\t:write\t1", ":ok\t:write\t1", ":invoke\t:read\tnil", f":ok\t:read\t{read}"]
    (tmp_path / "jepsen").mkdir()
    (tmp_path / "jepsen" / "one.log").write_text("".join(f"INFO  jepsen.util - 0\t{event}\n" for event in events))
    (case,) = porcupine_data(tmp_path)
    assert linearizability.measure_porcupine(linearizability.build_driver(tmp_path), case, 10).verdict == verdict


@pytest.mark.parametrize("name", [".", "missing", "text"])
def test_awdit_must_be_an_executable(tmp_path: Path, name: str) -> None:
    (tmp_path / "text").touch()
    with pytest.raises(SystemExit, match="not an executable file"):
        isolation.main(["--awdit", str(tmp_path / name)])


def compare_with_program(folder: Path, output: str) -> None:
    program = folder / "awdit"
    program.write_text(f"#!/bin/sh\necho {output}\n")
    program.chmod(0o755)
    isolation.main(["--awdit", str(program), "--weak", "50", "--exact", "0", "--runs", "1"])


def test_a_program_without_a_verdict_gets_no_ratio(tmp_path: Path) -> None:
    with pytest.raises(SystemExit, match="printed no verdict"):
        compare_with_program(tmp_path, "usage")


@pytest.mark.soak
def test_each_weak_level_stands_beside_awdit(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    compare_with_program(tmp_path, "Consistent.")
    assert len(re.findall(r" VALID +AWDIT .* Consistent", capsys.readouterr().out)) == 8
