"""What `fencepost check --model` was asked to do, and the validation of its options."""

import re
from dataclasses import dataclass, field, replace
from decimal import Decimal
from pathlib import Path
from typing import Any

from fencepost.checkers.linearizability import compiled
from fencepost.checkers.linearizability.check import Engine
from fencepost.checkers.linearizability.models import MODELS, make_model
from fencepost.checkers.linearizability.models.reading import Reader
from fencepost.checkers.linearizability.models.verbatim import VerbatimReader
from fencepost.checkers.linearizability.operation import Model
from fencepost.harness.results.checking.initial_values import MAPS
from fencepost.harness.results.checking.models import (
    anomaly_models,
    negative_answers_of,
)
from fencepost.harness.results.checking.own_models import reader_for
from fencepost.harness.results.checking.questions import error_options
from fencepost.histories.errors import InputError
from fencepost.histories.foreign.context import CHECK_ANSWERS, IGNORE_ANSWERS
from fencepost.histories.foreign.names import NameMapping
from fencepost.histories.foreign.recordings import RecordedHistory
from fencepost.histories.interpretation.negative_answers import OPTION as ANSWERS_OPTION
from fencepost.histories.text.plurals import count

_FRACTIONAL_STALENESS = re.compile(r"\s*staleness\s*=\s*([0-9]{0,20}\.[0-9]{1,20})\s*")


@dataclass(frozen=True, slots=True)
class CheckRequest:
    """A history, and how to check it.

    source: a path, a tuple of several files, "-" for standard input, or a recording.
    format: a format's name, or None to detect it.
    model: the name of a built-in model; empty if `own` has the user's.
    per_key: True if values are [key value] where there is no key field. False checks all keys as one object. None uses
        the model's default, or True if every read is invoked with [key nil].
    initial: the object's initial value as plain data, or None for the model's default.
    only: the functions to keep; empty for all.
    engine: the search engine (see `linearizable`).
    options: "name=value" for `negative_answers`, and for each option of an anomaly model (see `AnomalyModel`).
    explain: put the full counterexample into the report's `words`.
    names: the `--field` and `--function` options.
    orders: list the legal orders of each counterexample, which may be as long as the history.
    own_reader: the reader for `own`, once the history has shown its functions and errors.
    """

    source: Path | str | tuple[Path, ...] | RecordedHistory
    model: str
    format: str | None = None
    per_key: bool | None = None
    initial: Any = None
    only: tuple[str, ...] = ()
    engine: Engine = "auto"
    options: tuple[str, ...] = ()
    explain: bool = False
    names: NameMapping = field(default_factory=NameMapping)
    own: Model | None = None
    orders: bool = True
    own_reader: VerbatimReader | None = None

    @property
    def reader(self) -> Reader | VerbatimReader | None:
        """The reader that converts the calls for a check of linearizability; None for an anomaly model."""
        if self.own is not None:
            return self.own_reader or reader_for(self.own)
        return MODELS[self.model].read if self.model in MODELS else None

    @property
    def name(self) -> str:
        """The history's name in messages."""
        if isinstance(self.source, RecordedHistory):
            return f"the recording of {self.source.system or 'a system'}"
        if isinstance(self.source, tuple):
            return f"{self.source[0]} and {count(len(self.source) - 1, 'more file')}"
        return "standard input" if str(self.source) == "-" else str(self.source)

    @property
    def name_before_line(self) -> str:
        """The name that goes before a line's number; nothing for several files, whose lines name their own."""
        return "" if isinstance(self.source, tuple) else self.name


def without_answers_option(request: CheckRequest) -> tuple[CheckRequest, str | None]:
    """Split off the option `negative_answers`: return the request without it, and its value or None.

    That option says how the history is read, whereas all others go to the model. Raises InputError if it is invalid.
    """
    others, chosen = [], None
    for text in request.options:
        name, _, value = text.partition("=")
        if name.strip().replace("-", "_") != ANSWERS_OPTION:
            others.append(text)
        elif request.own is None and negative_answers_of(request.model) is None:
            raise InputError(f"--option {text}: {request.model} does not have this option; remove it")
        elif chosen not in (None, value.strip().lower()):
            raise InputError(f"--option {text}: {ANSWERS_OPTION} has another value already; give it once")
        elif (chosen := value.strip().lower()) not in (CHECK_ANSWERS, IGNORE_ANSWERS):
            raise InputError(
                f"--option {text}: must be {ANSWERS_OPTION}={CHECK_ANSWERS} or {ANSWERS_OPTION}={IGNORE_ANSWERS}"
            )
    return replace(request, options=tuple(others)), chosen


def model_options(request: CheckRequest) -> dict[str, Any]:
    """Validate the request before a long history is read, and return the anomaly model's options."""
    if request.engine == "compiled" and not compiled.is_available():
        raise InputError("--engine compiled: it was not built here; install with a C compiler, or remove --engine")
    if request.own is not None:
        if request.initial is not None:
            raise InputError("--initial: your model's `init` gives the initial state; remove --initial")
        if request.names.result_meanings:
            raise InputError("--field FUNCTION.result: this is for built-in models; remove it")
        if error_options(request.options) and not isinstance(request.reader, VerbatimReader):
            raise InputError(f"--option {request.options[0]}: your model is read like a built-in one; remove it")
        return {}
    if request.model not in MODELS:
        model = anomaly_models()[request.model]
        # A staleness such as 0.5 is read here. The check makes it a whole number when the scale of the times is
        # known.
        bounds = [
            bound
            for text in request.options
            if "staleness" in model.options and (bound := _FRACTIONAL_STALENESS.fullmatch(text))
        ]
        options = model.read_options(text for text in request.options if all(text != bound[0] for bound in bounds))
        for bound in bounds:
            if options.setdefault("staleness", Decimal(bound[1])) != Decimal(bound[1]):
                raise InputError(f"--option {bound[0]}: staleness has another value already; give it once")
        if request.initial is not None and "initial" not in model.options:
            raise InputError(f"--initial: {request.model} has no initial value; remove --initial")
        if "implied_keys" in model.options:
            options.setdefault("implied_keys", True)
        return options
    if request.options:
        has = "no options" if negative_answers_of(request.model) is None else f"only the option {ANSWERS_OPTION}"
        raise InputError(f"--option {request.options[0]}: {request.model} has {has}")
    # Only the history shows whether an object has a value for each key.
    may_name_keys = isinstance(request.initial, dict) and request.model not in MAPS
    make_model(request.model, None if may_name_keys else request.initial, request.per_key is False)
    return {}
