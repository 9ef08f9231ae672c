"""Both engines enforce the contract of a user's model, and accept the correct models that resemble a mistake."""

from collections.abc import Callable
from dataclasses import dataclass
from itertools import count, product
from typing import Any

import pytest

from fencepost.checkers.linearizability import Inconsistent, Operation, compiled, linearizable
from fencepost.checkers.linearizability.models import Nondeterministic, SequentialModel
from fencepost.checkers.linearizability.models.register import Register

pytestmark = pytest.mark.parametrize("engine", ["pure", "compiled"][: 1 + compiled.is_available()])
NO = Inconsistent("no")


class Given(SequentialModel):
    name = "given"

    def __init__(self, initial: Any, step: Callable[[Any, Operation], Any], **methods: Any) -> None:
        vars(self).update({"init": lambda: initial, "step": step, "partition": lambda _: None} | methods)


class Declaring(Given):
    none_is_state = false_is_state = True


def in_turn(*calls: tuple[Any, ...]) -> list[Operation]:
    return [Operation(10 * number, 10 * number + 5, *call) for number, call in enumerate(calls)]


def hidden_read(operation: Operation) -> Any:
    try:
        return operation.process
    except BaseException:
        return 1


@pytest.mark.parametrize(
    "is_legal",
    [
        lambda op: op.process == 1,
        lambda op: op.key == "x",
        lambda op: op.call < 10,
        lambda op: op.ret < 10,
        lambda op: op[5] == 1,
        lambda op: op._asdict()["key"] == "x",
        lambda op: op._replace(result=1).process == 1,
        lambda op: hidden_read(op) == 1,
    ],
)
def test_a_field_that_step_reads_joins_the_cache_key(engine: Any, is_legal: Any) -> None:
    model = Given(0, lambda state, op: state if is_legal(op) else NO)
    history = in_turn(("f", None, None, 1, "x"), ("f", None, None, 2, "y"))
    assert linearizable(history[:1], model, engine=engine).verdict == "valid"
    assert linearizable(history, model, engine=engine).counterexamples[0][1].operation == history[1]


def test_partition_may_read_the_process(engine: Any) -> None:
    model = Given(0, lambda state, _: NO if state else 1, partition=lambda op: op.process)
    assert linearizable(in_turn(("f", None, None, 1), ("f", None, None, 2)), model, engine=engine)


@pytest.mark.parametrize("length", [3, 150])
def test_the_replay_finds_a_step_with_a_hidden_state(engine: Any, length: int) -> None:
    calls = count()
    with pytest.raises(ValueError, match="not deterministic"):
        linearizable(in_turn(*[("f",)] * length), Given(0, lambda *_: NO if next(calls) > 1 else 0), engine=engine)


class Box:
    def __init__(self, value: int = 0) -> None:
        self.value = value


@dataclass(unsafe_hash=True)
class HashedBox:
    value: int = 0


class ComparedBox(Box):
    def __eq__(self, other: Any) -> Any:
        return self.value == other.value

    def __hash__(self) -> int:
        return self.value


@pytest.mark.parametrize("box", [Box, HashedBox, ComparedBox])
def test_a_state_must_not_be_changed_in_place(engine: Any, box: Any) -> None:
    def changing(state: Any, _: Operation) -> Any:
        if state:
            state[0].value += 1
        return state or (box(),)

    history = in_turn(("f",), ("f",))
    with pytest.raises(ValueError, match="changed its state in place"):
        linearizable(history, Given((), changing), engine=engine)
    assert linearizable(history, Given(box(), lambda state, _: box(state.value + 1)), engine=engine)


@pytest.mark.parametrize(
    "model",
    [
        Given(0, lambda *_: False),
        Given(None, lambda *_: False),
        Given(None, lambda state, _: (True, state)),
        Given((0, 0), lambda state, _: (False, state)),
        Given((), lambda state, _: (False, state)),
        Given((False, 0), lambda state, _: (False, state)),
        Given((False, ()), lambda state, _: (False, state)),
        Given(False, lambda state, _: (False, state)),
        Given(0, lambda state, op: (op.result[0], state)),
        Nondeterministic(Given([0], lambda *_: False)),
        Nondeterministic(Given([0], lambda *_: [False])),
        Nondeterministic(Given([0], lambda state, _: (False, state))),
    ],
)
def test_a_rejection_in_the_style_of_go_is_refused(engine: Any, model: Any) -> None:
    with pytest.raises(ValueError, match=r"Inconsistent\(reason\)"):
        linearizable(in_turn(("f", None, (False, 3))), model, engine=engine)


@pytest.mark.parametrize(
    "model",
    [
        Declaring(None, lambda state, op: op.argument[0] if op.argument else state),
        Declaring(0, lambda state, op: bool(op.argument[0]) if op.argument else state),
        Declaring(None, lambda state, op: op.argument or state),
        Declaring(True, lambda state, _: not state),
        Declaring((False, 0), lambda state, _: (not state[0], state[1] + 1)),
        Declaring(None, lambda held, op: NO if bool(held) == (op.f == "lock") else not held),
        Nondeterministic(Declaring([True], lambda *_: (False, True))),
    ],
)
def test_a_bool_of_the_history_or_of_the_initial_form_is_a_state(engine: Any, model: Any) -> None:
    assert linearizable(in_turn(("lock", (False, 1)), ("unlock",)), model, engine=engine)


def test_a_nondeterministic_model_has_the_optional_methods(engine: Any) -> None:
    choice = Given(
        [0],
        lambda state, op: [state] * (op.result == state),
        partition=lambda op: op.argument,
        init_part=lambda part: [part, -part],
    )
    history = in_turn(("read", 1, -1), ("read", 2, 2), ("read", 2, -2))
    assert linearizable(history[:2], Nondeterministic(choice), engine=engine)
    assert linearizable(history, Nondeterministic(choice), engine=engine).words().endswith("no next state for it")
    with pytest.raises(ValueError, match="readonly, but"):
        linearizable(history, Nondeterministic(Given([0], lambda *_: [1], readonly=lambda _: True)), engine=engine)


@pytest.mark.parametrize("rejection", [Inconsistent, (NO, 0), [NO], [0, NO]])
def test_a_misplaced_inconsistent_is_not_a_state(engine: Any, rejection: Any) -> None:
    has_choices = isinstance(rejection, list)
    model: Any = Given([0] if has_choices else 0, lambda *_: rejection)
    with pytest.raises(ValueError, match="returned Inconsistent as a state"):
        linearizable(in_turn(("f",)), Nondeterministic(model) if has_choices else model, engine=engine)


STALE = in_turn(("write", 1), ("read", None, 1), ("write", 2), ("read", None, 1), ("write", 3))


def register(reject: Callable[[Any], Any]) -> Callable[[Any, Operation], Any]:
    return lambda state, op: op.argument if op.f == "write" else state if op.result == state else reject(state)


def raising(_: Any) -> None:
    raise Inconsistent("stale")


def forgetting(_: Any) -> None:
    Inconsistent("stale")


def test_a_model_may_raise_inconsistent(engine: Any) -> None:
    step = register(raising)
    choice = Nondeterministic(Given([0], lambda state, op: (step(state, op) + more for more in (0, 10))))
    for model in (Given(0, step), choice):
        assert linearizable(STALE[:3], model, engine=engine).verdict == "valid"
        assert linearizable(STALE, model, engine=engine).counterexamples[0][1].operation == STALE[3]


@pytest.mark.parametrize("history", [STALE, STALE[:4]])
@pytest.mark.parametrize(
    ("initial", "reject"),
    [
        *product([0], [lambda _: None, lambda _: (None, False), lambda _: NotImplemented, lambda state: (state, NO)]),
        *product([0, None], [forgetting, ValueError, lambda _: "stale", lambda state: (state, False)]),
    ],
)
def test_a_mistaken_rejection_is_refused(engine: Any, initial: Any, reject: Any, history: list[Operation]) -> None:
    with pytest.raises(ValueError, match=r"Inconsistent\(reason\)"):
        linearizable(history, Given(initial, register(reject)), engine=engine)


def with_prepared_rejection(state: Any, op: Operation) -> Any:
    rejection = Inconsistent("no")
    if op.f == "clear":
        return None
    return state if op.f == "write" else rejection


@pytest.mark.parametrize(
    "model",
    [
        Declaring(0, with_prepared_rejection),
        Declaring(None, with_prepared_rejection),
        Declaring(0, lambda _, op: op.argument),
        Declaring(0, lambda state, op: None if op.result else state),
        Declaring(2, lambda state, _: state - 1 or None),
        Declaring(0, lambda state, _: NO if state == "is full" else "is full" if state else 1),
        Declaring(None, lambda state, _: None if state else "is on"),
        Declaring(None, lambda _, op: (op.result, False)),
        Declaring((None, False), lambda state, op: (None, False) if state[1] == op.result else (op.argument, True)),
        Declaring((), lambda state, op: (state, bool(op.result))),
    ],
)
def test_none_a_text_and_a_pair_can_be_states(engine: Any, model: Any) -> None:
    assert linearizable(in_turn(("write", "a b"), ("clear", None, True)), model, engine=engine).verdict == "valid"


@pytest.mark.parametrize("value", [None, False])
@pytest.mark.parametrize("is_initial", [False, True])
@pytest.mark.parametrize("has_choices", [False, True])
def test_none_and_false_are_states_only_if_declared(
    engine: Any, value: Any, is_initial: bool, has_choices: bool
) -> None:
    def model(**declarations: bool) -> Any:
        initial = value if is_initial else 1
        if has_choices:
            return Nondeterministic(Given([initial], lambda *_: [value], **declarations))
        return Given(initial, lambda *_: value, **declarations)

    own, other = ("none_is_state", "false_is_state")[:: 1 if value is None else -1]
    with pytest.raises(ValueError, match=rf"returned {value} .* `return Inconsistent\(reason\)`.* `{own} = True`"):
        linearizable(in_turn(("f",)), model(**{other: True}), engine=engine)
    assert linearizable(in_turn(("f",)), model(**{own: True}), engine=engine).verdict == "valid"


def test_a_forgotten_return_is_found_although_none_is_a_state(engine: Any) -> None:
    with pytest.raises(ValueError, match="built an Inconsistent"):
        linearizable(STALE, Declaring(None, register(forgetting)), engine=engine)


def test_a_built_in_step_needs_no_declaration(engine: Any) -> None:
    class Whole(Register):
        def partition(self, operation: Operation) -> None:
            return None

    assert linearizable(in_turn(("read",)), Whole(), engine=engine).verdict == "valid"
