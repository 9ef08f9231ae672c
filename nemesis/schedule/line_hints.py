"""Corrects the spelling of a wrong line, or adds what it lacks. No correction takes away or changes what it says.

The corrections are only shown, and never run.
"""

import re
from collections.abc import Iterable, Iterator
from contextlib import suppress
from difflib import get_close_matches

from fencepost.histories.errors import InputError
from fencepost.histories.text.durations import read_duration
from fencepost.nemesis.core.aliases import KIND_ALIASES, KIND_SYNONYMS, VERBS
from fencepost.nemesis.core.fields import OTHERS
from fencepost.nemesis.core.spellings import short_time
from fencepost.nemesis.core.targets import ROLES, SHARES
from fencepost.nemesis.kinds import KINDS
from fencepost.nemesis.schedule.line_clauses import split_kind

_TIME = r"[0-9]{1,9}(?:\.[0-9]{1,6})?(?:us|ms|s|m|h)\b"
_WORDS = (*ROLES, *OTHERS, *SHARES, "from", "every", "between", "for")
#: Two swapped letters leave a word of four so much like itself.
_MIN_LIKENESS = 0.75
#: Nothing follows that could be a name.
_LAST = r"(?= (?:at|for|every|by|from|to|and) |$)"
#: Other ways to say something, each with the grammar's.
_SPELLINGS = {
    rf"\bfor ({_TIME})(?:-| to )({_TIME})": r"for \1..\2",
    r"\b(\S+-[0-9]+)(?:'s)? (leader|followers?)\b": r"\2 \1",
    r"(?:all )?controllers (?:except|but) (?:the )?active(?:.controller)?": "standby-controllers",
    r"^((?:kill|pause|shutdown|restart) .*?[0-9]) (?=(?:broker|controller) [0-9])": r"\1 and ",
    r"\bby 0\.([0-9])(?= |$)": r"by \g<1>0%",
    r" ?-> ?": " to ",
    r"\b0?0:0?([0-9]{1,2})\b(?!:)": r"\1s",
    r"^(?:split|partition) (?:the )?(?:cluster |network )?in(?:to)? (?:two )?(?:half|halves|two)": "halves",
    r"^add (\S+) (?:of )?(?:latency|delay)(?: to| on)?(.*)": r"delay\2 by \1",
    r"^expire (?:the )?(?:zookeeper|zk) session": "expire-session",
}
#: Where something is missing, and the line with a value for it.
_COMPLETIONS = {
    r"\b(at|for|every|by) ([0-9.]+)(?= |$)": r"\1 \2s",
    rf"(?<! at)(?<! for)(?<! every)(?<! by)(?<! after) ({_TIME})": r" for \1",
    r"\b(leader|followers?|replicas?)(?: of)? (orders|payments)(?= |$)": r"\1 \2-0",
    rf"\b(leader|followers?|replicas?){_LAST}": r"\1 orders-0",
    rf"\b(transaction.coordinator){_LAST}": r"\1 txn-0",
    rf"\b(coordinator){_LAST}": r"\1 billing",
    rf"\b(majority|minority){_LAST}": r"\1 of controllers",
    r" [0-9]+ times": r" every 5s\g<0>",
}


def corrections(line: str) -> Iterator[str]:
    """Yield lines that say what this one does, the likeliest first. Many of them are wrong too."""
    line = " ".join(line.split())
    yield from (re.sub(other, own, line) for other, own in _SPELLINGS.items())
    if (meant := _with_known_kind(line)) is None:
        return
    yield meant
    yield from _with_other_times(meant)
    yield from (re.sub(wrong, right, meant) for wrong, right in (_SPELLINGS | _COMPLETIONS).items())
    example = KINDS[split_kind(meant)[0].kind].example
    lacking = [found[0] for found in re.finditer(r" (by|every) \S+", example) if found[1] not in meant.split()]
    yield from (meant + clause for clause in (*lacking, "".join(lacking)))
    words = meant.split()
    for place, word in enumerate(words):
        if place and word not in _WORDS and word[-1].isalpha():
            yield from (" ".join([*words[:place], other, *words[place + 1 :]]) for other in _respelt(word, _WORDS))


def likeliest_kind(line: str) -> str:
    """Return the kind of fault whose example suits a wrong line."""
    if meant := _with_known_kind(line):
        clauses = split_kind(meant)[0]
        return "loss" if clauses.verb == "drop" and "%" in line else clauses.kind
    return next(iter(KIND_ALIASES.get(line.split()[0].lower(), ())), "pause")


def _with_known_kind(line: str) -> str | None:
    """Return the line with a kind at its start: its own, one that stands later in it, or one that is misspelt."""
    first, *rest = words = line.split()
    similar = [] if first in KIND_ALIASES else _respelt(first, [*KINDS, *VERBS, *KIND_SYNONYMS])
    moved = [[word, *words[:place], *words[place + 1 :]] for place, word in enumerate(words)]
    for candidate in map(" ".join, (*moved, *([kind, *rest] for kind in similar))):
        with suppress(InputError):
            split_kind(candidate)
            return candidate
    return None


def _respelt(word: str, known: Iterable[str]) -> list[str]:
    """Return the known word that this is a slip of the keyboard for, if any. "unpause" is none for "pause"."""
    typed = word.lower().replace("_", "-")
    alike = [known_word for known_word in known if known_word[0] == typed[0] and abs(len(known_word) - len(typed)) <= 1]
    return get_close_matches(typed, alike, n=1, cutoff=_MIN_LIKENESS) if typed.replace("-", "").isalpha() else []


def _with_other_times(line: str) -> Iterator[str]:
    """Correct an end in place of a duration, and a `for` that covers all repetitions."""
    if span := re.search(rf"(?:from|at|between) ({_TIME}) (?:to|until|and) ({_TIME})", line):
        yield line.replace(span[0], f"at {span[1]} for {short_time(read_duration(span[2]) - read_duration(span[1]))}")
    every, total = re.search(rf"every ({_TIME})", line), re.search(rf" for ({_TIME})(?!.* for )", line)
    if every and total and 0 < (every_us := read_duration(every[1])) <= read_duration(total[1]) // 2:
        rest = line[: total.start()] + line[total.end() :]
        each = "" if " for " in rest else f" for {short_time(every_us // 2)}"
        yield f"{rest}{each} {read_duration(total[1]) // every_us} times"
