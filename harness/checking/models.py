"""Finds a model by its name, and says what it needs from a history."""

from collections.abc import Iterable, Mapping
from typing import TYPE_CHECKING, Any

from fencepost.checkers.anomalies.model_aliases import MODEL_ALIASES, OTHER_NAMES
from fencepost.checkers.linearizability.models import MODELS
from fencepost.histories.errors import InputError
from fencepost.histories.interpretation.negative_answers import NegativeAnswers
from fencepost.histories.suggestions import did_you_mean

if TYPE_CHECKING:
    from fencepost.checkers.anomalies.report import AnomalyModel

#: Other common names for the models, for suggestions.
MODEL_SYNONYMS = {
    "linearizable-register": ("cas-register",),
    "compare-and-set": ("cas-register",),
    "cas": ("cas-register",),
    "key-value": ("kv",),
    "map": ("kv",),
    "dict": ("kv",),
    "lock": ("mutex",),
    "append": ("list-append",),
    "elle": ("list-append", "rw-register"),
    "txn": ("list-append", "rw-register"),
    "wr": ("rw-register",),
    "log-append": ("log", "kafka"),
    "fifo": ("fifo-queue",),
}
#: The anomaly models of registers. `_FIELDS` has the extra fields that each anomaly model reads.
_REGISTERS = (
    "sequential",
    "monotonic-reads",
    "read-your-writes",
    "monotonic-writes",
    "writes-follow-reads",
    "bounded-staleness",
)
_FIELDS = {
    "kafka": ("seek-to-beginning?", "rebalance-log"),
    **dict.fromkeys(_REGISTERS, ("version", "expected_version")),
    **dict.fromkeys(("pn-counter", "set-full"), ("final?", "final")),
}
#: The models whose verdict does not depend on when operations began.
_TIMELESS = (*_REGISTERS[:-1], "bank", "long-fork", "unique-ids", "g2")
#: Names of isolation levels as people say them -> as Elle spells them.
_LEVEL_SYNONYMS = {
    "serializability": "serializable",
    "strict-serializability": "strict-serializable",
    "si": "snapshot-isolation",
    "snapshot": "snapshot-isolation",
    "prefix-consistency": "prefix",
    "atomic-read": "read-atomic",
    "committed-read": "read-committed",
    "causal": "strong-session-causal",
    "causal-consistency": "strong-session-causal",
}


def model_descriptions() -> list[tuple[str, str]]:
    """Return the name and the one-line description of every model."""
    return [(kind.name, kind.summary) for kind in MODELS.values()] + [
        (name, model.description) for name, model in anomaly_models().items()
    ]


def anomaly_models() -> "Mapping[str, AnomalyModel]":
    """Import the anomaly models on demand, because the import takes as long as checking a short history."""
    from fencepost.checkers.anomaly_models import ANOMALY_MODELS

    return ANOMALY_MODELS


def model_name(name: str) -> str:
    """Return the model's canonical name. Raises InputError for an unknown model."""
    if name in MODELS or name in OTHER_NAMES or name in anomaly_models():
        return name if name in MODELS else OTHER_NAMES.get(name, name)
    theirs = next((theirs for theirs in MODEL_ALIASES if theirs.name == name and theirs.ours), None)
    alias = theirs and f"for the {name} of {theirs.tool} use --model {theirs.ours} ({theirs.remark})"
    if level := _level(name):
        raise InputError(
            f"--model {name}: this is an isolation level; use --model rw-register (or list-append) "
            f"--level {level}" + (f"; {alias}" if alias else "")
        )
    if alias:
        raise InputError(f"--model {name}: there is no such model; {alias}; `fencepost check --models` lists them all")
    names = [known for known, _ in model_descriptions()]
    raise InputError(
        f"--model {name}: there is no such model; "
        f"{did_you_mean(name, names, listed_by='fencepost check --models', other_words=MODEL_SYNONYMS)}"
    )


def level_option(model: str, names: Iterable[str]) -> str:
    """Return the option of this model that `--level` stands for. Raises InputError."""
    model, levels = model_name(model), []
    if model in MODELS or "consistency_models" not in anomaly_models()[model].options:
        raise InputError(
            f"--level: {model} has no isolation levels; remove --level, or use --model rw-register or list-append"
        )
    for name in ",".join(names).split(","):
        if (level := _level(name.strip())) is None:
            other_words = {"linearizable": ("strict-serializable",), "sequential": ("strong-session-serializable",)}
            advice = did_you_mean(name, isolation_levels(), other_words=other_words)
            raise InputError(f"--level {name}: there is no such isolation level; {advice}")
        levels.append(level)
    return f"consistency_models={','.join(levels)}"


def isolation_levels() -> list[str]:
    """Return the values of `--level`."""
    from fencepost.checkers.anomalies.transactions import consistency

    return [level for level in consistency.models() if level not in consistency.SINGLE_OBJECT]


def _level(name: str) -> str | None:
    """Return the isolation level with this name, or None."""
    from fencepost.checkers.anomalies.transactions import consistency

    try:
        level = consistency.canonical(_LEVEL_SYNONYMS.get(name.lower().replace("_", "-").replace(" ", "-"), name))
    except InputError:
        return None
    return None if level in consistency.SINGLE_OBJECT else level


def fields_read(model: str, options: dict[str, Any]) -> tuple[str, ...]:
    """Return the extra fields that the model reads with these options."""
    if model in MODELS:
        return MODELS[model].read.fields
    return (*_FIELDS.get(model, ()), *options.get("transaction_order", ()))


def negative_answers_of(model: str) -> NegativeAnswers | None:
    """Return the negative answers that the model understands, or None if it has none."""
    if model in MODELS:
        return MODELS[model].read.negative_answers
    functions = anomaly_models()[model].functions
    return None if functions is None else functions.negative_answers


def needs_real_time(model: str, options: dict[str, Any]) -> bool:
    """Return whether the verdict of an anomaly model with these options depends on when operations began."""
    if not options.get("consistency_models") or options.get("linearizable_keys"):
        return model not in _TIMELESS
    from fencepost.checkers.anomalies.transactions import consistency

    levels = [*map(consistency.canonical, options["consistency_models"])]
    return "linearizable" in levels or any(
        kind.endswith(consistency.REALTIME) for kind in consistency.forbidden(levels, options.get("anomalies", ()))
    )
