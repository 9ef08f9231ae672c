"""Finds the first step at which the model's controller and a real one differ."""

from dataclasses import replace

from model_parts.controller_node import CONFIG
from model_side.controller import ModelController
from real_side.controller import RealController
from sequences.controller import PREPARATION
from steps.controller import Answer, Step

#: The session outlasts every test, so only steps fence brokers.
PATIENT = replace(
    CONFIG,
    broker_session_timeout_us=3_600_000_000,
    authorizer_class_name="org.apache.kafka.metadata.authorizer.StandardAuthorizer",
)


def difference(real: RealController, model: ModelController, steps: tuple[Step, ...]) -> str | None:
    """Return a description of the first step with different answers, or None."""
    real.reset()
    for step in (*PREPARATION, *steps):
        theirs, ours = real.ask(step), model.ask(step)
        if _in_order(theirs) != _in_order(ours):
            return f"{step}\n  Kafka     {theirs}\n  the model {ours}"
    return None


def _in_order(answer: Answer) -> tuple[object, ...]:
    """Sort a step's records, because their order depends on random topic ids."""
    return answer.error, answer.facts, sorted(map(repr, answer.records))
