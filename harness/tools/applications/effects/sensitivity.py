"""Finds the places without tokens whose final state could not show a loss.

If all copies of a sample update the same row, the table ends the same whichever of them are lost. Two runs with the
same input cannot tell that row from a sum. A run with half of the input can.
"""

from fencepost.checkers.kafka.application.effects import effects_line
from fencepost.harness.tools.applications.effects.expected import ExpectedEffects, UnkeyedPlace, digest_of
from fencepost.harness.tools.applications.effects.places import Demand, Demands
from fencepost.harness.tools.applications.effects.traces import Traces


def relied_on(expected: ExpectedEffects, demands: Demands) -> list[UnkeyedPlace]:
    """Return the places without tokens, such as sums, by which consumers without a pipeline are checked."""
    return [
        state
        for state in expected.states
        if not state.consumer.is_declared and state.consumer not in expected.unchecked and demands.is_work(state.place)
    ]


def with_sensitivity(expected: ExpectedEffects, half: Traces, demands: Demands) -> ExpectedEffects:
    """Add a question to the user for each place that cannot show a loss, because half of the input leaves it the same.

    If the consumer has another output that can show a loss, add only a note.
    half: the traces of the run with half of the input.
    """
    insensitive = [
        state
        for state in relied_on(expected, demands)
        if not _had_all_input(state.consumer.source, expected, half)
        and digest_of(state.place, half.dump.get(state.place, ()), state.fields) == state.digest
    ]
    places = {state.place for state in insensitive}
    questions = list(expected.questions)
    notes = list(expected.notes)
    for state in insensitive:
        what = (
            f"{state.place} has the same values after half of the input, so it cannot show which input is lost; "
            "put ${id} or ${uuid} into a field of the sample that gets there"
        )
        if any(demands.is_work(place) and place not in places for place in expected.places_of(state.consumer)):
            notes.append(what)
        else:
            questions.append(f"{what}, or add {effects_line(state.place, Demand.OPTIONAL)}")
    return expected._replace(questions=list(dict.fromkeys(questions)), notes=list(dict.fromkeys(notes)))


def _had_all_input(source: str, expected: ExpectedEffects, half: Traces) -> bool:
    """Whether the run with half of the input has got all of it, as with a short feed that does not repeat."""
    return 0 < len(expected.inputs[source]) == len(half.given(source))
