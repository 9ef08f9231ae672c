"""Turns the effects that watching has found into lines of `fencepost.toml`, and into questions for the user.

Watching proposes only what the file can state. Whatever the runs cannot establish is offered as a comment.
"""

from collections.abc import Iterator
from dataclasses import replace

from fencepost.checkers.kafka.application.effects import effects_line, number_line
from fencepost.harness.tools.applications.deployment.description import Deployment
from fencepost.harness.tools.applications.discovery.findings import Discovery
from fencepost.harness.tools.applications.discovery.toml_lines import comment
from fencepost.harness.tools.applications.effects.expected import ExpectedEffects, ServiceInput
from fencepost.harness.tools.applications.effects.numbers import is_counted, number_to_state
from fencepost.harness.tools.applications.effects.places import Demand, Kind, kind_of
from fencepost.harness.tools.applications.effects.traces import REQUESTS

REPLICAS_QUESTION = "has no consumer group. Do you run several replicas of it? Then give it"


def with_questions(discovery: Discovery, deployment: Deployment) -> Discovery:
    """Return the discovery with what the user must confirm before a test, and with what the user may add."""
    effects, demands = discovery.effects or ExpectedEffects(), deployment.expected.effects
    failures = [effect.copies for effect in effects.effects if effect.copies and demands.counts(effect.place)]
    questions: list[str] = []
    needs_answer = False
    for consumer in effects.consumers:
        places = _work_of(consumer, discovery)
        shared = [place for place in places if place in effects.rejecting and not _is_stated(place, deployment)]
        needs_answer |= bool(shared) and shared == places
        questions.extend(
            f"an empty or unparsable record reaches {place} too; if that is an output, confirm it with "
            f"{effects_line(place, Demand.REQUIRED)}; if it holds rejected input, give a real sample"
            for place in shared
        )
        if _lacks_output(consumer, discovery, deployment) and not discovery.failures:
            line = effects_line(consumer.setting, Demand.IGNORED)
            questions.append(f"No output of {consumer} was found. If it has none, add {line}")
    questions += [
        f"{service.name or 'The command'} {REPLICAS_QUESTION} instances = 2"
        for service in deployment.services
        if service.name in discovery.without_group and service.instances == 1
    ]
    return replace(
        discovery,
        failures=[*discovery.failures, *dict.fromkeys(failures)],
        questions=list(dict.fromkeys(questions)),
        needs_answer=needs_answer,
    )


def effect_lines(discovery: Discovery, deployment: Deployment) -> Iterator[str]:
    """Yield the lines that state each output, so that a later version of the program cannot drop one and pass."""
    effects = discovery.effects or ExpectedEffects()
    named = set(map(Kind.TOPIC.place, deployment.expected.topics))
    for consumer in effects.consumers:
        places = _work_of(consumer, discovery)
        new = [place for place in places if place not in named]
        named.update(new)
        if consumer in effects.rejected:
            yield comment(f"It seems that {consumer} rejects its input. Give the feed a real sample.")
        elif _lacks_output(consumer, discovery, deployment):
            yield comment(f"No lasting effect of {consumer} was found. If it has no output:")
            yield comment(effects_line(consumer.setting, Demand.IGNORED))
        elif lines := [line for place in new for line in _lines_of(place, bool(places[1:]), discovery, deployment)]:
            yield from (comment(f"The effects of {consumer}."), *lines)


def _lines_of(place: str, has_others: bool, discovery: Discovery, deployment: Deployment) -> Iterator[str]:
    assert discovery.effects is not None
    demands = deployment.expected.effects
    own = [effect for effect in discovery.effects.effects if place in effect.places]
    is_state = any(state.place == place for state in discovery.effects.states)
    # Beside other effects, a call, a statistic or an alert may be meant to be inexact.
    is_inexact = is_state or kind_of(place) is Kind.CALLS or any(effect.only is not None for effect in own)
    is_doubtful = demands.of(place) is None and (
        (has_others and is_inexact) or place in (*discovery.places_of_attempts, *discovery.effects.rejecting)
    )
    if demands.of(place) is None:
        line = effects_line(place, Demand.REQUIRED)
        yield comment(f'{line}  # or "optional"') if is_doubtful else line
    is_open = demands.of(place) in (None, Demand.REQUIRED) and demands.per_input(place) is None
    if is_state or not is_open or not is_counted(place, demands) or any(effect.keeps_last for effect in own):
        return
    # Kafka Streams merges the updates of a key that come close together, which watching may not have seen.
    if kind_of(place) is Kind.TOPIC and any(topic.endswith("-changelog") for topic in discovery.written):
        return
    line = number_line(place, str(number_to_state(own)))
    is_sure = _has_seen_all_samples(discovery) and not (is_doubtful or any(effect.copies for effect in own))
    yield line if is_sure else comment(line)


def _has_seen_all_samples(discovery: Discovery) -> bool:
    """Whether watching has sent each sample. One that it has not may rightly have more effects, or none."""
    assert discovery.effects is not None
    sent = discovery.effects.inputs
    return all(
        len(feed.samples) <= len(sent.get(REQUESTS if feed.endpoint else feed.topic, ())) for feed in discovery.feeds
    )


def _work_of(consumer: ServiceInput, discovery: Discovery) -> list[str]:
    return list(dict.fromkeys(place for worker, place in discovery.work if worker == consumer))


def _is_stated(place: str, deployment: Deployment) -> bool:
    expected = deployment.expected
    return expected.effects.of(place) is not None or place in map(Kind.TOPIC.place, expected.topics)


def _lacks_output(consumer: ServiceInput, discovery: Discovery, deployment: Deployment) -> bool:
    assert discovery.effects is not None
    is_open = consumer in discovery.effects.unchecked and not _is_stated(consumer.setting, deployment)
    return is_open and not _work_of(consumer, discovery)
