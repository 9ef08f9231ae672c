"""Files saved by Windows editors, spreadsheets and old Macs are decoded correctly."""

import io
import json
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest

from fencepost.harness.search.soak import read_ledger
from fencepost.histories.errors import InputError
from fencepost.histories.formats import read_operations
from fencepost.histories.history import read_history, write_history
from fencepost.histories.store import read_json
from fencepost.model.configuration.properties_file import read_properties_file

#: The encodings and line ends to test.
SAVED: dict[str, Callable[[str], bytes]] = {
    "UTF-8": str.encode,
    "byte-order mark": lambda text: text.encode("utf-8-sig"),
    "CRLF": lambda text: text.replace("\n", "\r\n").encode("utf-8-sig"),
    "UTF-16": lambda text: text.replace("\n", "\r\n").encode("utf-16"),
    "UTF-16, big-endian": lambda text: ("\ufeff" + text).encode("utf-16-be"),
}
OPERATIONS = {
    "jsonl": '{"type": "invoke", "f": "swap", "value": "\u00e9"}\n{"type": "ok", "f": "swap", "value": "\u00e9"}\n',
    "edn": '{:type :invoke, :f :swap, :value "\u00e9"}\n{:type :ok, :f :swap, :value "\u00e9"}\n',
    "intervals": '{"call": 1, "return": 2, "input": {"op": "swap", "value": "\u00e9"}, "output": "\u00e9"}\n',
    "log": 'INFO  jepsen.util - 0\t:invoke\t:swap\t"\u00e9"\nINFO  jepsen.util - 0\t:ok\t:swap\t"\u00e9"\n',
}


@pytest.fixture(params=SAVED)
def save(request: pytest.FixtureRequest, tmp_path: Path) -> Callable[[str], Path]:
    """Writes a text into a file in one of these ways."""

    def write(text: str) -> Path:
        path = tmp_path / "file"
        path.write_bytes(SAVED[request.param](text))
        return path

    return write


def test_json(save: Callable[[str], Path]) -> None:
    assert read_json(save('{\n  "about": "\u00e9"\n}\n')) == {"about": "\u00e9"}


def test_properties(save: Callable[[str], Path]) -> None:
    read = read_properties_file(save("# \u00e9\nnode.id=1\nlog.dirs=/\u00e9\n"))
    assert [(item.name, item.value) for item in read] == [("node.id", "1"), ("log.dirs", "/\u00e9")]


def test_runs(save: Callable[[str], Path]) -> None:
    file = io.StringIO()
    write_history(file, {"seed": 1}, [])
    history = read_history(save(file.getvalue()))
    assert (history.header["seed"], history.finished, history.notes) == (1, True, [])


@pytest.mark.parametrize("format_", OPERATIONS)
def test_operations(save: Callable[[str], Path], format_: str) -> None:
    operations = list(read_operations(save(OPERATIONS[format_])))
    assert [(one.type, one.f, one.value) for one in operations] == [
        ("invoke", "swap", "\u00e9"),
        ("ok", "swap", "\u00e9"),
    ]


def test_operations_with_the_line_ends_of_old_macs() -> None:
    text = OPERATIONS["log"].replace("\n", "\r").encode()
    assert len(list(read_operations(io.BytesIO(text)))) == 2


def test_ledgers(tmp_path: Path) -> None:
    line: dict[str, Any] = {
        "commit": "c",
        "mode": "zk",
        "first": 0,
        "seeds": 1,
        "verdicts": {},
        "failing": [],
        "digest": "",
    }
    path = tmp_path / "soak.jsonl"
    path.write_bytes((json.dumps(line) + "\r\n").encode("utf-8-sig"))
    assert [batch.mode for batch in read_ledger(path).batches] == ["zk"]


def test_a_binary_file_is_reported(tmp_path: Path) -> None:
    path = tmp_path / "file"
    path.write_bytes(b'{"about": "\xe9"}')
    with pytest.raises(InputError, match="not text in UTF-8 or UTF-16; save it as UTF-8"):
        read_json(path)
