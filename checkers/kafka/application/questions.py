"""Writes the messages about outputs that the user has not declared: violations, or questions with both answers.

*NoPartialRequest.* Example: a service sends an event, and is killed before it commits the row. Its caller has seen no
success, so both may exist or neither. One alone is a violation if both places are required, and otherwise a question.
Optional places and dead letters do not count, and an outbox has its usual time.
"""

from collections.abc import Iterator

from fencepost.checkers.kafka.application.effects import FoundPipeline, PartialRequest, both_answers, effects_line
from fencepost.checkers.kafka.application.pipelines.account import Account
from fencepost.checkers.kafka.application.pipelines.findings import PipelineDamage
from fencepost.checkers.kafka.application.progress import ApplicationProgress
from fencepost.checkers.kafka.application.queries import ApplicationReader
from fencepost.checkers.kafka.application.rules import PARTIAL, REPEATED, SKIPPED
from fencepost.checkers.kafka.application.story import story_of
from fencepost.checkers.kafka.guarantees.damage import NAMED_RECORDS, Damage, Party
from fencepost.histories.event import Event
from fencepost.histories.text import flags
from fencepost.histories.text.plurals import count


def as_violation(finding: PipelineDamage, pipeline: FoundPipeline) -> Damage:
    """Return the violation for a finding in an undeclared output.

    Its advice offers to make that output optional only if another output has the input, and nobody has required it.
    """
    blame = finding.damage.blame
    if finding.rule is SKIPPED and pipeline.may_be_optional:
        offer = (
            f"Another place has that input; if this one does not matter, add {effects_line(pipeline.place, 'optional')}"
        )
        blame = blame._replace(advice=". ".join(filter(None, (blame.advice, offer))))
    if finding.rule is SKIPPED and pipeline.doubt:
        blame = blame._replace(lead=f"That place is required, although {pipeline.doubt}")
    return finding.damage._replace(blame=blame)


def as_question(finding: PipelineDamage, pipeline: FoundPipeline, account: Account) -> str:
    """Return a finding in an undeclared output as a question, with the counts and what happened to its first input."""
    damage, sides = finding.damage, account.sides
    parts = [damage.what]
    if finding.rule is SKIPPED:
        has = len(sides.inputs.keys() & pipeline.outputs)
        parts += [f"it has {has:,} of {count(len(sides.inputs), 'input')}", pipeline.doubt]
    answers = pipeline.copies if finding.rule is REPEATED and pipeline.copies else both_answers(pipeline.place)
    question = pipeline.question or "; ".join(filter(None, (*parts, answers)))
    cause = f"The cause may be that {damage.blame.evidence}" if damage.blame.party is Party.SETTING else ""
    return with_story(". ".join(filter(None, (question, cause))), sides.reader, damage)


def with_story(question: str, reader: ApplicationReader, damage: Damage | None) -> str:
    """Append to a question what happened to the first input that it is about, step by step."""
    steps = "; ".join(step.words for step in story_of(reader, damage)) if damage else ""
    return f"{question}. The first such input: {steps}" if steps else question


def partial_requests(progress: ApplicationProgress, end: Event) -> Iterator[PipelineDamage | str]:
    """Yield a finding or a question for each kind of failed HTTP request that has only some of its outputs."""
    reader = progress.reader
    # A service that cannot write one output of an input may keep or give up its others.
    refused = {
        name
        for send in reader.refused_for_good()
        for names in reader.effects.owners.get(send.name or "", ())
        for name in names
    }
    alike: dict[tuple[str, str], list[PartialRequest]] = {}
    for request in reader.effects.partial:
        if request.name not in refused:
            alike.setdefault((", ".join(request.reached), ", ".join(request.missing)), []).append(request)
    for (reached, missing), requests in alike.items():
        first, names = requests[0], [request.name for request in requests]
        failed = count(len(reader.effects.unsure), "failed request")
        what = f"{len(names):,} of {failed} reached {reached}, but not {missing}"
        blame = Party.APPLICATION.blamed(
            "its writes for one request are not atomic",
            "Make them in one transaction, with an outbox for a topic. "
            "Only a table that just records attempts need not agree",
        )
        damage = Damage(what, blame, end, records=names[:NAMED_RECORDS])
        topics = [*first.missing, *(destination.removeprefix("topic:") for destination in first.missing)]
        if progress.may_hold_input and set(names) <= set(reader.app_header.held_ids):
            yield (
                f"{what}, and the outbox still holds them; give {flags.RECOVER_WITHIN} the time after which the relay "
                "takes a row again"
            )
        elif reader.app_header.has_failed or reader.app_header.halted_by is not None:
            continue  # its next process might have finished them
        elif first.is_violation or reader.app_header.allows(PARTIAL, *topics):
            yield PipelineDamage(PARTIAL, damage, topics)
        else:
            line = effects_line(
                min(first.doubtful, key=lambda destination: destination not in first.reached), "optional"
            )
            question = (
                f'{what}; if they must agree, make both "required", and use an outbox; if not, add {line}, as for a '
                "table that only records attempts"
            )
            yield with_story(question, reader.by_tokens, damage)
