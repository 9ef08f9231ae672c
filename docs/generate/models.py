"""Generates `models.md`."""

from docs.generate.markdown import page
from fencepost.checkers.anomalies.model_aliases import MODEL_ALIASES, ModelAlias
from fencepost.checkers.linearizability.models import MODELS, ModelKind

#: What a user must know about a model, in addition to its summary.
_DETAILS = {
    "etcd": "A failure with another error, such as a timeout, proves nothing.",
    "versioned-register": (
        "Functions: read, sync-read, write, cas. Each change adds one to the version. `version` and `expected_version` "
        "are fields; -1 matches any version. A read without a version and a value found nothing. By default the "
        "first read defines the value of version 0."
    ),
    "kv": "An absent key reads as nil or the empty string, unless a field such as `Found` tells them apart.",
    "versioned-kv": (
        "`version` is a field of a put's invocation and a get's completion. An absent key has version 0; each put adds "
        "one. `ErrVersion` proves another version, and `ErrNoKey` version 0; `ErrMaybe` is indeterminate."
    ),
    "etcd-requests": (
        "All keys form one object, which starts at revision 1. A failed request may have taken effect. Watch events "
        "and ranges at old revisions must fit [the requests](formats.md#reports-of-etcd). The rules are those of "
        "etcd's `tests/robustness/model/deterministic.go`."
    ),
    "multi-register": "A `txn` is a list of `[read|write, register, value]` steps, applied in order.",
    "reentrant-lock": (
        "The owner is the field `owner`, or else the value, or else the process. Other values make the verdict "
        "UNKNOWN if they would break the lock as its owners. If processes share a lock only "
        "because they give the same value, the verdict is UNKNOWN: add `--field value=key` if the value names the "
        "lock, or `--field value=owner`."
    ),
    "semaphore": "Any client may release, but never more permits than are held.",
    "counter": "add-and-get returns the value after; get-and-add the value before.",
    "set": "An add or remove may return whether it changed the set.",
    "priority-queue": "Strings sort after numbers.",
    "log": (
        "An append's offset may be missing. An empty read is evidence here. For Kafka, leave empty reads out: a new "
        "leader's high watermark may lag, and a deposed leader may still answer."
    ),
    "znode": (
        "The fields are `version`, `expected_version` (-1 matches any), `ephemeral` and `session`. A new znode has "
        "version 0. Only the errors NodeExists, NoNode and BadVersion are evidence."
    ),
    "consumer-offset": (
        "A join returns the current or a later generation. A commit has `[generation, offset]`; generation nil or -1 "
        "is not fenced. Only ILLEGAL_GENERATION, STALE_MEMBER_EPOCH and FENCED_MEMBER_EPOCH are evidence. Kafka may "
        "restart generations after a coordinator failover; this model does not allow that."
    ),
    "leader-lock": (
        "Each acquire returns a greater token, even if the lock is held, because leases expire. Only the newest token "
        "is accepted, until it is released."
    ),
}
#: The meanings of `--initial` that the introduction gives.
_USUAL_INITIAL = ("its value", "a list of its elements", "a list of its values")


def render() -> str:
    equal = [alias for alias in MODEL_ALIASES if alias.remark == "the same" and alias.name == alias.ours]
    return page(
        "Models",
        "`fencepost check FILE --model NAME` checks that a history is linearizable with respect to one of these "
        "objects. Each key is checked separately. [Anomalies](anomalies.md) lists the other models, and you can "
        "[write your own](../histories/own-system.md#write-your-own-model).",
        'A failed operation is dropped, unless the model uses it as evidence. Nil and "not found" are '
        "[answers](formats.md#negative-answers). Objects start empty (nil, 0, or one "
        "permit), unless `--initial` gives other content as JSON: by default their value, or a list of their elements.",
        "\n".join(map(_model_item, MODELS.values())),
        "## Names of other tools",
        "These are the models of Knossos, elle-cli, Maelstrom, and Jepsen's `jepsen.tests` and `jepsen.checker`. "
        "`--model` accepts their names unless a name means something else here.",
        "The same in name and meaning: " + ", ".join(f"`{alias.name}` ({alias.tool})" for alias in equal) + ".",
        "\n".join(_alias_item(alias) for alias in MODEL_ALIASES if alias not in equal),
    )


def _model_item(kind: ModelKind) -> str:
    initial = (
        "No `--initial`."
        if not kind.initial
        else ""
        if kind.initial in _USUAL_INITIAL
        else (f"`--initial`: {kind.initial}.")
    )
    return " ".join(filter(None, (f"- **`{kind.name}`**: {kind.summary}.", _DETAILS.get(kind.name), initial)))


def _alias_item(alias: ModelAlias) -> str:
    ours = "" if alias.ours == alias.name else f" is `{alias.ours}`" if alias.ours else " has no equivalent"
    return f"- `{alias.name}` ({alias.tool}){ours}: {alias.remark}."
