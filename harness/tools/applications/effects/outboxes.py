"""Finds the inputs that have not reached their topic, and that an outbox still holds."""

from fencepost.harness.tools.applications.effects.expected import ExpectedEffects
from fencepost.harness.tools.applications.effects.observation import Observation
from fencepost.harness.tools.applications.effects.places import Kind, kind_of, name_of


def held_inputs(observation: Observation, expected: ExpectedEffects) -> list[str]:
    """Return the tokens of the inputs that wait in an outbox.

    An outbox is a table that is named so, or that inputs leave again in a run without faults.


    A row in another table promises nothing: a service that stores an order and then sends it has no relay.
    """
    traces = observation.control.traces
    transient = set(expected.usual_places).difference(place for effect in expected.effects for place in effect.places)
    held = {
        number
        for place in traces.places
        if kind_of(place) is Kind.TABLE and (place in transient or "outbox" in place.lower())
        for number in traces.at(place)
    }
    comparison = observation.compared(expected)
    topics = [effect for effect in comparison.awaited() if kind_of(effect.place) is Kind.TOPIC]
    # What a later stage loses has left the outbox.
    written = {name_of(effect.place) for effect in topics}
    missing = {
        number for effect in topics if effect.consumer.source not in written for number in comparison.missing(effect)
    }
    return list(map(str, sorted(held & missing)))
