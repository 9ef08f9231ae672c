"""What a rule demands, from the docstring of the checker that reported it.

Several checkers can have a rule of one name: LogMatching of the metadata quorum is not LogMatching of a partition.
"""

import re
import sys
from collections.abc import Iterator
from functools import cache

import fencepost.checkers.suite.registry  # noqa: F401  # defines every checker
from fencepost.checkers.core.findings import BaseChecker

#: In a migration, the names of the checkers of ZooKeeper's side end with this.
_ZOOKEEPER_SIDE = "-in-zookeeper"
_HEALED = "After the faults have ended, "
#: By rule, or by "checker rule": where the docstring has no sentence that can be understood out of its context.
_OWN_WORDS = {
    "StrongIsr": "Below the high watermark of the current leader, its log and the log of every member of the "
                 "controller's committed ISR are equal.",
    "HighWatermarkNeedsMinIsr": "The high watermark does not advance while the ISR has fewer than min.insync.replicas "
                                "members (KAFKA-15583).",
    "ShutdownAwaitsOneChange": "A controlled shutdown waits only for the metadata change that moved the broker's "
                               "leaderships, not for later ones (KAFKA-14292).",
    "RollBackEventuallyCompletes": f"{_HEALED}a rollback to ZooKeeper that the operator has begun completes.",
    "EventuallyWriteAcked": f"{_HEALED}each partition acknowledges a write with acks=all.",
    "EventuallyReadable": f"{_HEALED}each partition can be read.",
    "EventuallyConsumed": f"{_HEALED}consumers receive records of every partition that was written.",
    "GroupEventuallyJoined": f"{_HEALED}each group can be joined.",
    "CommitEventuallyAccepted": f"{_HEALED}each group can commit offsets.",
    "CommitEventuallyReadable": f"{_HEALED}each group can fetch its committed offsets.",
    "EventuallyAdministered": f"{_HEALED}administrative requests succeed.",
    "liveness ControllerAvailability": f"{_HEALED}exactly one controller is active, in the latest epoch.",
    "configured-acks NoAckedRecordLost": "A record that was acknowledged with the configured acks is not lost.",
    "duplicate": "A record that a producer sent once is in the log at most once.",
    "int-poll-skip": "One poll leaves out no record between those that it returns.",
    "int-nonmonotonic-poll": "One poll returns the records of a partition in the order of their offsets.",
}
#: By checker: the condition that its docstring states once for all its rules.
_CONDITIONS = {
    "liveness": _HEALED, "recovery-during-faults": "Within a time limit, among the nodes that no fault affects, "}


def rule_words(rule: str, checker: str | None = None, mode: str | None = None) -> str | None:
    """One sentence that states a rule; None if there is none, or if it is not clear which of several is meant.

    checker: the name of the checker that reported it. mode: of the run.
    """
    name = (checker or "").removesuffix(_ZOOKEEPER_SIDE)
    own = _OWN_WORDS.get(f"{name} {rule}") or _OWN_WORDS.get(rule)
    if own is not None:
        return own
    on_zookeeper = mode == "zk" or name != (checker or "")
    named = sorted((kind for kind in _subclasses(BaseChecker) if kind.name == name),
                   key=lambda kind: ("zookeeper" in kind.__module__) != on_zookeeper)
    for part in (part for kind in named for part in kind.__mro__):
        if sentence := _sentence(rule, part.__module__):
            return _CONDITIONS[name] + sentence if name in _CONDITIONS else _capitalised(sentence)
    found = {sentence for kind in _subclasses(BaseChecker) if (sentence := _sentence(rule, kind.__module__))}
    return _capitalised(found.pop()) if len(found) == 1 else None


@cache
def _sentence(rule: str, module: str) -> str | None:
    """The sentence after "*Rule.*" or "*Rule*:" in a module's docstring, or after "Rule:" at its beginning."""
    name, text = re.escape(rule), sys.modules[module].__doc__ or ""
    found = re.search(
        rf"(?:\*{name}(?:\.\*|\*:|\b[^*.]*\.\*)|\A{name}\b[^:.]*:)\s+(.+?)(?:\.(?:\s|\Z)|:\n\n)", text, re.DOTALL)
    return None if found is None else " ".join(found[1].split()) + "."


def _capitalised(sentence: str) -> str:
    return sentence[0].upper() + sentence[1:]


def _subclasses(kind: type[BaseChecker]) -> Iterator[type[BaseChecker]]:
    for subclass in kind.__subclasses__():
        if subclass.__module__.startswith("fencepost.checkers."):
            yield subclass
            yield from _subclasses(subclass)
