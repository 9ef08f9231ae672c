"""Generates `anomalies.md`."""

from docs.generate.markdown import page
from fencepost.checkers.anomalies.function_names import HARMLESS, READS, TRANSACTIONS, quoted
from fencepost.checkers.anomalies.report import AnomalyModel
from fencepost.checkers.anomaly_models import ANOMALY_MODELS

VARIANTS = ("-process", "-realtime")
_EXAMPLES = "../../tests/checkers/anomalies/examples"

_INTRODUCTION = f"""\
`fencepost check FILE --model NAME` [looks for these anomalies](../histories/check.md#transactions). Set options with
`--option NAME=VALUE`; a name alone means `yes`. An anomaly that the checked guarantee permits is reported as *allowed*
and does not affect the verdict. The tests have an example history of each anomaly of
[logs]({_EXAMPLES}/kafka.txt), [lists]({_EXAMPLES}/list-append.txt) and [registers]({_EXAMPLES}/rw-register.txt).

**Indeterminate operations** (`info`) may take effect at any later time, or never. Such a write counts once a read shows
it, and nothing has to see it before that. Such a read proves nothing. Polls are the exception: a polled record was in
the log, even if the operation then failed.

**Cycles** consist of these edges from one transaction to another:

- *ww*: the second overwrote a write of the first.
- *wr*: the second read a write of the first.
- *rw*: the second overwrote a version that the first read.
- *process*: one process ran the first before the second.
- *realtime*: the first completed before the second was invoked.

A `-process` variant needs process edges; the `strong-session` [isolation levels](isolation-levels.md) forbid such
variants. A `-realtime` variant needs realtime edges; the `strong` levels and `strict-serializable` forbid those.
Neither kind of edge starts at an indeterminate operation.

**Function names** are case-insensitive, and `_` equals `-`. Aliases are in parentheses below. `read` is also
{quoted(READS)}; `txn` is also {quoted(TRANSACTIONS)}. {quoted(HARMLESS)} are counted and skipped.
Other names are rejected. A read of nil is an empty collection, or 0 for a counter. For registers, sets, counters and
the bank, "not found" is [an answer](formats.md#negative-answers) too."""

#: Text that follows a model's description.
_NOTES = {
    "kafka": """\
A value is a list of micro-operations: `["send", key, value]` completes as `["send", key, [offset, value]]`, and
`["poll"]` as `["poll", {key: [[offset, value], ...]}]`. `assign` and `subscribe` hold a list of keys.

Only `ok` polls advance a consumer's position. An assignment resets the positions of the logs that it drops; a seek to
the beginning resets all poll positions. A subscribed process is allowed to skip and repeat records between operations.
Within an operation, polls of logs in its `rebalance-log` may do so too.""",
    "list-append": """\
A value is a list of `["append", key, element]` and `["r", key, list]` (aliases: `a`, `read`, `get`).
nonmonotonic-read, fractured-read and causality-violation are looked for only if no other anomaly counts, and at most
ten cases are reported. incompatible-order, garbage-read and misordered-appends are reported once per key.
The `no-...-order` anomalies come from the [exact search](isolation-levels.md#exact), which also runs only if no other
anomaly counts, and reports one case.""",
    "rw-register": """\
A value is a list of `["w", key, value]` (aliases: `write`, `put`, `set`) and `["r", key, value]`. Null is the initial
state, unless another initial value is given.""",
    "sequential": """\
This model and the four session guarantees below check each key on its own. Operations need a `version` field, or each
value must be written only once; otherwise the key is undecided.""",
}


def render() -> str:
    """Return the page. What several models share is described under the first of them."""
    sections = []
    first_model: dict[tuple[str, str], str] = {}
    for name, model in ANOMALY_MODELS.items():
        sections += [f"## {name}", *_section(name, model, first_model)]
    return page("Anomalies", _INTRODUCTION, *sections)


def _section(name: str, model: AnomalyModel, first_model: dict[tuple[str, str], str]) -> list[str]:
    """Return the paragraphs of one model. `first_model` records under which model each entry was first shown."""
    entries = [
        ("`--initial`" if option == "initial" else f"`--option {option}`", f"{text}.")
        for option, text in model.options.items()
    ]
    entries += [(f"**{kind}**", text) for kind, text in model.kinds.items() if not kind.endswith(VARIANTS)]
    if model.functions:
        entries.insert(0, ("functions", model.functions.markdown()))
    functions, items = "", []
    shared: dict[str, list[str]] = {}
    for label, text in entries:
        first = first_model.setdefault((label, text), name)
        if first != name:
            shared.setdefault(first, []).append(label)
        elif label == "functions":
            functions = f" {text}"
        else:
            items.append(f"- {label}: {text}")
    items += [f"- As in [{first}](#{first}): {', '.join(labels)}." for first, labels in shared.items()]
    for variant in VARIANTS:
        if bases := [kind.removesuffix(variant) for kind in model.kinds if kind.endswith(variant)]:
            items.append(f"- `{variant}` variants: {', '.join(bases)}.")
    description = f"{model.description[0].upper()}{model.description[1:]}.{functions}"
    return [description, *([_NOTES[name]] if name in _NOTES else []), "\n".join(items)]
