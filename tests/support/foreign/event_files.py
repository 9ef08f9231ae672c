"""Generated files of events, and the comparison of the reader in C with the one in Python.

    python tests/support/foreign/event_files.py READER SEEDS

compares them with another build of the reader, such as one with sanitizers.
"""

import gzip
import importlib.util
import io
import json
import sys
import tempfile
from collections.abc import Callable
from pathlib import Path
from random import Random
from typing import Any
from unittest import mock

from fencepost import check_history
from fencepost.checkers.linearizability import Inconsistent, Operation
from fencepost.checkers.linearizability.check import analyse
from fencepost.checkers.linearizability.models import SequentialModel
from fencepost.histories import compiled, tables
from fencepost.histories.errors import FencepostError
from fencepost.histories.foreign.operations import HistoryOp
from fencepost.histories.formats import read_operations, source, write_edn, write_json_lines
from fencepost.histories.formats.edn import Elements, Keyword, TextKey

_ATOMS = [None, True, False, 0, 1, -7, 2**63 - 2, 2**63, -(2**63), 1.0, 2.5, "", "ok", ":a", 'q"\\\n', '"k"', "é\ud7ff"]
_ERRORS = [None, "timeout", Keyword("timeout"), "not found", "mismatch", "empty", 404, 22, ["crash", "no key"]]
_EXTRAS = ["node", "version", "result", "ts", "latency_ms", "exception", "found", "owner", "offset", "seen"]
_PIECES = [
    *'{}[]()"\\#;:, \t\r\n\0\x0b\xa0é-+0N.',
    *["#_", "#{", "#inst ", "##NaN", "NaN", "nil", "null", "9" * 19, "\\u003a", "\\a", "[" * 40, "//", ""],
    *[":value 1 ", '"value":1,', '"value" 1 ', ":index -1 ", '"time":"10:00:00",', "[1] 2 "],
]
_FUNCTIONS = {
    "register": ["get", "put"],
    "cas-register": ["read", "write", "cas"],
    "etcd": ["read", "write", "cas"],
    "versioned-register": ["read", "write"],
    "kv": ["get", "put", "delete"],
    "counter": ["read", "add"],
    "fifo-queue": ["enqueue", "dequeue"],
    "set": ["add", "remove"],
    "log": ["append"],
    "mutex": ["acquire", "release"],
    "reentrant-lock": ["acquire", "release"],
    "monotonic-reads": ["read", "write"],
}


def any_value(random: Random, depth: int = 2) -> Any:
    kind = random.randrange(7) if depth else 6
    if kind > 2:
        return random.choice([*_ATOMS, Keyword("a")])
    items = [any_value(random, depth - 1) for _ in range(random.randrange(4))]
    keys = random.sample([Keyword("a"), TextKey("b"), 1, None, (1, 2)], len(items))
    return [items, Elements(items), dict(zip(keys, items, strict=True))][kind]


def _values(random: Random, f: str, held: Any) -> tuple[Any, Any, Any]:
    """Return an argument, a result, and what a register holds afterwards."""
    new = random.randrange(4)
    if f in ("read", "get", "dequeue"):
        return None, held, held
    if f in ("acquire", "release", "delete"):
        return None, None, None
    argument = [held, new] if f == "cas" else new
    return argument, random.choice([argument, argument, {"cas": True, "append": 2}.get(f)]), new


def events_of(random: Random, model: str, size: int) -> list[HistoryOp]:
    """Return a history that is mostly ordinary. Its oddities recur, so that some are not the first of their kind."""
    keys = random.choice([[None], [0, 1, 2], ["x", "y"], [1, True, [1]]])
    are_pairs, rate = random.random() < 0.4, random.choice([0, 0.03, 0.15])
    acknowledges, has_nodes = random.random() < 0.2, random.random() < 0.3
    oddities = [
        {"value": random.choice([None, any_value(random), "not found", 3, [0, 3]])},
        {"extra": {random.choice(_EXTRAS): random.choice([any_value(random), 5, "2026-03-01T10:00:00Z"])}},
        {random.choice(["error", "key", "process", "time", "f"]): random.choice([None, "x", 0])},
    ]
    oddity, errors = random.choice(oddities), random.sample(_ERRORS, 3)
    oddity = {} if oddity.get("f", "x") != "x" else oddity
    events: list[HistoryOp] = []
    running: dict[Any, HistoryOp] = {}
    state: dict[str, Any] = {}
    for _ in range(size):
        process, key, f = random.choice([0, 1, 2, "c"]), random.choice(keys), random.choice(_FUNCTIONS[model])
        if process in running:
            events.append(running.pop(process))
        argument, result, after = _values(random, f, state.get(str(key)))
        [outcome] = random.choices(["ok", "fail", "info"], [20, 4, 1])
        if outcome == "ok":
            state[str(key)] = after
        if acknowledges and argument is not None:
            result = True
        if are_pairs:
            key, argument, result = None, [key, argument], [key, result]
        events.append(HistoryOp(0, None, "invoke", process, f, key, argument))
        running[process] = events[-1]._replace(type=outcome, value=result)
        if outcome != "ok":
            running[process] = events[-1]._replace(type=outcome, error=random.choice(errors))
        if random.random() < 0.05:
            events.append(HistoryOp(0, None, "info", "nemesis", "kill", None, any_value(random)))
    events += list(running.values())[1:]
    start, pace = random.choice([0, -20, 1_772_359_200 * 10**9]), random.choice([None, 0, 0.3, 7, 7])
    for index, event in enumerate(events):
        events[index] = event._replace(index=index, time=None if pace is None else start + int(index * pace))
        if has_nodes:
            events[index] = events[index]._replace(extra={"node": f"n{index % 3}"})
        if random.random() < (rate / 4 if event.type == "invoke" else rate):
            events[index] = events[index]._replace(**oddity)
    return events


def lines_of(random: Random, events: list[HistoryOp]) -> list[str]:
    is_edn, has_indexes = random.random() < 0.5, random.random() < 0.5
    events = events if has_indexes else [event._replace(index=None) for event in events]
    (write_edn if is_edn else write_json_lines)(events, text := io.StringIO())
    prefix, end = random.choice(["", "#jepsen.history.Op"]) if is_edn else "", random.choice(["\n", "\n", " \r\n"])
    lines = [prefix + line + end for line in text.getvalue().split("\n")[:-1]]
    for unusual in ["; note\n", "{:seed\n 7}\n", "{:seed 7}\n", "#_\n{}\n"] if is_edn else ["# note\n", '{"seed":7}\n']:
        if random.random() < 0.3:
            lines.insert(random.randint(1, len(lines)), unusual)
    return ["[", *lines, "]\n"] if is_edn and random.random() < 0.2 else lines


def _typed(value: Any) -> Any:
    """Return a form that tells a keyword from a string, and 1 from true."""
    if isinstance(value, list | tuple | dict):
        return type(value), [*map(_typed, value.items() if isinstance(value, dict) else value)]
    return type(value), repr(value)


def _same_in_both(seed: int, run: Callable[[], Any]) -> Any:
    results = []
    for reader in (compiled._reader, None):
        # Small pieces put their borders everywhere.
        with (
            mock.patch.object(compiled, "_reader", reader),
            mock.patch.object(source, "_BUFFER_BYTES", 1_100),
            mock.patch.object(source, "_SAMPLE_LINES", 4),
            mock.patch.object(tables, "_BATCH", 7),
        ):
            try:
                results.append(run())
            except FencepostError as error:
                results.append({"verdict": "refused", "why": str(error)})
    differences = {name: (value, results[1].get(name)) for name, value in results[0].items()}
    assert results[0] == results[1], (seed, {name: both for name, both in differences.items() if both[0] != both[1]})
    return results[0]


def compare_lines(folder: Path, seed: int) -> str:
    """Assert that both readers get the same from a damaged file. Return `read` or `refused`."""
    random = Random(seed)
    events = [event._replace(value=any_value(random, 3)) for event in events_of(random, "register", 10)]
    lines = lines_of(random, events)
    number = random.randrange(len(lines))
    cut = random.randrange(len(lines[number]))
    lines[number] = lines[number][:cut] + random.choice(_PIECES) + lines[number][cut + random.randrange(2) :]
    content = "".join(lines).encode()
    content = random.choice([*[content] * 7, gzip.compress(content), content[: -cut - 1]])
    (path := folder / "history").write_bytes(content)

    def read() -> dict[str, Any]:
        notes: list[str] = []
        return {"verdict": "read", "events": _typed(list(read_operations(path, notes=notes))), "notes": notes}

    return _same_in_both(seed, read)["verdict"]


def compare_checks(folder: Path, seed: int) -> str:
    """Assert that with both readers a model gets the same operations, and the same is reported. Return the verdict."""
    random = Random(seed)
    model = random.choice([*_FUNCTIONS, *["cas-register"] * 5])
    (path := folder / "history").write_bytes("".join(lines_of(random, events_of(random, model, 60))).encode())
    choices = [{"initial": 0}, {"per_key": True}, {"functions": {"cas": "ignore"}}, {"fields": {"node": "ignore"}}]
    choices += [{"options": {"negative_answers": choice}} for choice in ("check", "ignore")]
    options = random.choice([{}, random.choice(choices)])
    return _compare_check(seed, path, model, options)


class _LastArgument(SequentialModel):
    name = "last-argument"

    def step(self, state: Any, operation: Operation) -> Any:
        return Inconsistent("it is unlucky") if operation.result == -7 else repr(operation.argument)


class _RawLastArgument(_LastArgument):
    raw_values = True


def compare_intervals(folder: Path, seed: int) -> str:
    """Like `compare_checks`, for Porcupine's format with a few odd values, and also for models of a user."""
    random, held, lines = Random(seed), 0, []
    odd_values = [*_ATOMS, -1, 2**63 - 1, "ErrMaybe", "ErrFenced", "ErrNoKey", [1, 2], {"a": [1]}, [], {}]
    more = random.choice([{}, {}, {"Err": ""}, {"Ok": True}, {"Ok": False}, {"Unknown": False}, {"Node": 3}])
    for number in range(1, 40):
        asked = random.choice(
            [{"Op": "Read"}, {"Op": "write", "Value": random.randrange(4)}, {"Op": "cas", "From": held, "To": 2}]
        )
        held = asked.get("To", asked.get("Value", held))
        asked["Key"], answer = "x", {"Value": held * (asked["Op"] == "Read"), **more}
        line = {
            "ClientId": number % 3,
            "Input": asked,
            "Call": 10 * number,
            "Output": answer,
            "Return": 10 * number + 20,
        }
        if random.random() < 0.04:
            struct = random.choice([line, asked, answer, answer])
            struct[random.choice(list(struct))] = random.choice(odd_values)
        lines.append(line | line.pop("Input") if seed % 5 == 0 and isinstance(line["Input"], dict) else line)
    random.shuffle(lines)
    text = json.dumps(lines) if seed % 7 == 0 else "".join(json.dumps(line) + "\n" for line in lines)
    (path := folder / "history").write_text(text)
    model = random.choice(["cas-register", "etcd", _LastArgument, _RawLastArgument])
    return _compare_check(seed, path, model, {"initial": 0} if isinstance(model, str) else {})


def _compare_check(seed: int, path: Path, model: Any, options: dict[str, Any]) -> str:
    def check() -> dict[str, Any]:
        with mock.patch("fencepost.harness.results.checking.objects.analyse", wraps=analyse) as search:
            data = check_history(path, model, explain=True, **options).data
        return data | {"elapsed_s": 0, "searched": [repr(list(call.args[0])) for call in search.call_args_list]}

    return str(_same_in_both(seed, check)["verdict"])


if __name__ == "__main__":
    compiled._reader = importlib.util.module_from_spec(importlib.util.spec_from_file_location("_reader", sys.argv[1]))
    assert compiled.extension()
    with tempfile.TemporaryDirectory() as name:
        for seed in range(int(sys.argv[2])):
            (compare_checks, compare_intervals, compare_lines, compare_lines)[seed % 4](Path(name), seed)
