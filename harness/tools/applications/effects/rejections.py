"""Finds the consumers that seem to reject all their input, so that no run has tested their work.

A *probe* is a record that no service can process: the value `{}`, or one that cannot be parsed. A service whose input
goes only where the probes go either rejects that input too, or copies values without looking at them, as an archive
does. Any sign that it parses them speaks for the first.
"""

from collections.abc import Collection, Sequence
from itertools import pairwise
from typing import NamedTuple

from fencepost.checkers.kafka.application.effects import effects_line
from fencepost.harness.tools.applications.effects.expected import ExpectedEffects, ServiceInput, digest_of
from fencepost.harness.tools.applications.effects.items import Item, has_garbage, without_tokens
from fencepost.harness.tools.applications.effects.learning import Control, Stage
from fencepost.harness.tools.applications.effects.places import Demand, Demands, Kind, is_for_failures, kind_of
from fencepost.harness.tools.applications.effects.traces import Traces


class Probed(NamedTuple):
    """What a run with probes has shown.

    stages: the places before and after each probe.
    tokens: those in the probes' keys and headers.
    parsing: the services that have decoded a probe, or have exited with an error.
    topics: those that the user has named.
    """

    stages: Sequence[Stage]
    tokens: frozenset[str]
    parsing: Collection[str]
    topics: Sequence[str]


def unproven(expected: ExpectedEffects, demands: Demands, fed: Collection[str]) -> list[ServiceInput]:
    """Return the consumers of fed topics for which the user has named no pipeline and no required place."""
    return [
        consumer
        for consumer in expected.consumers
        if consumer.source in fed
        and not (consumer.is_declared or consumer in expected.unchecked)
        and all(demands.of(place) is not Demand.REQUIRED for place in expected.places_of(consumer))
    ]


def with_rejections(
    expected: ExpectedEffects, consumers: Sequence[ServiceInput], first: Control, probed: Probed, demands: Demands
) -> ExpectedEffects:
    """Add a question to the user for each of these consumers that seems to reject all its input.

    The sign is that its ordinary input, in the `first` run without faults, went only where the malformed records went.
    """
    for consumer in consumers:
        places = expected.places_of(consumer)
        fates = [
            {
                place: items
                for place in places
                if (items := _left_by_probe(place, stage, expected, first.traces, probed))
            }
            for stage in probed.stages
            if _was_fetched(stage, consumer.source, probed.stages[-1].after)
        ]
        reached = {place for fate in fates for place in fate}
        expected = expected._replace(rejecting=sorted(reached.union(expected.rejecting)))
        work = list(filter(demands.is_work, places))
        if work and reached.issuperset(work) and (sign := _sign_of_parsing(consumer, first, probed, fates)):
            question = (
                f"{consumer} may reject all its input: that reaches only {', '.join(work)}, as an empty or unparsable "
                f"record does, and {sign}; give the feed a real sample (--init --sample JSON), or if that is its "
                f"work, add {effects_line(work[0], Demand.REQUIRED)}"
            )
            expected = expected._replace(
                questions=[*expected.questions, question], rejected=[*expected.rejected, consumer]
            )
    return expected


def _new_in(place: str, stage: Stage) -> list[Item]:
    before, after = (traces.dump.get(place, []) for traces in (stage.before, stage.after))
    return Traces((), {place: after}, {place: before}).new[place]


def _left_by_probe(place: str, stage: Stage, expected: ExpectedEffects, usual: Traces, probed: Probed) -> list[Item]:
    new = _new_in(place, stage)
    if not usual.at(place):
        before, after = (traces.dump.get(place, []) for traces in (stage.before, stage.after))
        fields = next((state.fields for state in expected.states if state.place == place), ())
        return new if digest_of(place, before, fields) != digest_of(place, after, fields) else []
    if usual.strays(place)[1:]:  # beside a heading, it gets items without any input, such as heartbeats
        return [item for item in new if has_garbage(item) or probed.tokens & (item.tokens | item.context_tokens)]
    return new


def _sign_of_parsing(
    consumer: ServiceInput, first: Control, probed: Probed, fates: Sequence[dict[str, list[Item]]]
) -> str:
    # Only a parser can give two probes different places or reasons.
    has_different_places = len({tuple(fate) for fate in fates}) > 1
    if consumer.service in probed.parsing or has_different_places or _have_different_reasons(first.traces, fates):
        return "it parses its input"
    dump = first.traces.dump
    outputs = [*(place for place in dump if kind_of(place) is Kind.TABLE), *map(Kind.TOPIC.place, probed.topics)]
    # A dump leaves out an empty table that has had rows, such as an outbox.
    unused = (place for place in outputs if not (dump.get(place) or place in first.passed or is_for_failures(place)))
    return next((f"{place} was never written" for place in unused), "")


def _was_fetched(stage: Stage, source: str, final: Traces) -> bool:
    """Whether a consumer has got a probe. One in a partition that nobody reads shows nothing."""
    return all(map(final.partition_of, _new_in(Kind.TOPIC.place(source), stage)))


def _have_different_reasons(usual: Traces, fates: Sequence[dict[str, list[Item]]]) -> bool:
    """Whether a field has the same words for all ordinary input, but different ones for two probes.

    An encoding of the record is no such reason: it differs between ordinary inputs, and makes no words of `{}`.
    """
    for fate, other in pairwise(fates):
        for place in fate.keys() & other.keys():
            ordinary = [_words_in(items[0]) for items in usual.at(place).values()]
            first, second = _words_in(fate[place][0]), _words_in(other[place][0])
            for field in first.keys() & second.keys():
                phrases = {words.get(field) for words in ordinary}
                if len(phrases) == 1 and not first[field] <= second[field]:
                    return True
    return False


def _words_in(item: Item) -> dict[str | None, frozenset[str]]:
    """Return the words of each field that has any, and under None those of the headers."""
    texts: list[tuple[str | None, str]] = [(None, item.context), *item.fields.items()]
    words = {
        field: frozenset(filter(str.isalpha, without_tokens(text).replace("_", " ").split()))
        for field, text in texts
        if not has_garbage(Item({}, text))
    }
    return {field: own for field, own in words.items() if own}
