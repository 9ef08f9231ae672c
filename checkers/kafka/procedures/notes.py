"""Says which rules the steps of a procedure have suspended."""

from collections.abc import Iterator

from fencepost.checkers.core.notes import Note, NoteKind
from fencepost.checkers.policy.policy import Policy
from fencepost.checkers.policy.suspensions import Suspension


def suspension_notes(policy: Policy) -> Iterator[str]:
    """Yield a note for each reason, with its steps, nodes and rules."""
    by_reason: dict[str, list[Suspension]] = {}
    for suspension in policy.suspensions.all:
        if suspension.rules and policy.steps.begun:
            by_reason.setdefault(suspension.why, []).append(suspension)
    for why, suspensions in by_reason.items():
        ends = [suspension.end for suspension in suspensions]
        until = "on" if None in ends else f"to step {policy.steps.at(max(filter(None, ends)).index).step}"
        nodes = sorted({suspension.node for suspension in suspensions if suspension.node is not None})
        where = f" for {'node' if len(nodes) == 1 else 'nodes'} {', '.join(map(str, nodes))}" if nodes else ""
        rules = ", ".join(dict.fromkeys(rule for suspension in suspensions for rule in suspension.rules))
        first = policy.steps.at(suspensions[0].start.index).step
        yield Note.of(NoteKind.PROCEDURE, why, f"not checked{where} from step {first} {until}, because {why}: {rules}")
