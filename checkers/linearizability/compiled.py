"""Loads the C extension (`native/`) that searches for linearizations, a faster version of the searches in `pure/`.

It is optional. Without a C compiler the package installs without it, and `is_available` returns False. With
`FENCEPOST_PURE=1` in the environment, the engine `auto` does not use it.
"""

import importlib
import os
from operator import methodcaller
from typing import Any

from fencepost.checkers.core.budget import Spend
from fencepost.checkers.linearizability.contract import Contract
from fencepost.checkers.linearizability.models.base import splits_by_key
from fencepost.checkers.linearizability.models.effects import EffectModel
from fencepost.checkers.linearizability.operation import Model
from fencepost.checkers.linearizability.search.interface import SearchStatus
from fencepost.checkers.linearizability.search.portfolio import SearchablePart, SearchEngine, strategies

#: Increase this whenever the extension's interface changes. A stale build with another number is ignored.
_INTERFACE = 10

_search: Any
try:
    _search = importlib.import_module("fencepost.checkers.linearizability._search")
except ImportError, AttributeError:  # not built, or built for another version of the Python code
    _search = None
if getattr(_search, "INTERFACE", None) != _INTERFACE:
    _search = None


def is_available() -> bool:
    """Return whether the extension was built."""
    return _search is not None


def is_wanted() -> bool:
    """Return whether the engine `auto` should use the extension."""
    return _search is not None and os.environ.get("FENCEPOST_PURE", "") in ("", "0")


def _parts(
    operations: Any, model: Model, per_key: bool, spend: Spend, contract: Contract | None = None
) -> list[SearchablePart]:
    """Split a history into parts that are checked separately, usually one for each key.

    Calls from C into the Python model are slow, so two are avoided unless the model overrides the inherited methods.
    `effect` describes an operation for all states at once, in place of a call of `step` for each state. With
    `by_key`, C reads an operation's key in place of calling `partition`.
    """
    kind = type(model)
    hints = "step", "readonly", "overwrites"
    has_plain_effects = all(getattr(kind, name, None) is getattr(EffectModel, name) for name in hints)
    effect = model.effect if has_plain_effects else None  # type: ignore[attr-defined]
    by_key = splits_by_key(model)
    init_part = getattr(model, "init_part", None) if per_key else None
    splitting = init_part, per_key, by_key
    return _search.parts(operations, model, effect, *splitting, spend, contract)  # type: ignore[no-any-return]


def _probe(part: Any, work: int) -> SearchStatus:
    """Try to decide a part with a short depth-first search of about `work` configurations."""
    return part.probe(work)  # type: ignore[no-any-return]


#: The kinds of search are numbered as in native/search.h. The time limit is checked after each `slice_work`.
ENGINE = SearchEngine(
    name="compiled",
    parts=_parts,
    probe=_probe,
    slice_work=2000,
    strategies=strategies(
        depth_first=methodcaller("search", 0),
        possible_states=methodcaller("search", 1),
        lookahead_search=methodcaller("search", 2),
        timely_search=methodcaller("search", 3),
    ),
)
