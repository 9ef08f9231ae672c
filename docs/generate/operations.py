"""Generates `operations.md`."""

from collections.abc import Iterable

from docs.generate.markdown import names_in_code, page, table
from fencepost.harness.spec.operations.kinds import (
    ASKED,
    COMMON,
    GENERATED,
    KINDS,
    REPETITION,
    OperationField,
    OperationKind,
)
from fencepost.harness.spec.operations.values import STEP_FORMS, step_words

_INTRODUCTION = """\
A workload is a list of operations, in a [schedule file](schedules.md), in `cluster.run` or in a `RunSpec`. `f` names
the operation:

```json
{"at": "1.5s", "times": 10, "every": "100ms", "client": 0, "f": "produce",
 "topic": "orders", "partition": 0, "count": 1, "acks": "all", "idempotent": true}
```

A field whose name ends in `_us` takes whole microseconds. Without `_us` it takes a time with a unit. Names such as
`read_committed` may have any letter case. Any other value or field is refused with its name. A request that only the
cluster can refuse, such as a topic with more replicas than brokers, is sent and fails.

`cluster.run` creates the topics. A file's workload is run as it is written, so begin it with a
[`create-topic`](#create-topic)."""

_UNTESTED = """\
Hand-written operations are `asked`, except for an administrator's reads. The verdict is UNKNOWN if

- none of the produces succeeded, or none of the polls,
- none of the transactions that send wrote a record,
- a share group received no record,
- no worker of a pipeline committed an output, or
- another operation, or a poll's `seek`, `wakeup` or `current_lag`, took effect in none of its `times`. A request
  that is fenced, or fails during a fault, is no such case. The stored field `entry` numbers these operations.

The writes that `cluster.run` adds after the heal do not count. If such a failure is the point of your test, set
`"asked": false`. A valid run has a note if no transaction committed, no poll returned a record, or every produce to
some partition failed, and if only writes after the heal succeeded.
A lost record of an `asked` produce with `acks` 0 or 1 is a
[loss by design](rules.md#losses-by-design), and a violation with `--strict`."""

_STEPS = """\
A `send` does not wait, and `flush` waits for all sends. `offsets` sends the polled positions, or the given one.
`lose-group` makes the consumer drop out of its group."""


def render() -> str:
    return page(
        "Operations",
        _INTRODUCTION,
        "## Fields of every operation",
        _table(COMMON, [ASKED]),
        "In a schedule file `at` is 0 by default. Schedule files and `cluster.run` can repeat an operation:",
        _table(REPETITION),
        "Generated workloads also have these:",
        _table(GENERATED),
        "## Operations that test nothing",
        _UNTESTED,
        "## Kinds",
        "Optional fields are in brackets.",
        *(_section(f, kind) for f, kind in KINDS.items()),
        "## Steps of a transaction",
        "\n".join(f"- `{step_words(*form)}`" for form in STEP_FORMS),
        _STEPS,
    )


def _table(needs: Iterable[OperationField], may: Iterable[OperationField] = ()) -> str:
    return table(
        ("Field", "Values", "Meaning"),
        [
            (form.format(field.name), field.type.allowed, field.meaning)
            for form, fields in (("`{}`", needs), ("[`{}`]", may))
            for field in fields
        ],
    )


def _section(f: str, kind: OperationKind) -> str:
    ignored = f" It accepts and ignores {names_in_code(field.name for field in kind.ignores)}." if kind.ignores else ""
    return "\n\n".join([f"### {f}", kind.meaning + ignored, *([_table(kind.needs, kind.may)] if kind.needs else [])])
