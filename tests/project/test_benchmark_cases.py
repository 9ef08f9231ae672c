"""The benchmark beside Porcupine finds the data files of a checkout."""

from pathlib import Path

from benchmarks.cases import porcupine_data


def test_data_files_are_judged_but_for_empty_ones(tmp_path: Path) -> None:
    for name, text in (
        ("jepsen/etcd_094.log", "INFO  jepsen.util - 0\t:invoke\t:read\tnil\n"),
        ("jepsen/etcd_095.log", ""),
        ("kv/c01-ok.txt", ""),
    ):
        path = tmp_path / "test_data" / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(text, encoding="utf-8")
    found = porcupine_data(tmp_path)
    assert [case.name for case in found] == ["etcd_094", "kv c01-ok", "kv c01-ok, as one object"]
    assert len(found[0].make()) == 1
