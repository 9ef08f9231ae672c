"""`fencepost convert` writes what Knossos, Elle and Jepsen read, and reading it back gives the same history."""

import io
from pathlib import Path

import pytest
from suite.command_line import Command, in_process

from fencepost.histories.formats import read_operations, write_edn, write_json_lines
from fencepost.histories.formats.in_order import as_in_jepsen, in_order

EDN = """{:index 0, :type :invoke, :process 0, :f :txn, :value [[:append :x 1] [:r 9 nil]]}
{:index 1, :time 7, :type :ok, :process 0, :f :txn, :value {0 10, "a" :b, :c ":d", [1 :x] "e"}, :error [:timeout "x"]}
{:index 2, :type :info, :process :nemesis, :f [:db :kill], :value {"n1" :killed}}
"""


def written(text: str, to: str) -> str:
    file = io.StringIO()
    ops = in_order(read_operations(io.BytesIO(text.encode())))
    write_edn(as_in_jepsen(ops), file) if to == "edn" else write_json_lines(ops, file)
    return file.getvalue()


def test_edn_comes_back_as_it_was() -> None:
    assert written(EDN, "edn") == EDN
    assert written(written(EDN, "jsonl"), "edn") == EDN
    elements = EDN.replace('"e"', "#{1 2}")
    assert written(elements, "edn") == elements


@pytest.mark.parametrize(
    ("json", "edn"),
    [
        (
            '{"type":"ok","f":"txn","value":[["w","x",2],["r","x",null]]}',
            '{:type :ok, :f :txn, :value [[:w "x" 2] [:r "x" nil]]}',
        ),
        (
            '{"type":"ok","f":"transfer","value":{"from":0,"to":1}}',
            "{:type :ok, :f :transfer, :value {:from 0, :to 1}}",
        ),
        ('{"type":"ok","f":"read","value":{"0":10,"1":9}}', "{:type :ok, :f :read, :value {0 10, 1 9}}"),
        (
            '{"type":"ok","f":"read all","value":":a b","Rack ID":7}',
            '{:type :ok, :f "read all", :value ":a b", "Rack ID" 7}',
        ),
        ('{"type":"info","f":"read","error":":timeout"}', "{:type :info, :f :read, :value nil, :error :timeout}"),
    ],
)
def test_json_strings_become_keywords_by_position(json: str, edn: str) -> None:
    assert written(json, "edn") == edn.replace("{", "{:index 0, ", 1) + "\n"


def test_whole_operations_become_events_in_order() -> None:
    text = """{"ClientId": 0, "Call": 6, "Return": 9, "Input": {"op": "read"}, "Output": 1}
{"ClientId": 0, "Call": 1, "Return": 6, "Input": {"op": "write", "value": 1}, "Output": {}}
"""
    assert [
        line.partition(":type ")[2].partition(", :process-name")[0].rstrip("}")
        for line in written(text, "edn").splitlines()
    ] == [
        ":invoke, :process 0, :f :write, :value 1",
        ":invoke, :process 1, :f :read, :value nil",
        ":ok, :process 0, :f :write, :value 1",
        ":ok, :process 1, :f :read, :value 1",
    ]


def test_a_process_is_a_number_and_ends_with_info() -> None:
    steps = (("a", "invoke", 1), ("b", "invoke", 2), ("a", "info", "null"), ("a", "invoke", 3), ("b", "ok", "null"))
    text = "".join(
        f'{{"process":"{process}","type":"{type_}","f":"write","value":{value}}}\n' for process, type_, value in steps
    )
    ops = as_in_jepsen(in_order(read_operations(io.BytesIO(text.encode()))))
    assert [(op.process, op.value, op.extra) for op in ops] == [
        (0, 1, {"process-name": "a"}),
        (1, 2, {"process-name": "b"}),
        (0, 1, {"process-name": "a"}),
        (2, 3, {"process-name": "a"}),
        (1, 2, {"process-name": "b"}),
    ]


def test_skipped_input_is_reported(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    path = tmp_path / "jepsen.log"
    path.write_text("INFO  jepsen.core - up\nINFO  jepsen.util - 0\t:invoke\t:read\tnil\n")
    fencepost: Command = in_process(monkeypatch, capsys)
    code, out, err = fencepost("convert", path, "--to", "edn")
    assert (code, out) == (0, "{:index 0, :type :invoke, :process 0, :f :read, :value nil}\n")
    assert err.startswith("note: 1 line holds no operation and is skipped, first line 1: 'INFO")
