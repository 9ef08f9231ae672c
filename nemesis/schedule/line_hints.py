"""Guesses what a wrong line was to mean. The guesses are only shown, and never run."""

import re
from collections.abc import Iterator
from contextlib import suppress

from fencepost.histories.errors import InputError
from fencepost.histories.text.durations import read_duration
from fencepost.histories.text.suggestions import nearest
from fencepost.nemesis.core.aliases import KIND_ALIASES, KIND_SYNONYMS, ROLE_ALIASES, VERBS
from fencepost.nemesis.core.fields import OTHERS
from fencepost.nemesis.core.spellings import short_time
from fencepost.nemesis.core.targets import ROLES, SHARES
from fencepost.nemesis.kinds import KINDS
from fencepost.nemesis.schedule.line_clauses import split_kind

_TIME = r"[0-9]{1,9}(?:\.[0-9]{1,6})?(?:us|ms|s|m|h)\b"
_WORDS = (*ROLES, *OTHERS, *SHARES, "from", "every", "between", "for")
#: Frequent mistakes, each with its correction.
_REWRITES = {
    r"\b(at|for|every|by) ([0-9.]+)(?= |$)": r"\1 \2s",
    rf"({_TIME})(?:-| to )({_TIME})": r"\1..\2",
    rf"(?<! at)(?<! for)(?<! every)(?<! by) ({_TIME})": r" for \1",
    r"\b(leader|followers?|replicas?)(?: of)? (orders|payments)(?= |$)": r"\1 \2-0",
    r"\b(\S+-[0-9]+)(?:'s)? (leader|followers?)\b": r"\2 \1",
    r"\b(leader|followers?|replicas?)\b": r"\1 orders-0",
    r"\b(?:group.)?coordinator\b": "coordinator __consumer_offsets-0",
    r"\b(transaction.coordinator)\b": r"\1 txn-0",
    r"\b(majority|minority)\b": r"\1 of controllers",
    r"\b([0-9]+) of (?:the )?[0-9]+ ": r"\1 ",
    r"(?:all )?controllers (?:except|but) (?:the )?active(?:.controller)?": "standby-controllers",
    r"\ball (broker|controller)s except (?:\w+ )?\w+": r"2 \1s",
    r"(?<=[0-9]) (?=(broker|controller) [0-9])": " and ",
    r"\bby 0\.([0-9])(?= |$)": r"by \g<1>0%",
    r"^fail ": "kill ",
    r"^\S+ (.* remains=true)": r"kill \1",
    r",? (?:and )?then .*": "",
    r"\bhalf\b": "a minority",
    r"'s \w+": "",
    r"^one-way (?:partition )?(.*) from ": r"drop from \1 to ",
    r" ?-> ?": " to ",
    r"^\S+ (?:the )?(?:cluster |network )?in(?:to)? (?:two )?(?:half|halves|two)": "halves",
    r"^add (\S+) (?:of )?(?:latency|delay)(?: to| on)?(.*)": r"delay\2 by \1",
    r" [0-9]+ times": r" every 5s\g<0>",
}


def corrections(line: str) -> Iterator[str]:
    """Yield lines that are near a normalized one, the likeliest first. Many of them are wrong too."""
    meant = _with_known_kind(line)
    kind = KINDS[split_kind(meant)[0].kind]
    yield from _with_other_times(meant)
    yield from (meant, meant.lower())
    for text in (meant, line):
        yield from (re.sub(wrong, right, text) for wrong, right in _REWRITES.items())
        yield from (re.sub(wrong, right, text, count=1) for wrong, right in _REWRITES.items())
    lacking = [found[0] for found in re.finditer(r" (by|every) \S+", kind.example) if found[1] not in meant.split()]
    yield from (meant + clause for clause in (*lacking, "".join(lacking)))
    words = meant.split()
    unknown = [place for place, word in enumerate(words) if place and word not in _WORDS and word[-1].isalpha()]
    for place in unknown:
        word = words[place]
        plurals = [f"{role}s" for role in ROLE_ALIASES.get(word.removesuffix("s"), ())]
        for other in ROLE_ALIASES.get(word) or plurals or nearest(word, _WORDS):
            yield " ".join([*words[:place], other, *words[place + 1 :]])
    yield from (" ".join(words[:place] + words[place + 1 :]) for place in unknown if len(words[place]) > 2)
    yield kind.example


def _with_known_kind(line: str) -> str:
    """Return the line with a kind at its start: its own, one that stands later in it, or a similar one."""
    first, *rest = words = line.split()
    similar = KIND_ALIASES.get(first) or nearest(first, [*KINDS, *VERBS, *KIND_SYNONYMS])
    moved = [[word, *words[:place], *words[place + 1 :]] for place, word in enumerate(words)]
    for candidate in map(" ".join, (*moved, *([kind, *rest] for kind in similar))):
        with suppress(InputError):
            split_kind(candidate)
            return candidate
    return KINDS["pause"].example


def _with_other_times(line: str) -> Iterator[str]:
    """Correct an end in place of a duration, and a `for` that covers all repetitions."""
    if span := re.search(rf"(?:from|at|between) ({_TIME}) (?:to|until|and) ({_TIME})", line):
        yield line.replace(span[0], f"at {span[1]} for {short_time(read_duration(span[2]) - read_duration(span[1]))}")
    every, total = re.search(rf"every ({_TIME})", line), re.search(rf" for ({_TIME})(?!.* for )", line)
    if every and total and 0 < (every_us := read_duration(every[1])) <= read_duration(total[1]):
        rest = line[: total.start()] + line[total.end() :]
        each = "" if " for " in rest else f" for {short_time(every_us // 2)}"
        yield f"{rest}{each} {max(2, read_duration(total[1]) // every_us)} times"
