"""The base class of the checkers that compare a coordinator with the requests that it got and its responses.

A subclass lists in `needs` the kinds of event that it reads. The header's `observations` are those that the run
records.
"""

from fencepost.checkers.core.rule import Rule
from fencepost.checkers.kafka.checker import BaseChecker
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import Event
from fencepost.histories.header import Header
from fencepost.histories.text.durations import seconds


class ExchangeChecker(BaseChecker):
    """Runs only if the history has the requests. `state.exchanges` matches them with responses and decisions."""

    @classmethod
    def is_wanted(cls, header: Header) -> bool:
        return cls.needs.issubset(header.observations or ())

    def report_coordinator(self, rule: Rule, did: str, event: ev.KeyedObservation, *others: Event) -> None:
        """Report what a group's coordinator did in `event`.

        did: the predicate of the sentence.
        """
        message = f"At {seconds(event.time_us)} coordinator {event.node} of group {event.key} {did}"
        self.report(rule, message, event, [other.index for other in others])
