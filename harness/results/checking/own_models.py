"""Takes a model of the user for a check: an object, a class, or `FILE.py:Class`."""

import sys
from collections import Counter
from collections.abc import Iterator, Sequence
from contextlib import contextmanager, redirect_stdout
from pathlib import Path
from typing import Any

from fencepost.checkers.core.budget import Exhausted
from fencepost.checkers.linearizability.models import MODELS
from fencepost.checkers.linearizability.models.reading import Reader
from fencepost.checkers.linearizability.models.verbatim import VerbatimReader
from fencepost.checkers.linearizability.operation import Inconsistent, Model, Operation
from fencepost.checkers.linearizability.orders import PartModel
from fencepost.harness.runtime.user_code import execute, read_source
from fencepost.histories.errors import FencepostError, InputError, error_words

#: So many operations of each function are tried, to see whether the model can reject anything.
_TRIED = 20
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
    if model.name in MODELS and isinstance(model, type(MODELS[model.name].make())):
        return MODELS[model.name].read
    fields = getattr(model, "extra_fields", ())
    return VerbatimReader((fields,) if isinstance(fields, str) else tuple(fields))


@contextmanager
def as_users_code(model: object) -> Iterator[None]:
    """Turn an exception of the model into an InputError with its line. What the model prints goes to standard error."""
    try:
        with redirect_stdout(sys.stderr):
            yield
    except (FencepostError, Exhausted, MemoryError):
        raise
    except (Exception, SystemExit) as error:
        model = getattr(model, "choice", model)  # inside `Nondeterministic`
        kind = model if isinstance(model, type) else type(model)
        file = getattr(sys.modules.get(kind.__module__), "__file__", None) or ""
        hint = " (it must need no arguments, and its states must be hashable)" if isinstance(error, TypeError) else ""
        raise InputError(f"the model {kind.__name__} raised {error_words(error, file)}; correct it{hint}") from error


def can_reject(model: Model, operations: Sequence[Operation]) -> bool:
    """Return whether a user's model can reject anything at all. One that cannot would pass every history.

    This catches a common mistake: a `step` that tries to reject by returning False or (False, state), as in Porcupine.
    Fencepost takes that value for the next state. To find out, some of the history's operations are tried in several
    states, and with other results than the recorded ones.
    """
    counts = Counter[str]()
    tried: list[Operation] = []
    states: list[Any] = []
    for operation in operations:
        if operation.crashed or counts[operation.f] == _TRIED:
            continue
        counts[operation.f] += 1
        tried.append(operation)
        states.append(PartModel(model, model.partition(operation)).init())
        # Repeating an operation fills a bounded object.
        for _ in range(_TRIED):
            if _rejects(model, states[-1], operation):
                return True
            states.append(model.step(states[-1], operation))
    return any(_rejects(model, state, operation) for state in dict.fromkeys(states) for operation in tried)


def _rejects(model: Model, state: Any, operation: Operation) -> bool:
    result = operation.result
    others = [not result, result + 10**9, result - 10**9] if isinstance(result, int | float) else [object()]
    try:
        return any(
            isinstance(model.step(state, operation._replace(result=each)), Inconsistent) for each in (result, *others)
        )
    except Exception:  # it has looked at a result that it did not expect
        return True
