"""`check_history`: the Python form of `fencepost check FILE --model NAME`. The command calls it too."""

import gc
import time
from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from fencepost.checkers.core.decision import Evidence
from fencepost.checkers.linearizability.check import Engine
from fencepost.harness.checking.check import CheckRequest, run_check
from fencepost.harness.runtime import budget
from fencepost.harness.runtime.progress_listener import NO_PROGRESS, ProgressListener
from fencepost.histories.escaping import printable
from fencepost.histories.foreign.names import NameMapping

#: The limits where none is given.
TIMEOUT_S, MEMORY_BYTES = 60.0, 2 * 1024**3


@dataclass(frozen=True, slots=True)
class HistoryResult:
    """The result of `check_history`.

    verdict: `valid`, `invalid` or `unknown`.
    evidence: what was checked, what was left out, and why the verdict cannot be `valid`.
    violations: each violation as plain data.
    data: all of it, as `fencepost check --json` prints it.
    """

    verdict: str
    evidence: Evidence
    violations: list[dict[str, Any]]
    data: dict[str, Any]

    def words(self) -> str:
        """The reason for the verdict, and the notes."""
        return "\n".join(dict.fromkeys([*self.data["words"].splitlines(), *map(printable, self.data["notes"])]))

    def __bool__(self) -> bool:
        """Only a valid history is true, so that `assert check_history(...)` cannot pass by mistake."""
        return self.verdict == "valid"


def check_history(
    path: Path | str, model: str, *, format: str | None = None, per_key: bool | None = None,  # noqa: A002
    initial: Any = None, only: Iterable[str] = (), fields: Mapping[str, str] | None = None,
    functions: Mapping[str, str] | None = None, options: Iterable[str] | Mapping[str, Any] = (),
    engine: Engine = "auto", timeout_s: float | None = TIMEOUT_S, memory_bytes: int | None = MEMORY_BYTES,
    explain: bool = False, watch: ProgressListener = NO_PROGRESS,
) -> HistoryResult:
    """Read a history in any format and check it against a model that `fencepost check --models` lists.

    path: a file, gzipped or not, a run directory, or "-" for standard input.
    format, per_key, initial, only, engine, explain: as the command's options; `per_key=False` is `--whole`.
    fields, functions: as `--field` and `--function`, such as {"Payload": "value"}.
    options: as `--option`, such as ["consistency_models=serializable"] or {"linearizable_keys": False}.
    timeout_s, memory_bytes: beyond them the verdict is `unknown`; None for no limit.
    watch: gets the progress.
    Raises InputError, in one line, for arguments or a history that cannot be understood.
    """
    if isinstance(options, Mapping):
        options = [f"{name}={_option_text(value)}" for name, value in options.items() if value is not None]
    request = CheckRequest(
        path, model, format, per_key, initial, _texts(only), engine, _texts(options), explain,
        NameMapping(fields, functions))
    started_s = time.monotonic()
    was_frozen = gc.get_freeze_count() > 0
    try:
        data = run_check(request, budget.WallBudget(timeout_s, memory_bytes), watch)
    finally:
        if not was_frozen:
            gc.unfreeze()  # reading freezes all objects, and the caller's garbage must be collected again
    data["elapsed_s"] = round(time.monotonic() - started_s, 3)
    return HistoryResult(data["verdict"], Evidence(**data["evidence"]), data["violations"], data)


def _option_text(value: object) -> str:
    return ",".join(map(str, value)) if isinstance(value, Iterable) and not isinstance(value, str) else str(value)


def _texts(given: Iterable[str]) -> tuple[str, ...]:
    return (given,) if isinstance(given, str) else tuple(given)
