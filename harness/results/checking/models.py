"""Resolves `--model` and `--level` of `fencepost check`, and says what each model needs from a history.

There are two families of models, so most functions here have two branches:

- `MODELS` has the objects, such as a register or a queue, that are checked for linearizability, as in Knossos. The
  `read` of each one converts a history's operations for it. `OTHER_NAMES` maps accepted aliases to a model's name.
- `anomaly_models()` has the workloads, such as list-append or bank, that are searched for anomalies, as in Elle.
  They take options. The option `consistency_models` lists the isolation levels to check.
"""

from collections.abc import Iterable, Mapping
from typing import TYPE_CHECKING, Any

from fencepost.checkers.anomalies.model_aliases import MODEL_ALIASES, OTHER_NAMES
from fencepost.checkers.linearizability.models import MODELS
from fencepost.histories.errors import InputError
from fencepost.histories.interpretation.negative_answers import NegativeAnswers
from fencepost.histories.text.suggestions import did_you_mean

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
#: The anomaly models of registers that use the order of each client's operations, and not real time.
SESSION_MODELS = ("sequential", "monotonic-reads", "read-your-writes", "monotonic-writes", "writes-follow-reads")
#: An anomaly model -> the fields of an operation that it reads besides the standard ones.
_FIELDS = {
    "monotonic": ("txn-info",),
    "kafka": ("seek-to-beginning?", "rebalance-log"),
    **dict.fromkeys((*SESSION_MODELS, "bounded-staleness"), ("version", "expected_version")),
    **dict.fromkeys(("pn-counter", "set-full"), ("final?", "final")),
}
#: The models whose verdict does not depend on when operations began.
_TIMELESS = (*SESSION_MODELS, "bank", "long-fork", "unique-ids", "g2")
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


def anomaly_models() -> Mapping[str, AnomalyModel]:
    """Import the anomaly models on demand, because the import takes as long as checking a short history."""
    from fencepost.checkers.anomaly_models import ANOMALY_MODELS

    return ANOMALY_MODELS


def model_name(name: str) -> str:
    """Return the model's canonical name. Raises InputError for an unknown model."""
    if name in MODELS:
        return name
    if name in OTHER_NAMES or name in anomaly_models():
        return OTHER_NAMES.get(name, name)
    # The name is unknown, and the rest only chooses the error. It may be the name that another tool, such as Knossos,
    # has for one of our models, or an isolation level, or a typing mistake.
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
    """Convert the values of `--level` to an option: "si" gives "consistency_models=snapshot-isolation".

    Raises InputError for an unknown level, and for a model that has no levels.
    """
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

    # Elle's hierarchy also has guarantees for a single object, such as linearizable. They are no isolation levels.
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
    """Return the extra fields that an anomaly model reads with these options."""
    # The option `transaction_order` names fields, such as a commit timestamp, that order the transactions.
    return (*_FIELDS.get(model, ()), *options.get("transaction_order", ()))


def negative_answers_of(model: str) -> NegativeAnswers | None:
    """Return how the model reads answers such as nil or "not found", or None if it has no such answers.

    They are special because some clients also record them when they got no answer at all.
    """
    if model in MODELS:
        return MODELS[model].read.negative_answers
    # `functions` describes the operations that the model accepts, such as read and write.
    functions = anomaly_models()[model].functions
    return None if functions is None else functions.negative_answers


def needs_real_time(model: str, options: dict[str, Any]) -> bool:
    """Return whether the verdict of an anomaly model with these options depends on when operations began."""
    # The default level is strict serializability, which uses real time. So does the option `linearizable_keys`.
    if not options.get("consistency_models") or options.get("linearizable_keys"):
        return model not in _TIMELESS and bool(options.get("real_time", True))
    from fencepost.checkers.anomalies.transactions import consistency

    # A level uses real time if it forbids a cycle with a real-time edge, such as G-single-realtime.
    levels = [*map(consistency.canonical, options["consistency_models"])]
    return "linearizable" in levels or any(
        kind.endswith(consistency.REALTIME) for kind in consistency.forbidden(levels, options.get("anomalies", ()))
    )
