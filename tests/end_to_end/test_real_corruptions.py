"""Valid histories of real Kafka and ZooKeeper, generated from seeds, are not valid after any corruption."""

import random
from collections.abc import Callable
from typing import Any

import pytest

from fencepost.checkers.suite.checker_set import run_checkers
from fencepost.checkers.suite.settlement import conclude
from fencepost.histories.event import FAIL, INFO, INVOKE, OK, Event
from fencepost.histories.recorder import Recorder

SEEDS = range(25)
Events = list[Event]
Corruption = Callable[[Events, random.Random], None]


def _verdict(header: dict[str, Any], events: Events) -> str:
    events = [event._replace(index=index, time_us=index * 1_000) for index, event in enumerate(events)]
    results = run_checkers(header, events)
    assert not any(result.crashed for result in results), [result.gaps for result in results]
    return conclude(header, events, results).verdict


def _ok(events: Events, f: str, key: str | None = None) -> Events:
    return [event for event in events if event.type == OK and event.f == f and key in (None, event.key)]


# --- Kafka ------------------------------------------------------------------------------------------------------------

_PARTITIONS = ("orders-0", "orders-1")


def _kafka(draws: random.Random) -> tuple[dict[str, Any], Events]:
    """Overlapping produces that succeed, fail or time out, polls and commits, and the final reads."""
    recorder, acks = Recorder(), draws.choice((-1, 1))
    logs: dict[str, list[str]] = {key: [] for key in _PARTITIONS}
    committed = dict.fromkeys(_PARTITIONS, -1)

    def ask(f: str, key: str | None, value: dict[str, Any], **answer: Any) -> None:
        recorder.client(0, INVOKE, f, 0, key, value)
        recorder.client(0, OK, f, 0, key, {**value, **answer})

    for turn in range(16):
        key, answers = _PARTITIONS[turn % 2], []
        for process in range(1 + 3 * turn, 2 + 3 * turn + draws.randrange(3)):
            value = {"records": [f"p{process}-0"], "acks": acks, "idempotent": acks < 0 and draws.random() < 0.5}
            recorder.client(0, INVOKE, "produce", process, key, value)
            answers.append((process, value, OK if turn < 6 else draws.choice((OK, OK, INFO, FAIL))))
        for process, value, type_ in draws.sample(answers, len(answers)):
            offset = {"base_offset": len(logs[key])} if type_ == OK else {}
            if type_ == OK or (type_ == INFO and draws.random() < 0.5):
                logs[key] += value["records"]
            error = {OK: None, INFO: "TIMED_OUT", FAIL: "NOT_ENOUGH_REPLICAS"}[type_]
            recorder.client(0, type_, "produce", process, key, {**value, **offset}, error)
        if turn == 0 or (key == _PARTITIONS[0] and draws.random() < 0.5 and committed[key] < len(logs[key])):
            ask(
                "poll",
                None,
                {"group": "g"},
                records={key: [list(pair) for pair in enumerate(logs[key])][max(0, committed[key]) :]},
            )
            committed[key] = len(logs[key])
            ask("commit-offsets", "g", {"offsets": {key: committed[key]}})
    for key, log in logs.items():
        ask("final-read", key, {}, records=[list(pair) for pair in enumerate(log)], log_start_offset=0)
    ask("final-offsets", "g", {"partitions": list(_PARTITIONS)}, offsets=committed)
    header = {
        "mode": "kraft",
        "target": "kafka",
        "brokers": [1],
        "observations": ["leader-seen", "raft-state"],
        "producer_properties": {"acks": str(acks)},
    }
    return header, recorder.events


def _of_log(change: Callable[[list[str], int, random.Random], None]) -> Corruption:
    """Change a final read at the offset of an acknowledged record; its offsets still count from 0."""

    def corrupt(events: Events, draws: random.Random) -> None:
        final = draws.choice(_ok(events, "final-read"))
        log = [record for _, record in final.value["records"]]
        change(log, draws.choice(_ok(events, "produce", final.key)).value["base_offset"], draws)
        final.value["records"] = [list(pair) for pair in enumerate(log)]

    return corrupt


def _swap(log: list[str], at: int, draws: random.Random) -> None:
    other = draws.choice([offset for offset in range(len(log)) if offset != at])
    log[at], log[other] = log[other], log[at]


def _leave_a_hole(events: Events, draws: random.Random) -> None:
    final = draws.choice(_ok(events, "final-read"))
    acknowledged = sorted(answer.value["base_offset"] for answer in _ok(events, "produce", final.key))
    del final.value["records"][draws.choice(acknowledged[:-1])]


def _leave_an_unused_offset(events: Events, draws: random.Random) -> None:
    """A record of an indeterminate produce is read behind a gap, where no acknowledged one belongs."""
    final = draws.choice(_ok(events, "final-read"))
    final.value["records"].append([len(final.value["records"]) + 1, "p99-0"])
    value = {"records": ["p99-0"], "acks": -1, "idempotent": False}
    recorder = Recorder()
    recorder.client(0, INVOKE, "produce", 99, final.key, value)
    recorder.client(0, INFO, "produce", 99, final.key, value, "TIMED_OUT")
    events[:0] = recorder.events


def _lose_the_head(events: Events, draws: random.Random) -> None:
    final = draws.choice(_ok(events, "final-read")).value
    final["log_start_offset"] = draws.randint(1, len(final["records"]))
    del final["records"][: final["log_start_offset"]]


def _lose_every_record(events: Events, _: random.Random) -> None:
    for final in _ok(events, "final-read"):
        final.value["records"] = []


def _refuse_a_record(events: Events, draws: random.Random) -> None:
    answer = draws.choice(_ok(events, "produce"))
    events[answer.index] = answer._replace(type=FAIL, error="NOT_ENOUGH_REPLICAS")


def _acknowledge_another_offset(events: Events, draws: random.Random) -> None:
    draws.choice(_ok(events, "produce")).value["base_offset"] += draws.choice((1, 2, 50))


def _poll_an_invented_record(events: Events, draws: random.Random) -> None:
    (records,) = draws.choice(_ok(events, "poll")).value["records"].values()
    records[-1][1] = "invented"


def _poll_past_records(events: Events, _: random.Random) -> None:
    (records,) = _ok(events, "poll")[0].value["records"].values()
    records.append([records[-1][0] + 99, "invented"])


def _poll_beyond_the_end(events: Events, _: random.Random) -> None:
    final = _ok(events, "final-read")[0]
    records = {final.key: [[len(final.value["records"]), "invented"]]}
    recorder = Recorder()
    recorder.client(0, INVOKE, "poll", 99, None, {"group": "other"})
    recorder.client(0, OK, "poll", 99, None, {"group": "other", "records": records})
    events[final.index - 1 : final.index - 1] = recorder.events


def _of_offsets(change: Callable[[dict[str, int]], Any]) -> Corruption:
    return lambda events, _: change(_ok(events, "final-offsets")[0].value["offsets"])


def _without(f: str) -> Corruption:
    def corrupt(events: Events, _: random.Random) -> None:
        events[:] = [event for event in events if event.f != f]

    return corrupt


_OF_KAFKA: dict[str, Corruption] = {
    "lose a record": _of_log(lambda log, at, _: log.__delitem__(at)),
    "lose the tail": _of_log(lambda log, at, _: log.__delitem__(slice(at, None))),
    "duplicate a record": _of_log(lambda log, at, draws: log.insert(draws.randint(at, len(log)), log[at])),
    "duplicate a record at the end": _of_log(lambda log, at, _: log.append(log[at])),
    "reorder records": _of_log(_swap),
    "invent a record": _of_log(lambda log, at, _: log.insert(at, "invented")),
    "invent a record at the end": _of_log(lambda log, *_: log.append("invented")),
    "leave a hole": _leave_a_hole,
    "leave an unused offset": _leave_an_unused_offset,
    "lose the head": _lose_the_head,
    "lose every record": _lose_every_record,
    "read a refused record": _refuse_a_record,
    "acknowledge another offset": _acknowledge_another_offset,
    "poll an invented record": _poll_an_invented_record,
    "poll past acknowledged records": _poll_past_records,
    "poll beyond the end": _poll_beyond_the_end,
    "lose a commit": _of_offsets(lambda offsets: offsets.update({"orders-0": offsets["orders-0"] - 1})),
    "lose every commit": _of_offsets(lambda offsets: offsets.update(dict.fromkeys(offsets, -1))),
    "leave the commits out": _of_offsets(dict.clear),
    "invent a later commit": _of_offsets(lambda offsets: offsets.update({"orders-0": 999})),
    "invent a first commit": _of_offsets(lambda offsets: offsets.update({"orders-1": 1})),
    "no final read": _without("final-read"),
    "no final offsets": _without("final-offsets"),
}


# --- ZooKeeper --------------------------------------------------------------------------------------------------------

_PATHS = ("/a", "/b")


def _zookeeper(draws: random.Random) -> tuple[dict[str, Any], Events]:
    """Two sessions that write, compare and set, and read; after the heal each writes and reads all."""
    recorder, zxid = Recorder(), 10
    state = {path: (0, 0, place + 1) for place, path in enumerate(_PATHS)}

    def do(client: int, f: str, path: str, is_stale: bool = False) -> None:
        nonlocal zxid
        zxid += 1
        value = None if f == "read" else zxid * 1_000 + client
        expected = {"expected_version": state[path][1] + is_stale} if f == "cas" else None
        recorder.client(0, INVOKE, f, client, path, value, None, expected)
        if is_stale:
            recorder.client(0, FAIL, f, client, path, None, "BadVersion", {"session": 100 + client})
            return
        if value is not None:
            state[path] = value, state[path][1] + 1, zxid
        recorder.client(
            0,
            OK,
            f,
            client,
            path,
            state[path][0],
            None,
            {"session": 100 + client, "version": state[path][1], "zxid": state[path][2], "owner": 0},
        )

    for turn in range(40):
        f = "write" if turn < 6 else draws.choice(("write", "cas", "read"))
        do(draws.randrange(2), f, _PATHS[turn % 2], f == "cas" and draws.random() < 0.3)
    recorder.fault(0, "heal", None, {"quiet_us": 1})
    for client in range(2):
        do(client, "write", _PATHS[0])
        for path in _PATHS:
            do(client, "read", path)
    recorder.fault(0, "quiet-end", None, {"nodes": {}})
    return {"mode": "zookeeper", "target": "zookeeper", "clients": [1, 2], "zookeepers": [201]}, recorder.events


def _end_with(events: Events, value: int, version: int, zxid: int) -> None:
    """Let all reads of /b after the heal return this."""
    for read in _ok(events, "read", "/b")[-2:]:
        events[read.index] = read._replace(
            value=value, epochs={**(read.epochs or {}), "version": version, "zxid": zxid}
        )


def _updates(events: Events) -> Events:
    return [event for event in events if event.type == OK and event.f != "read" and event.key == "/b"]


def _lose_updates(events: Events, draws: random.Random) -> None:
    older = draws.choice(_updates(events)[:-1])
    _end_with(events, older.value, (older.epochs or {})["version"], (older.epochs or {})["zxid"])


def _one_more_version(value: Callable[[Events, random.Random], int]) -> Corruption:
    def corrupt(events: Events, draws: random.Random) -> None:
        last = _updates(events)[-1].epochs or {}
        _end_with(events, value(events, draws), last["version"] + 1, last["zxid"] + 1)

    return corrupt


def _reorder_updates(events: Events, draws: random.Random) -> None:
    one, other = draws.sample(_updates(events), 2)
    for update, place in ((one, other.epochs or {}), (other, one.epochs or {})):
        events[update.index] = update._replace(
            epochs={**(update.epochs or {}), "version": place["version"], "zxid": place["zxid"]}
        )


def _refuse_the_last_update(events: Events, _: random.Random) -> None:
    last = _updates(events)[-1]
    events[last.index] = last._replace(type=FAIL, value=None, error="BadVersion", epochs=None)


def _repeat_a_version(events: Events, draws: random.Random) -> None:
    update = draws.choice(_updates(events)[1:])
    (update.epochs or {})["version"] -= 1


_OF_ZOOKEEPER: dict[str, Corruption] = {
    "lose updates": _lose_updates,
    "lose everything": lambda events, _: _end_with(events, 0, 0, 2),
    "apply an update twice": _one_more_version(lambda events, draws: draws.choice(_updates(events)).value),
    "invent a value": _one_more_version(lambda *_: 77),
    "reorder updates": _reorder_updates,
    "read a refused update": _refuse_the_last_update,
    "give a version twice": _repeat_a_version,
    "no reads": _without("read"),
}


@pytest.mark.parametrize("history", [_kafka, _zookeeper])
def test_the_generated_histories_are_valid(history: Any) -> None:
    assert {_verdict(*history(random.Random(seed))) for seed in SEEDS} == {"valid"}


def test_an_ensemble_is_not_blamed_for_an_abandoned_client() -> None:
    header, events = _zookeeper(random.Random(0))
    header["clients"].append(3)
    assert _verdict(header, events) == "invalid"
    assert _verdict({**header, "gaps": ["client 2 was given up"], "recovery_checked": False}, events) == "unknown"


#: The corruptions that a correct cluster could show too. They are UNKNOWN, and all others INVALID.
_UNPROVEN = (
    # A new leader's high watermark may lag, and nothing that was written later has been read.
    *("lose the tail", "lose every record", "poll beyond the end"),
    # Retention, a transaction's marker, or a client outside the run may be the cause.
    *("lose the head", "leave an unused offset", "invent a record at the end"),
    # Nothing was read back.
    *("leave the commits out", "no final read", "no final offsets", "no reads"),
)


@pytest.mark.parametrize(
    ("history", "corrupt", "verdict"),
    [
        pytest.param(
            history, corrupt, "unknown" if name in _UNPROVEN else "invalid", id=f"{history.__name__[1:]}: {name}"
        )
        for history, corruptions in ((_kafka, _OF_KAFKA), (_zookeeper, _OF_ZOOKEEPER))
        for name, corrupt in corruptions.items()
    ],
)
def test_a_corrupted_history_is_not_valid(history: Any, corrupt: Corruption, verdict: str) -> None:
    for seed in SEEDS:
        draws = random.Random(seed)
        header, events = history(draws)
        corrupt(events, draws)
        assert _verdict(header, events) == verdict, seed
