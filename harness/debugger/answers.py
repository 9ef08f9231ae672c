"""What a session prints in answer to questions: why, which messages, what differs, and what if."""

import itertools
from collections.abc import Sequence
from typing import Any

from fencepost.harness.analysis.causes.trace import Message
from fencepost.harness.analysis.sentences import brief, event_sentence
from fencepost.harness.debugger.cluster_state import ClusterState
from fencepost.harness.debugger.differences import differences
from fencepost.harness.debugger.positions import Place, Places, has_words
from fencepost.harness.debugger.stored_run import StoredRun
from fencepost.harness.debugger.views import print_messages
from fencepost.harness.debugger.what_if import Outcome
from fencepost.harness.text.printer import Printer
from fencepost.histories.durations import seconds
from fencepost.histories.errors import InputError
from fencepost.histories.event import FAULT, Event

#: So many messages and differences are shown.
_MESSAGES, _DIFFERENCES = 12, 30


class Answers:
    """Answers about one run."""

    def __init__(self, run: StoredRun, page: Printer, places: Places) -> None:
        self._run = run
        self._page = page
        self._places = places
        self._describer = places.describer

    def why(self, at: Event | Message, broken: dict[str, Any] | None, most: int) -> None:
        """What led to an event or a message, the nearest cause first.

        broken: the violation that the event shows, which is told before that. most: how many causes.
        """
        if broken is not None:
            self._page.line((f"  {broken['rule']}  ", "bold red"), broken["message"], hang=4)
            self._page.line(("  in short", "bold"))
            for line in broken.get("because", ()):
                self._page.line(f"    {line}", hang=6)
            self._page.line(("  step by step, from here back", "bold"))
        causes = self._places.causes.chain(at, self._run.trace)
        first = next(causes, None)
        if first is None:
            self._page.line("  nothing led to it: faults and operations are planned from the beginning", hang=2)
            return
        causes = itertools.chain([first], causes)
        for cause in itertools.islice(causes, most):
            self._page.line(f"  {seconds(cause.time_us):>9}  {cause.words}", (cause.gap, "dim"), hang=13)
        if next(causes, None) is not None:
            self._page.line((f"  and so on; `why {3 * most}` tells more", "dim"))

    def messages(self, place: Place, words: Sequence[str]) -> None:
        """The last messages that arrived before a place, and those that are on their way."""
        on_the_way = [message for message in self._places.on_the_way(place.time_us) if self._says(message, words)]
        arrived = [message for message in self._places.arrivals[:place.arrivals] if self._says(message, words)]
        if not arrived and not on_the_way:
            raise InputError("there is no such message before here")
        print_messages(self._page, self._places, arrived[-_MESSAGES:], "arrived")
        print_messages(self._page, self._places, on_the_way[-_MESSAGES:], "on their way")

    def _says(self, message: Message, words: Sequence[str]) -> bool:
        return not words or has_words(self._places.message_words(message), words)

    def diff(self, before: ClusterState, after: ClusterState, words: Sequence[str]) -> None:
        """What is not the same at two moments, as far as it has all the words."""
        found = [one for one in differences(before, after, self._describer.names) if has_words(" ".join(one), words)]
        self._page.line((f"{seconds(before.time_us)} -> {seconds(after.time_us)}", "bold"),
                        "" if found else "  no difference")
        for whose, change in found[:_DIFFERENCES]:
            self._page.line((f"  {whose}  ", "bold"), change, hang=6)
        if len(found) > _DIFFERENCES:
            self._page.line((f"  and {len(found) - _DIFFERENCES} more; name a node or a partition, too", "dim"))

    def faults(self) -> None:
        """The faults of the run in the order of time, with their numbers in the schedule."""
        struck: dict[int, Event] = {}
        for event in self._run.events:
            if event.type == FAULT and isinstance(event.value, dict) and "fault" in event.value:
                struck.setdefault(event.value["fault"], event)
        for index in sorted(struck, key=lambda index: struck[index].index):
            told = f"{seconds(struck[index].time_us):>9}  {event_sentence(struck[index], self._describer)}"
            self._page.line(f"  {index:>3}  {told}", hang=18)
        for index, fault in enumerate(self._run.spec.faults or ()):
            if index not in struck:
                self._page.line(f"  {index:>3}  {fault['kind']} never struck")

    def outcome(self, what: str, time_us: int, outcome: Outcome) -> None:
        """How it would have gone on."""
        self._page.line((f"from {seconds(time_us)} on, {what}", "bold"))
        for label, found in (("it was", outcome.was), ("it is", outcome.now)):
            rules = dict.fromkeys(rule for rule, _, _ in found)
            self._page.line(f"  {label:<7} " + ("VALID" if not found else f"INVALID  {', '.join(rules)}"), hang=10)
        new = [one for one in outcome.now if one[0] not in {rule for rule, _, _ in outcome.was}]
        if new:
            self._page.line(f"  new     {new[0][0]} at {seconds(new[0][1])}: {new[0][2]}", hang=10)
        if outcome.first == (None, None):
            self._page.line("  nothing else differs")
            return
        self._page.line("  the first difference")
        for label, told in zip(("was", "is"), self._told(*outcome.first), strict=True):
            self._page.line(f"    {label:<5} {told}", hang=10)

    def _told(self, was: Event | None, now: Event | None) -> tuple[str, str]:
        """Two events that are not the same; where their sentences are, what differs behind them."""
        told = ["the run had ended" if one is None else
                f"{seconds(one.time_us):>9}  {event_sentence(one, self._describer)}" for one in (was, now)]
        if was is not None and now is not None and told[0] == told[1]:
            facts = [{**(one.value if isinstance(one.value, dict) else {}), **(one.epochs or {})} for one in (was, now)]
            names = dict.fromkeys([*facts[0], *facts[1]])
            differ = [name for name in names if facts[0].get(name) != facts[1].get(name)]
            told = [f"{sentence}; " + ", ".join(f"{name.replace('_', ' ')} {brief(fact.get(name))}" for name in differ)
                    for sentence, fact in zip(told, facts, strict=True)]
        return told[0], told[1]
