"""Every field of every operation and fault is read as Kafka spells it, or refused with its name."""

import random
from typing import Any

import pytest

from fencepost.harness.judging.run import run
from fencepost.harness.spec.operations.kinds import KINDS, OF_SHARE_GROUPS, ONLY_OF_JAVA
from fencepost.harness.spec.operations.reading import read_operation, read_written
from fencepost.harness.spec.run_spec import RunSpec
from fencepost.harness.spec.validation import check_spec, in_stored_form
from fencepost.histories.errors import InputError
from fencepost.histories.vocabulary import OPERATIONS
from fencepost.histories.workload import JAVA_CALLS, Op
from fencepost.model.configuration.shape import Shape
from fencepost.nemesis import kinds as fault_kinds
from fencepost.nemesis.core.fields import FIELDS

#: Each field allows at least one of these.
PLAUSIBLE: tuple[Any, ...] = (
    "orders",
    False,
    "earliest",
    1,
    "orders-0",
    ["orders"],
    ["orders-0"],
    [["orders", 0, 1]],
    [["flush"]],
    [1],
    ["accept"],
    [[1]],
    {},
    "classic",
    "log.retention.ms",
    "leave",
    "back",
    "close",
    "load",
    "commit",
    "read_committed",
    "retention.ms",
    "user:a",
    "topic:orders",
    "User:*",
    "ALL",
    "ALLOW",
    "preferred",
    "producer_byte_rate",
)
#: No field allows any of these.
NEVER: tuple[Any, ...] = (b"1", 10**30, -(10**30), [None], [[None]], {"a": None}, {1: 1}, {1}, object(), 1j)
#: Some fields allow these, but only in the type that they store.
DOUBTFUL: tuple[Any, ...] = (
    None,
    True,
    0,
    -1,
    -2,
    2,
    1.0,
    1.5,
    float("nan"),
    "",
    "3",
    "1s",
    "-1",
    "all",
    "a b",
    "\x00",
    "\ud800",
    "x" * 40_000,
    [],
    [""],
    [[]],
    [-1],
    [True],
    [["send"]],
    [["pause", "x"]],
    ["orders", 0],
    *PLAUSIBLE,
)
PRODUCE = {
    "at": "1.5s",
    "client": 0,
    "f": "produce",
    "topic": "orders",
    "partition": 0,
    "count": 1,
    "acks": "all",
    "idempotent": False,
}
TRIGGER = {"point": "broker.appended", "count": 1, "from_us": 0, "delay_us": 0, "on": {"role": "broker"}}


def is_read(field: Any, value: Any) -> bool:
    try:
        field.type.read(value)
    except Exception:
        return False
    return True


def example(f: str, name: str = "") -> dict[str, Any]:
    """Return a correct operation with the required fields and this one."""
    kind = KINDS[f]
    names = ["at_us", "client", *(field.name for field in kind.needs), *[name] * (name in kind.fields)]
    names += ["group", "topics"] * (f == "txn") + ["offsets"] * (name == "generation")
    return {
        "f": f,
        **{
            one: "range"
            if one == "assignor"
            else next(value for value in PLAUSIBLE if is_read(kind.fields[one], value))
            for one in names
        },
    }


def test_every_simulated_operation_is_declared():
    # Only a step of a procedure changes a feature, so no workload has that operation.
    assert set(OPERATIONS) == {*KINDS, "update-feature"}


@pytest.mark.parametrize("f", KINDS)
def test_a_wrong_value_of_an_operation_is_refused_with_its_field(f):
    rng = random.Random(f)
    for name in ("f", *KINDS[f].fields):
        good = example(f, name)
        if name == "queue" and Op(f).uses_consumer:
            continue
        stored = read_operation(good, "here")
        for value in (*NEVER, *([wrong] for wrong in rng.sample(NEVER, 3))):
            with pytest.raises(InputError, match=f"^here: .*{name}") as caught:
                read_operation({**good, name: value}, "here")
            assert "\n" not in str(caught.value)
        for value in DOUBTFUL:
            try:
                read = read_operation({**good, name: value}, "here")
            except InputError:
                continue
            assert read[name] is None or type(read[name]) is type(stored[name]), (name, value)
            assert read_operation(read, "here") == read


@pytest.mark.parametrize("name", fault_kinds.KINDS)
def test_a_wrong_value_of_a_fault_is_refused_with_its_field(name):
    kind, rng = fault_kinds.KINDS[name], random.Random(name)
    good = {
        "kind": name,
        "duration_us": 1000,
        **{field: FIELDS[field].examples[0] for field in kind.needs},
        **({"target": {"role": "broker"}} if kind.has_target else {}),
    }
    good |= {"at_point": {"point": "sent:FetchRequest"}} if kind.trigger_refusal(None) else {"at_us": 1_000_000}
    in_stored_form(RunSpec(1, faults=[good]), "here")
    trigger = "until" if kind.lasts else "at_point"
    timeless = {field: value for field, value in good.items() if kind.lasts or field != "at_us"}
    changes = [
        *(
            (field, lambda value, field=field: {**good, field: value})
            for field in (*good, *kind.may, "name", "draws", "asked", "beyond", "until")
        ),
        *(
            (field, lambda value, field=field: {**timeless, trigger: {**TRIGGER, field: value}})
            for field in (*TRIGGER, "by", "after")
        ),
    ]
    for field, changed in changes:
        for value in NEVER:
            with pytest.raises(InputError, match=f"^here: fault 0: .*{field.removesuffix('_us')}"):
                in_stored_form(RunSpec(1, faults=[changed(value)]), "here")
        for value in rng.sample(DOUBTFUL, 4):
            try:
                check_spec(RunSpec(1, faults=[changed(value)]), "here", hand_written=True)
            except InputError as error:
                assert "\n" not in str(error)  # noqa: PT017


@pytest.mark.parametrize("mode", ["kraft", "zk"])
def test_no_value_that_is_accepted_crashes_a_run(mode):
    rng, workload = random.Random(mode), []
    of_java = set(JAVA_CALLS)  # the model refuses these
    for f, kind in KINDS.items():
        if f in ONLY_OF_JAVA or (f in OF_SHARE_GROUPS and mode == "zk"):  # the spec is refused
            continue
        for name in kind.fields.keys() - {"at_us", "client", "assignor", "protocol", "quiet"} - of_java:
            for value in DOUBTFUL:
                try:
                    workload.append(read_operation({**example(f, name), name: value}, "here"))
                except InputError:
                    continue
    chosen = rng.sample(sorted(workload, key=repr), 150)
    workload = [
        {**example("create-topic"), "client": 0, "retry": True},
        *({**one, "at_us": 1_000_000 + place * 1000, "client": place % 30} for place, one in enumerate(chosen)),
    ]
    result = run(RunSpec(1, mode, shape=Shape(1, 3, 30), duration_us=2_000_000, faults=[], workload=workload))
    assert result.crash is None, result.crash.details
    assert [one.gaps for one in result.results if one.crashed] == []


@pytest.mark.parametrize(
    ("written", "stored"),
    [
        ({}, {"at_us": 1_500_000, "acks": -1}),
        ({"acks": "1"}, {"acks": 1}),
        ({"acks": "-1"}, {"acks": -1}),
        ({"idempotent": "false"}, {"idempotent": False}),
        ({"linger": "5ms"}, {"linger_us": 5000}),
    ],
)
def test_values_are_read_as_kafka_spells_them(written, stored):
    assert stored.items() <= read_operation({**PRODUCE, **written}, "here").items()


@pytest.mark.parametrize(
    ("written", "words"),
    [
        ({"acks": 2}, "acks is 2; it must be all"),
        ({"acks": True}, "acks is True"),
        ({"count": 0}, "count is 0"),
        ({"count": "3"}, "without quotes"),
        ({"at": "-1s"}, "at_us is -1000000"),
        ({"retry": True}, "mean retries"),
        ({"topic": "__consumer_offsets"}, "topic is __consumer_offsets, but Kafka lets no producer"),
        ({"acks": 1, "idempotent": True}, "needs acks=all"),
        ({"every": "1s"}, "every needs times"),
        ({"f": "describe-log-dirs"}, "f is 'describe-log-dirs'"),
        ({"client": 2}, "from 0 to 1"),
    ],
)
def test_a_refusal_says_what_to_write(written, words):
    with pytest.raises(InputError, match=f"here: operation 0: .*{words}"):
        read_written([{**PRODUCE, **written}], "here", 2)


def test_an_operation_after_the_end_of_the_run_is_refused():
    check_spec(RunSpec(1, faults=[], workload=[PRODUCE]), "here", hand_written=True)
    with pytest.raises(InputError, match="a produce is due at 600"):
        check_spec(RunSpec(1, faults=[], workload=[{**PRODUCE, "at": "10m"}]), "here", hand_written=True)
