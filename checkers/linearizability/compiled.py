"""The compiled engine: the same searches in C (native/) as those of pure.py.

It is optional: without a compiler the package installs without it, and `is_available` is False.
`FENCEPOST_PURE=1` in the
environment makes `auto` leave it aside.
"""

import importlib
import os
from operator import methodcaller
from typing import Any

from fencepost.checkers.core.pace import Spend
from fencepost.checkers.linearizability.models.base import SequentialModel
from fencepost.checkers.linearizability.models.effects import EffectModel
from fencepost.checkers.linearizability.operation import Model
from fencepost.checkers.linearizability.search.interface import Progress
from fencepost.checkers.linearizability.search.portfolio import SearchablePart, SearchEngine, strategies

#: Raised with every change of what the extension takes or gives; an older build that lies about is left aside.
_INTERFACE = 9

_search: Any
try:
    _search = importlib.import_module("fencepost.checkers.linearizability._search")
except (ImportError, AttributeError):  # not built, or built from sources whose Python part was another
    _search = None
if getattr(_search, "INTERFACE", None) != _INTERFACE:
    _search = None


def is_available() -> bool:
    """Whether the extension was built."""
    return _search is not None


def is_wanted() -> bool:
    """Whether `auto` should take it."""
    return _search is not None and os.environ.get("FENCEPOST_PURE", "") in ("", "0")


def _parts(operations: Any, model: Model, per_key: bool, spend: Spend) -> list[SearchablePart]:
    kind = type(model)
    hints = "step", "readonly", "overwrites"
    is_told = all(getattr(kind, name, None) is getattr(EffectModel, name) for name in hints)
    effect = model.effect if is_told else None  # type: ignore[attr-defined]
    by_key = getattr(kind, "partition", None) is SequentialModel.partition
    init_part = getattr(model, "init_part", None) if per_key else None
    return _search.parts(operations, model, effect, init_part, per_key, by_key, spend)  # type: ignore[no-any-return]


def _probe(part: Any, work: int) -> Progress:
    return part.probe(work)  # type: ignore[no-any-return]


#: The kinds of search are numbered as in native/search.h.
ENGINE = SearchEngine(
    "compiled", _parts, _probe, 2000, strategies(*(methodcaller("search", kind) for kind in range(3))))
