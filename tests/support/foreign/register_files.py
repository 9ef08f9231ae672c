"""Generated files of register transactions, and the comparison of the two engines on them.

    python tests/support/foreign/register_files.py KERNEL SEEDS

compares them with another build of the kernel, such as one with sanitizers.
"""

import importlib.util
import json
import re
import sys
import tempfile
from contextlib import suppress
from pathlib import Path
from random import Random
from typing import Any, NamedTuple
from unittest import mock

from fencepost import check_history
from fencepost.checkers.anomalies.transactions import columns, rw_register
from fencepost.checkers.core.budget import Exhausted, WorkBudget
from fencepost.histories.errors import FencepostError


class Row(NamedTuple):
    session: int
    outcome: str
    steps: list[list[Any]]


def causal_rows(random: Random, size: int, sessions: int, keys: int) -> list[Row]:
    """Each session is a replica, which now and then takes over the state of another. The last write of a key wins."""
    views: list[dict[int, int]] = [{} for _ in range(sessions)]
    rows, written, merging = [], 0, random.choice([0.05, 0.5, 1])
    for number in range(size):
        session, [outcome] = random.randrange(sessions), random.choices(["ok", "info", "fail"], [20, 1, 1])
        if random.random() < merging:
            for key, value in random.choice(views).items():
                views[session][key] = max(value, views[session].get(key, 0))
        view, steps = dict(views[session]), []
        for _ in range(70 if number % 50 == 9 else random.randrange(5)):
            key, f = random.randrange(keys), random.choice("rw")
            if f == "w":
                view[key] = written = written + 1
            steps.append([f, key, view.get(key)])
        if outcome == "ok" or (outcome == "info" and random.random() < 0.5):
            views[session] = view
        rows.append(Row(session, outcome, steps))
    return rows


def diverging_rows(random: Random, size: int) -> list[Row]:
    """No read misses a write that has causally replaced its version. Only a long cycle shows if they disagree."""
    rows: list[Row] = []
    pasts: list[set[int]] = []
    for number in range(size):
        session, key = random.randrange(5), random.randrange(2)
        seen = [n for n, row in enumerate(rows) if row.session == session] + random.sample(
            range(number), min(number, 1)
        )
        past = set(seen).union(*(pasts[n] for n in seen))
        writers = [n for n in sorted(past) if rows[n].steps[-1][1] == key]
        latest = [n + 1 for n in writers if not any(n in pasts[other] for other in writers)]
        reads = [
            *(["r", 2 + n, 1] for n in seen[-1:]),
            ["r", key, random.choice((latest if random.random() < 0.15 else latest[-1:]) or [None])],
        ]
        rows.append(Row(session, "ok", [*reads, ["w", 2 + number, 1], ["w", random.randrange(2), number + 1]]))
        pasts.append(past)
    return rows


def spoil(random: Random, rows: list[Row]) -> None:
    """Let one read return a neighbouring version, or seldom any."""
    if reads := [step for row in rows if len(row.steps) < 5 for step in row.steps if step[0] == "r"]:
        read = random.choice(reads)
        versions = [None, *(step[2] for row in rows for step in row.steps if step[:2] == ["w", read[1]])]
        at = versions.index(read[2])
        read[2] = random.choice(versions[max(0, at - 3) : at + 1] if random.random() < 0.8 else versions)


def plume_text(random: Random, rows: list[Row]) -> str:
    period = random.choice([len(rows), len(rows), 7 * len(rows) // 8])
    lines = [
        (session, f"{f}({key},{value or 0},{session},{-1 if outcome == 'fail' else number % period})\n")
        for number, (session, outcome, steps) in enumerate(rows)
        for f, key, value in steps
    ]
    # The sessions are as they ran, one after the other, or mixed line by line.
    turns = [session for session, _ in lines]
    turns = random.choice([turns, sorted(turns), random.sample(turns, len(turns))])
    waiting: dict[int, list[str]] = {}
    for session, line in reversed(lines):
        waiting.setdefault(session, []).append(line)
    return "".join(waiting[session].pop() for session in turns)


def json_text(random: Random, rows: list[Row]) -> str:
    name = random.choice([int, "k{}".format, lambda key: [key, "a"], lambda key: key + 2**70, lambda key: key + 0.5])
    events, running = [], {}
    for session, outcome, given in rows:
        steps = [[f, name(key), value and name(value)] for f, key, value in given]
        if session in running:
            events.append(running.pop(session))
        asked = [[f, key, None if f == "r" else value] for f, key, value in steps]
        events.append({"process": session, "type": "invoke", "f": "txn", "value": asked})
        running[session] = events[-1] | {"type": outcome, "value": steps if outcome == "ok" else None}
    events += [{"process": "nemesis", "type": "info", "f": "kill"}, *list(running.values())[1:]]
    if per_tick := random.randrange(3):
        events = [event | {"time": place // per_tick} for place, event in enumerate(events)]
    return "".join(f"{json.dumps(event)}\n" for event in events)


def edn_text(random: Random, rows: list[Row]) -> str:
    return re.sub(r'"(\w+)":?', r":\1", json_text(random, rows)).replace("null", "nil")


def damaged(random: Random, text: str) -> str:
    lines = text.splitlines(keepends=True) or [""]
    at = random.randrange(len(lines))
    line, cut = lines[at], random.randint(0, len(lines[at]))
    piece = random.choice([*'-0,()[]"\r\n\0é# ', "", "9" * 19, "true", ".0"])
    field = random.choice(['"key": 1', '"error": "lost"', '"index": 0', '"node": "a"', '"result": 1', '"time": -5'])
    retyped = line[:cut] + piece + line[cut + random.randrange(2) :]
    lines[at] = random.choice(
        [retyped, retyped, "", line * 2, line.replace("{", f"{{{field}, "), line.replace("w", "r")]
    )
    return "".join(lines) if random.random() < 0.9 else "".join(lines[:at]) + line[:cut]


def _result(path: Path, level: str, engine: Any) -> dict[str, Any]:
    try:
        with mock.patch.object(rw_register, "LONG_HISTORY", 0):
            data = check_history(path, "rw-register", level=level, engine=engine, timeout_s=None).data
    except FencepostError as error:
        return {"engine": "none", "verdict": "refused", "why": str(error)}
    # Of several cycles, the engines may show different ones.
    kinds = {"G1c" if one["kind"].startswith("G1c") else one["kind"] for one in data["violations"]}
    same = ("engine", "verdict", "operations", "notes", "evidence", *(() if kinds else ("claims", "words")))
    return {name: data[name] for name in same} | {"kinds": kinds}


def compare_engines(folder: Path, seed: int, size: int, is_damaged: bool = False) -> dict[str, Any]:
    """Assert that both engines say the same about one generated file. Return the result of the compiled one."""
    random = Random(seed)
    rows = causal_rows(random, size, random.choice([2, 4, size // 3]), random.choice([3, 10, 40]))
    for _ in range(random.randrange(3)):
        spoil(random, rows)
    if seed % 3 == 2 and size < 100:
        rows = diverging_rows(random, size)
    text = random.choice([plume_text, json_text, edn_text])(random, rows)
    (path := folder / "history").write_bytes((damaged(random, text) if is_damaged else text).encode())
    level = random.choice([*columns.LEVELS, *["causal-cerone", "strong-session-causal"] * 2])
    compiled, pure = _result(path, level, "compiled"), _result(path, level, "pure")
    assert compiled | {"engine": ""} == pure | {"engine": ""}, (seed, level, compiled, pure)
    return compiled


def _fuzz(kernel: str, seeds: int) -> None:
    columns._kernel = importlib.util.module_from_spec(importlib.util.spec_from_file_location("_kernel", kernel))
    with tempfile.TemporaryDirectory() as folder:
        for seed in range(seeds):
            compare_engines(Path(folder), seed, 20 if seed % 25 else 1_500, is_damaged=seed % 2 == 1)
    # The limits end the work in each of its phases.
    text = plume_text(Random(1), causal_rows(Random(1), 20_000, 5_000, 10_000))
    for work in range(0, 4_000_000, 130_000):
        with suppress(Exhausted):
            check = rw_register.KernelCheck(["causal"], None, "compiled", WorkBudget(work))
            check.columns.add_plume(text)
            check.columns.end_plume(is_zero_initial=True)
            check.finish()
            check.report()


if __name__ == "__main__":
    _fuzz(sys.argv[1], int(sys.argv[2]))
