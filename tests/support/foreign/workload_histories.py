"""For each anomaly model: a generator of valid histories, and the corruptions of them that the model must notice."""

from collections.abc import Callable, Iterator, Mapping
from random import Random
from typing import Any, NamedTuple

from fencepost.histories.pairing import FAIL, INFO, OK, Call

#: A value that no generator writes.
INVENTED = 987_654_321


class Step(NamedTuple):
    """One operation. role: what the generator made it for, so that a corruption can find it."""

    process: Any
    f: str
    argument: Any
    result: Any
    type: str = OK
    role: str = ""
    key: Any = None
    extra: Mapping[str, Any] = {}


Corruption = Callable[[Random, list[Step]], list[Step]]


class Workload(NamedTuple):
    """valid: takes a number of rounds. permits_total_loss: the model lets every read lag for ever."""

    valid: Callable[[Random, int], Iterator[Step]]
    corruptions: dict[str, Corruption]
    options: Mapping[str, Any] = {}
    permits_total_loss: bool = False


def calls_of(steps: list[Step]) -> list[Call]:
    """The steps, one after the other."""
    return [
        Call(
            10 * n,
            None if step.type == INFO else 10 * n + 5,
            step.type,
            step.process,
            step.f,
            step.key,
            step.argument,
            step.result,
            None,
            {},
            dict(step.extra),
            n,
            n + 1,
        )
        for n, step in enumerate(steps)
    ]


def _one(role: str, change: Callable[[Random, Any], Any]) -> Corruption:
    """Change the result of one step with this role."""

    def corrupt(random: Random, steps: list[Step]) -> list[Step]:
        at = random.choice([at for at, step in enumerate(steps) if step.role == role])
        return [*steps[:at], steps[at]._replace(result=change(random, steps[at].result)), *steps[at + 1 :]]

    return corrupt


def _every(f: str, change: Callable[[Any], Any]) -> Corruption:
    """Change the result of every successful operation of a function."""
    return lambda _, steps: [
        step._replace(result=change(step.result)) if (step.f, step.type) == (f, OK) else step for step in steps
    ]


def _copied(source: str, target: str, swap: bool = False) -> Corruption:
    """Give a step the result of the last step with the role `source` before it."""

    def corrupt(random: Random, steps: list[Step]) -> list[Step]:
        first = next(at for at, step in enumerate(steps) if step.role == source)
        to = random.choice([at for at, step in enumerate(steps) if step.role == target and at > first])
        of = max(at for at in range(to) if steps[at].role == source)
        sources = {to: of, of: to} if swap else {to: of}
        return [
            step._replace(result=steps[sources[at]].result, extra=steps[sources[at]].extra) if at in sources else step
            for at, step in enumerate(steps)
        ]

    return corrupt


def _outcome(random: Random, number: int) -> tuple[str, bool]:
    """How a write completes, and whether it takes effect. The first three succeed."""
    type_ = OK if number <= 3 else random.choice([OK, OK, OK, FAIL, INFO])
    return type_, type_ == OK or (type_ == INFO and random.random() < 0.5)


def _collection(add: str, read: str) -> Callable[[Random, int], Iterator[Step]]:
    """Inserts of 1, 2, ...; lagging reads of the first few; a final read, or a drain."""

    def valid(random: Random, rounds: int) -> Iterator[Step]:
        held: list[int] = []
        for value in range(1, rounds + 1):
            type_, happens = _outcome(random, value)
            held += [value] * happens
            yield Step(f"w{value}", add, value, value, type_)
            if read == "read":
                yield Step("r", read, None, held[: random.randint(0, 3)])
        yield Step("r", read, None, held, role="final")

    return valid


def _lose_early(random: Random, held: list[int]) -> list[int]:
    lost = random.randint(1, 2)
    return [value for value in held if value != lost]


def _invent(random: Random, held: list[int]) -> list[int]:
    at = random.randint(0, len(held))
    return [*held[:at], INVENTED, *held[at:]]


def _of_collections(read: str) -> dict[str, Corruption]:
    return {
        "lose": _one("final", _lose_early),
        "invent": _one("final", _invent),
        "lose everything": _every(read, lambda _: []),
        "lose everything, as nil": _every(read, lambda _: None),
    }


def _bank(random: Random, rounds: int) -> Iterator[Step]:
    balances = dict.fromkeys(range(4), 5 * rounds)
    yield Step("r", "read", None, dict(balances), role="read")
    for number in range(1, rounds + 1):
        source, target = random.sample(range(4), 2)
        transfer = {"from": source, "to": target, "amount": random.randint(1, 4)}
        type_, happens = _outcome(random, number)
        balances[source] -= transfer["amount"] * happens
        balances[target] += transfer["amount"] * happens
        yield Step(f"w{number}", "transfer", transfer, transfer, type_)
        yield Step("r", "read", None, dict(balances), role="read")


def _counter(random: Random, rounds: int) -> Iterator[Step]:
    total = 0
    for number in range(1, rounds + 1):
        type_, happens = _outcome(random, number)
        # Indeterminate amounts are multiples of 1,000, so that they explain no small difference.
        amount = random.randint(1, 5) * (1_000 if type_ == INFO else 1) if number > 1 else 500
        yield Step(random.randrange(3), "read", None, total)
        total += amount * happens
        yield Step(f"w{number}", "add", amount, amount, type_)
    extra = {"final?": True} if random.random() < 0.5 else {}
    yield from (Step(process, "read", None, total, role="final", extra=extra) for process in range(3))


def _monotonic(random: Random, rounds: int) -> Iterator[Step]:
    yield Step(0, "read", None, {0: -1})
    for value in range(rounds):
        yield Step(random.randrange(3), "inc", 0, random.choice([{}, {0: value}]))
        yield Step(random.randrange(3), "read", None, {0: value}, role="read")


def _long_fork(random: Random, rounds: int) -> Iterator[Step]:
    for group in range(rounds):
        keys = random.sample([2 * group, 2 * group + 1], 2)
        # Some reads also ask for a key that is never written, so that groups of keys overlap.
        for written, role in ((1, "half"), (2, "full")):
            write = [["w", keys[written - 1], 1]]
            yield Step(f"w{group}-{written}", "write", write, write, random.choice([OK, OK, INFO]))
            asked = keys + [-1 - group] * (random.random() < 0.5)
            yield Step(
                "r",
                "read",
                [["r", key, None] for key in asked],
                [["r", key, 1 if at < written else None] for at, key in enumerate(asked)],
                role=role,
            )


def _subkeys(random: Random, rounds: int) -> Iterator[Step]:
    for key in range(rounds):
        yield Step("r", "read", key, [key, [None, None, None]])
        yield Step(f"w{key}", "write", key, key, random.choice([OK, INFO]))
        yield Step("r", "read", key, [key, [None, f"{key}_1", f"{key}_0"]], role="read")


def _g2(random: Random, rounds: int) -> Iterator[Step]:
    for key in range(rounds):
        for ids, type_ in zip(([key, None], [None, key]), random.sample([OK, FAIL], 2), strict=True):
            yield Step(0, "insert", [key, ids], [key, ids], type_)


def _both_succeed(random: Random, steps: list[Step]) -> list[Step]:
    failed = random.choice([step for step in steps if step.type == FAIL])
    return [step._replace(type=OK) if step is failed else step for step in steps]


def _ids(random: Random, rounds: int) -> Iterator[Step]:
    return (Step(number % 3, "generate", None, number, role="id") for number in random.sample(range(10**6), rounds))


def _echoes(random: Random, rounds: int) -> Iterator[Step]:
    for number in range(rounds):
        text = f"text {number}"
        yield Step(number % 3, "echo", text, random.choice([text, {"echo": text}]), role="echo")


def _registers(random: Random, rounds: int) -> Iterator[Step]:
    """In each round a process reads, writes, reads and writes a key, and another process reads both values."""
    versioned = random.random() < 0.5
    latest: dict[int, int] = {}
    for number in range(rounds):
        key, writer = random.randrange(1 + rounds // 4), random.randrange(3)
        old = latest.get(key, 0)
        latest[key] = old + 2
        for process, f, value, role in (
            (writer, "read", old, "old"),
            (writer, "write", old + 1, ""),
            (writer, "read", old + 1, "own"),
            ("r", "read", old + 1, "first"),
            (writer, "write", old + 2, ""),
            ("r", "read", old + 2, "second"),
        ):
            yield Step(
                process,
                f,
                value if f == "write" else None,
                value,
                OK,
                role,
                key,
                {"version": value} if versioned else {},
            )
        yield Step(f"x{number}", "write", -1 - number, None, FAIL, key=key)


def _initial_values(_: Random, steps: list[Step]) -> list[Step]:
    return [step._replace(result=0, extra=dict.fromkeys(step.extra, 0)) if step.f == "read" else step for step in steps]


def _register_model(*names: str, permits_total_loss: bool = True, **options: Any) -> Workload:
    corruptions = {
        "lose": _copied("old", "own"),
        "duplicate": _copied("old", "second"),
        "reorder": _copied("first", "second", swap=True),
        "invent": _one("second", lambda *_: INVENTED),
        "lose everything": _initial_values,
    }
    return Workload(
        _registers,
        {name: corruptions[name] for name in (*names, "invent", "lose everything")},
        {"initial": 0, **options},
        permits_total_loss,
    )


def _log(random: Random, rounds: int) -> Iterator[Step]:
    """Transactions that send to two logs, with offsets that may be unknown, and a consumer that polls everything."""
    logs: dict[str, list[list[int]]] = {"x": [], "y": []}
    position = 0
    yield Step("r", "assign", list(logs), list(logs))
    for value in range(1, rounds + 1):
        type_, happens = _outcome(random, value)
        offset = 2 * value
        given = offset if type_ == OK and (value <= 3 or random.random() < 0.8) else random.choice([None, -1])
        yield Step(
            f"w{value}",
            "txn",
            [["send", key, value] for key in logs],
            [["send", key, [given, value]] for key in logs],
            type_,
        )
        for log in logs.values():
            log += [[offset, value]] * happens
        if len(logs["x"]) - position == 3 or value == rounds:
            records = {key: log[position:] for key, log in logs.items()}
            yield Step("r", "poll", [["poll"]], [["poll", records]], role="poll" if len(records["x"]) == 3 else "")
            position = len(logs["x"])
    yield Step("r", "poll", [["poll"]], [["poll", {key: [] for key in logs}]])


def _in_a_poll(change: Callable[[Random, list[list[int]]], list[list[int]]]) -> Corruption:
    return _one("poll", lambda random, result: [["poll", {**result[0][1], "x": change(random, result[0][1]["x"])}]])


WORKLOADS: dict[str, Workload] = {
    "kafka": Workload(
        _log,
        {
            "lose": _in_a_poll(lambda random, records: sorted(random.sample(records, 2))),
            "duplicate": _in_a_poll(lambda _, records: [*records, [records[-1][0] + 1, records[0][1]]]),
            "deliver twice": _in_a_poll(lambda _, records: [*records, records[-1]]),
            "reorder": _in_a_poll(lambda _, records: records[::-1]),
            "invent": _in_a_poll(lambda _, records: [*records, [records[-1][0] + 1, INVENTED]]),
            "lose one log": _every("poll", lambda result: [["poll", {"x": result[0][1]["x"]}]]),
            "lose everything": _every("poll", lambda _: [["poll", {}]]),
        },
        {"final_polls": True},
    ),
    "sequential": _register_model("lose", "duplicate", "reorder", permits_total_loss=False),
    "monotonic-reads": _register_model("duplicate", "reorder"),
    "read-your-writes": _register_model("lose", permits_total_loss=False),
    "monotonic-writes": _register_model("reorder"),
    "writes-follow-reads": _register_model("reorder"),
    "bounded-staleness": _register_model("lose", "duplicate", "reorder", permits_total_loss=False, staleness=1),
    "bank": Workload(
        _bank,
        {
            "lose": _one("read", lambda _, found: {**found, 0: found[0] - 1}),
            "lose an account": _one("read", lambda _, found: {account: found[account] for account in range(3)}),
            "duplicate": _one("read", lambda _, found: {**found, 0: 2 * found[0]}),
            "invent": _one("read", lambda _, found: {**found, INVENTED: 1}),
            "lose everything": lambda _, steps: [
                step._replace(result={}) if step.f == "read" and at else step for at, step in enumerate(steps)
            ],
        },
    ),
    "monotonic": Workload(
        _monotonic,
        {
            "lose": _one("read", lambda _, values: {0: values[0] - 1}),
            "invent": _one("read", lambda _, values: {0: INVENTED}),
            "lose everything": _every("read", lambda _: {0: -1}),
        },
    ),
    "long-fork": Workload(
        _long_fork,
        {
            "reorder": _one("full", lambda _, parts: [[*parts[0][:2], None], *parts[1:]]),
            "invent": _one("half", lambda _, parts: [[*parts[0][:2], INVENTED], *parts[1:]]),
            "lose everything": _every("read", lambda parts: [[*part[:2], None] for part in parts]),
        },
        permits_total_loss=True,
    ),
    "set-full": Workload(
        _collection("add", "read"),
        {**_of_collections("read"), "duplicate": _one("final", lambda random, held: [*held, random.choice(held)])},
    ),
    "total-queue": Workload(_collection("enqueue", "drain"), _of_collections("drain")),
    "causal-reverse": Workload(_collection("write", "read"), _of_collections("read"), permits_total_loss=True),
    "subkeys": Workload(
        _subkeys,
        {
            "lose": _one("read", lambda _, found: [found[0], [*found[1][:2], None]]),
            "reorder": _one("read", lambda _, found: [found[0], found[1][::-1]]),
            "invent": _one("read", lambda _, found: [INVENTED, found[1]]),
            "lose everything": _every("read", lambda found: [found[0], [None] * 3]),
        },
        permits_total_loss=True,
    ),
    "unique-ids": Workload(
        _ids,
        {
            "lose": _one("id", lambda *_: None),
            "duplicate": _copied("id", "id"),
            "lose everything": _every("generate", lambda _: None),
        },
    ),
    "g2": Workload(
        _g2,
        {"duplicate": _both_succeed, "lose everything": lambda _, steps: [step._replace(type=OK) for step in steps]},
    ),
    "pn-counter": Workload(
        _counter,
        {
            "lose": _one("final", lambda _, total: total - 500),
            "duplicate": _one("final", lambda _, total: total + 500),
            "invent": _one("final", lambda *_: -INVENTED),
            "lose everything": _every("read", lambda _: 0),
        },
    ),
    "echo": Workload(
        _echoes,
        {
            "lose": _one("echo", lambda *_: None),
            "duplicate": _copied("echo", "echo"),
            "reorder": _copied("echo", "echo", swap=True),
            "invent": _one("echo", lambda *_: INVENTED),
            "lose everything": _every("echo", lambda _: None),
        },
    ),
}
