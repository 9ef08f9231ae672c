"""What a rule demands, in the words of the module that checks it."""

import re
import sys
from functools import cache
from typing import Any

from fencepost.checkers.registry import ENSEMBLE, build_checkers


def rule_words(rule: str) -> str | None:
    """The first sentence that a checker's module says of a rule; None where it says none."""
    name = re.escape(rule)
    for text in _module_texts():
        # "*Rule.* A sentence.", "*Rule*: a sentence." or, first of all, "Rule: a sentence."
        found = re.search(rf"(?:\*{name}(?:\.\*|\*:|[^*.]*\.\*)|\A{name}[^:.]*:)\s+(.+?[.:])(?:\s|\Z)", text, re.DOTALL)
        if found is not None:
            words = " ".join(found[1].split())
            return words[0].upper() + words[1:].removesuffix(":").removesuffix(".") + "."
    return None


@cache
def _module_texts() -> tuple[str, ...]:
    headers: list[dict[str, Any]] = [
        {"mode": mode, "controllers": [], "zookeepers": []} for mode in ("kraft", "zk", "migration", ENSEMBLE)]
    modules = {
        part.__module__: None
        for header in headers for checker in build_checkers(header) for part in type(checker).__mro__}
    return tuple(sys.modules[name].__doc__ or "" for name in modules)
