"""Generates `isolation-levels.md` from the hierarchy of levels, and from what the checks can decide."""

from docs.generate.markdown import module_texts, names_in_code, page, table
from fencepost.checkers.anomalies.transactions.completeness import not_looked_for
from fencepost.checkers.anomalies.transactions.consistency import ALIASES, SINGLE_OBJECT, models
from fencepost.checkers.anomalies.transactions.definitions import LEVELS
from fencepost.checkers.anomalies.transactions.exact.levels import EXACT_LEVELS

_PACKAGE = "fencepost.checkers.anomalies.transactions"
_EXACT = {*EXACT_LEVELS, "repeatable-read", "view-serializable"}


def render() -> str:
    weak = [one for one in models() if not any(not_looked_for([one], lists=lists) for lists in (True, False))]
    return page(
        "Isolation levels",
        "`list-append` and `rw-register` check [the levels that you name](../histories/check.md#transactions). "
        "INVALID means that the level forbids the history, and VALID that it permits it. "
        "A check that cannot decide gives UNKNOWN, "
        "and names the level in `incomplete` of `--json`. [Anomalies](anomalies.md) defines the cycles.",
        module_texts(_PACKAGE, "definitions"),
        "## Weak levels",
        "These are always decided, usually in about linear time.",
        _table(weak),
        module_texts(_PACKAGE, "columns"),
        "## Exact",
        _table([one for one in models() if one in _EXACT]),
        module_texts(_PACKAGE, "exact"),
        "## Other levels",
        "Their anomalies are found only where the history shows them. Without one, the verdict is VALID if the history "
        "also satisfies the weakest exact level that implies the level, and otherwise UNKNOWN.",
        _table([one for one in models() if one not in _EXACT and one not in weak]),
        "## When the verdict is UNKNOWN",
        module_texts(_PACKAGE, "evidence"),
        f"The levels of single objects give UNKNOWN too: {names_in_code(SINGLE_OBJECT)}.",
    )


def _table(levels: list[str]) -> str:
    rows = [
        (f"`{level}`", _meaning(level), names_in_code(alias for alias in ALIASES if ALIASES[alias] == level))
        for level in reversed(levels)
    ]
    return table(("Level", "Meaning", "Other names"), rows)


def _meaning(level: str) -> str:
    if level in LEVELS:
        return LEVELS[level]
    order = "session" if level.startswith("strong-session-") else "real-time"
    return f"`{level.removeprefix('strong-').removeprefix('session-')}` in {order} order."
