"""All that one run has shown of its input, and what the checker gets of that."""

from collections.abc import Mapping, Sequence, Set
from dataclasses import dataclass

from fencepost.checkers.kafka.application.effects import Difference, FoundEffects, Severity
from fencepost.harness.tools.applications.effects.comparing import EffectComparison
from fencepost.harness.tools.applications.effects.expected import ExpectedEffects
from fencepost.harness.tools.applications.effects.items import Item, has_garbage
from fencepost.harness.tools.applications.effects.learning import Control
from fencepost.harness.tools.applications.effects.places import Demand, Demands, Kind, is_for_unfinished_work, kind_of
from fencepost.harness.tools.applications.effects.required_fields import uncompared_fields
from fencepost.harness.tools.applications.effects.traces import REQUESTS, Traces
from fencepost.harness.wire.contents import ContentSpec


@dataclass(frozen=True, repr=False)
class Observation:
    """Where the input of one run has ended. It holds the application's data, so it is never stored.

    control: what can be learnt from it, if it had no faults.
    batches: the key and the item of each record that was sent, committed or not.
    accepted_us: by input, when its request was answered with success.
    before_stop: the places when Fencepost decided to stop the application, if it had waited for them.
    has_bad_record: the run had a record that needs no output.
    The other fields are those of a `RunView`.
    """

    control: Control
    batches: Mapping[str, Sequence[tuple[bytes | None, Item]]]
    accepted_us: Mapping[int, int]
    demands: Demands
    read_topics: frozenset[str]
    spoilt: frozenset[int]
    has_odd_input: bool
    declared: frozenset[str]
    stale: Mapping[str, Set[int]]
    before_stop: Traces | None
    has_bad_record: bool
    after_odd_fault: frozenset[int]

    def compared(self, expected: ExpectedEffects) -> EffectComparison:
        return EffectComparison(
            expected=expected,
            traces=self.control.traces,
            demands=self.demands,
            read_topics=self.read_topics,
            spoilt=self.spoilt,
            has_odd_input=self.has_odd_input,
            declared=self.declared,
            stale=self.stale,
            after_odd_fault=self.after_odd_fault,
        )

    def keepers(self, expected: ExpectedEffects) -> list[str]:
        """Return the topics, tables and files in which the application has stored the malformed record for good.

        A record without its value may have no id to search for. An item that belongs to no input then stands for it, if
        its place is meant for dead letters or logs, or stays unchanged in the runs without faults.
        """
        traces = self.control.traces
        keepers = []
        for place, items in traces.new.items():
            is_final = self.demands.of(place) is Demand.DEAD_LETTERS or not is_for_unfinished_work(place)
            is_input = kind_of(place) is Kind.TOPIC and all(item.writer is None for item in items)
            if not (self.has_bad_record and items and is_final and self.demands.counts(place)) or is_input:
                continue
            is_new = bool(expected.consumers) and place not in expected.changing
            has_record = not self.spoilt.isdisjoint(traces.at(place)) or any(map(has_garbage, items))
            is_for_all = 2 * len(traces.at(place)) > len(traces.inputs)
            if not is_for_all and (
                has_record or ((is_new or not self.demands.is_work(place)) and traces.strays(place))
            ):
                keepers.append(place)
        return sorted(keepers)

    def found(self, expected: ExpectedEffects, spec: ContentSpec) -> FoundEffects:
        """Return the effects for the history's header, which has only hashes."""
        traces = self.control.traces
        comparison = self.compared(expected)
        ids = {fed.number: str(spec.hashes_of_texts([str(fed.number)])[0]) for fed in traces.inputs}
        states = list(filter(comparison.counts, expected.states))
        notes = list(expected.notes)
        if self.has_odd_input:
            notes += [f"{state.place} is not compared after unusual input" for state in states]
            states.clear()
        return FoundEffects(
            pipelines=list(comparison.pipelines(ids.__getitem__, self.before_stop)),
            partial=list(comparison.partial_requests(ids.__getitem__)),
            keepers=self.keepers(expected),
            differences=[
                *(Difference(Severity.QUESTION, question) for question in expected.questions),
                *dict.fromkeys(comparison.differences()),
                *uncompared_fields(comparison),
                *(Difference(Severity.NOTE, note) for note in dict.fromkeys(notes)),
            ],
            owners={
                batch: [[ids[number] for number in sorted(traces.owners(item))] for _, item in records]
                for batch, records in self.batches.items()
            },
            keys={batch: spec.hashes(key for key, _ in records) for batch, records in self.batches.items()},
            accepted_us={ids[number]: time_us for number, time_us in self.accepted_us.items()},
            unsure=[ids[fed.number] for fed in traces.inputs if fed.source == REQUESTS and fed.response is None],
            states=list(dict.fromkeys((state.consumer.source, state.place) for state in states)),
            sources=[consumer.source for consumer in expected.consumers if consumer not in expected.unchecked],
            unchecked=list(map(str, expected.unchecked)),
            left_out=list(dict.fromkeys(comparison.left_out())),
        )
