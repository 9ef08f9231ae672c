"""Takes a model of the user for a check: an object, a class, or `FILE.py:Class`."""

import sys
from collections import Counter
from collections.abc import Iterable, Iterator, Sequence
from contextlib import contextmanager, redirect_stdout, suppress
from itertools import chain, islice
from pathlib import Path
from typing import Any

from fencepost.checkers.core.budget import Exhausted, Spend
from fencepost.checkers.linearizability.models import MODELS
from fencepost.checkers.linearizability.models.base import initial_state
from fencepost.checkers.linearizability.models.reading import Reader
from fencepost.checkers.linearizability.models.verbatim import VerbatimReader
from fencepost.checkers.linearizability.operation import Inconsistent, Model, ModelError, Operation, outcome_of
from fencepost.harness.runtime.user_code import execute, read_source
from fencepost.histories.errors import FencepostError, InputError, error_words

#: So many operations of each function are tried, to see whether the model can reject anything.
_TRIED = 20
_AFTER_TYPE_ERROR = " (states must be hashable, and a crashed operation has no result without raw_values = True)"
REJECTS_NOTHING = (
    "nothing was tested: the model accepts these operations in other states and with wrong results too; add operations "
    "that read, and let `step` return Inconsistent(reason) for an illegal one"
)


def own_model(given: object) -> Model | None:
    """Return the user's model, or None for the name of a built-in one. A file is executed. Raises InputError."""
    if isinstance(given, str):
        file, _, name = (given, "", "") if given.endswith(".py") else given.rpartition(":")
        if not file.endswith(".py"):
            return None
        given = _load(Path(file), name)
    with as_users_code(given):
        model: Any = given() if isinstance(given, type) else given
    if hasattr(model, "step") and hasattr(model, "init") and not hasattr(model, "readonly"):
        with as_users_code(model):
            has_choices = isinstance(model.init(), list | set | Iterator)
        if has_choices:
            kind = type(model).__name__
            raise InputError(
                f"the model {kind} lists possible states; wrap it, as in `Model = Nondeterministic({kind}())` with "
                "Nondeterministic from fencepost.checkers.linearizability.models, and give that as the model"
            )
    for needed in ("step", "init", "readonly", "partition", "name"):
        if not hasattr(model, needed):
            raise InputError(
                f"the model {type(model).__name__} has no `{needed}`; derive it from SequentialModel in "
                "fencepost.checkers.linearizability.models, and give it `name`, `init` and `step`"
            )
    checked: Model = model
    return checked


def _load(path: Path, name: str) -> object:
    source = read_source(path, "--model", "your model")
    try:
        module = execute(source, path.absolute(), "fencepost_model")
    except (Exception, SystemExit) as error:
        raise InputError(f"--model: {path} cannot be loaded: {error_words(error, str(path))}") from None
    if name not in vars(module):
        models = [f"{path}:{known}" for known, value in vars(module).items() if hasattr(value, "step")]
        advice = f"write --model {' or '.join(models)}" if models else "it needs a class with a method `step`"
        raise InputError(f"--model: {path} {f'has no {name}' if name else 'needs the name of a class'}; {advice}")
    return vars(module)[name]


def reader_for(model: Model) -> Reader | VerbatimReader:
    """Return the reader of operations for a user's model: that of its built-in base class, or a literal one."""
    is_raw = bool(getattr(model, "raw_values", False))
    if not is_raw and model.name in MODELS and isinstance(model, type(MODELS[model.name].make())):
        return MODELS[model.name].read
    fields = getattr(model, "extra_fields", ())
    return VerbatimReader((fields,) if isinstance(fields, str) else tuple(fields), is_raw)


@contextmanager
def as_users_code(model: object) -> Iterator[None]:
    """Turn an exception of the model into an InputError with its line. What the model prints goes to standard error."""
    try:
        with redirect_stdout(sys.stderr):
            yield
    except FencepostError, Exhausted, MemoryError:
        raise
    except ModelError as error:
        raise InputError(str(error)) from error
    except (Exception, SystemExit) as error:
        model = getattr(model, "choice", model)  # inside `Nondeterministic`
        kind = model if isinstance(model, type) else type(model)
        file = getattr(sys.modules.get(kind.__module__), "__file__", None) or ""
        hint = ""
        if isinstance(error, TypeError):
            hint = " (it must need no arguments)" if kind is model else _AFTER_TYPE_ERROR
        raise InputError(f"the model {kind.__name__} raised {error_words(error, file)}; correct it{hint}") from error


def can_reject(model: Model, operations: Sequence[Operation], spend: Spend) -> bool:
    """Return whether a user's model can reject anything at all. One that cannot would pass every history.

    To find out, some of the history's operations are tried in several states, and with other results than the recorded
    ones. Only an `Inconsistent` counts. An exception shows nothing, because these values are made up.
    """
    counts = Counter[str]()
    tried: list[Operation] = []
    states: list[Any] = []
    for operation in operations:
        if operation.crashed or counts[kind := _kind_of(operation)] == _TRIED:
            continue
        counts[kind] += 1
        tried.append(operation)
        states.append(initial_state(model, model.partition(operation)))
        # Repeating an operation fills a bounded object.
        with suppress(Exception):
            for _ in range(_TRIED):
                if _rejects(model, states[-1], operation, _other_values(operation.result)):
                    return True
                states.append(model.step(states[-1], operation))
        spend(0)
    for state in dict.fromkeys(states):
        spend(0)
        if any(_rejects(model, state, operation, _other_values(operation.result)) for operation in tried):
            return True
    results = list(dict.fromkeys(operation.result for operation in tried))
    return any(_rejects(model, states[0], operation, results) for operation in tried)


def _kind_of(operation: Operation) -> str:
    """Return the function, and whether the result is set. With `raw_values`, there may be no function."""
    fields = operation.result.values() if isinstance(operation.result, dict) else [operation.result]
    return f"{operation.f} {any(fields)}"


def _rejects(model: Model, state: Any, operation: Operation, other_results: Iterable[Any]) -> bool:
    for result in chain([operation.result], other_results):
        with suppress(Exception):
            if isinstance(outcome_of(model.step, state, operation._replace(result=result)), Inconsistent):
                return True
    return False


def _other_values(value: Any) -> Iterator[Any]:
    """Yield wrong results. Most have the form of the right one, and differ from it in one place."""
    if isinstance(value, int | float):
        yield from (not value, value + 10**9, value - 10**9)
        return
    yield object()
    if isinstance(value, dict):
        for name in islice(value, _TRIED):
            yield from (type(value)({**value, name: other}) for other in _other_values(value[name]))
    elif isinstance(value, tuple | frozenset):
        items, make = tuple(value), frozenset if isinstance(value, frozenset) else tuple
        yield from map(make, (items[1:], items + (items[:1] or (0,))))
        for at, item in enumerate(items[:_TRIED]):
            yield from (make((*items[:at], other, *items[at + 1 :])) for other in _other_values(item))
    else:
        yield from (f"{value}0", "", 10**9)
