"""Checks that a fault does not turn a dead letter into a loss.

*NoSkippedInput.* If a service writes an unusual input to a dead-letter topic, a sweep fails that write. The
input must then still reach that topic, or another output of its pipeline. If another place keeps it with and without
that fault, only a copy is missing, and the run is UNKNOWN.

*NoDuplicateWrite.* If a sweep ends the process at that write, the next process may write the dead letter again. Without
a transaction nothing can prevent that, so it gives a note. In a transaction, or with `--strict`, it is a violation.
"""

from collections.abc import Sequence
from typing import NamedTuple

from fencepost.checkers.core.outcomes import Outcome
from fencepost.checkers.kafka.application.effects import effects_line
from fencepost.checkers.kafka.application.pipelines.account import Account
from fencepost.checkers.kafka.application.pipelines.findings import PipelineDamage, damage_to
from fencepost.checkers.kafka.application.queries import ApplicationReader
from fencepost.checkers.kafka.application.rules import SKIPPED
from fencepost.checkers.kafka.guarantees.damage import NO_BLAME, Damage, Party


class OpenFate(NamedTuple):
    """The question for the user if it is not known where a malformed input went. `damage` names that input."""

    question: str
    damage: Damage | None = None


def missing_dead_letter(reader: ApplicationReader, accounts: Sequence[Account]) -> PipelineDamage | OpenFate | None:
    """Return a finding if a malformed input was committed without its dead letter, or a question if that is unclear."""
    if not reader.app_header.dead_letter:
        return None
    service, topic = reader.app_header.dead_letter
    service_accounts = [account for account in accounts if account.sides.pipeline.service in ("", service)]
    mutated_inputs = [
        (account, entry)
        for account in service_accounts
        for entry in account.entries
        if not entry.name or entry.name in account.sides.exempt
    ]
    topics = [topic, *(other for account in service_accounts for other in account.sides.pipeline.dead_letters)]
    written = (batch.send for partition in reader.of_topics(topics) if partition.log for batch in partition.log.batches)
    if any(send and send.owner is not None for send in written):
        return None
    copies = [destination for destination in reader.effects.keepers if destination in reader.app_header.keepers]
    attempts = [send.sent.index for partition in reader.of_topics([topic]) for send in partition.sends]
    if copies and not reader.app_header.allows(SKIPPED, topic):
        question = (
            f"1 unusual record went to {copies[0]}, but {topic} lacks the copy that it gets without the fault; "
            f"if that is harmless, add {effects_line(f'topic:{topic}', 'optional')}; otherwise commit only after that "
            "copy is acknowledged"
        )
        damages = (damage_to(account, [entry], "skipped", NO_BLAME, attempts[-1:]) for account, entry in mutated_inputs)
        return OpenFate(question, next(damages, None))
    if copies or any(entry.outputs for _, entry in mutated_inputs):
        return None
    for account, entry in mutated_inputs:
        record = entry.record
        if record and entry.outcome is Outcome.DROPPED and account.position_at(record).has_passed(record.offset):
            blame = Party.APPLICATION.blamed(
                f"without the fault it keeps that record in {topic}, but here it went on without the dead letter",
                "Wait for the acknowledgement of a dead letter before you commit",
            )
            damage = damage_to(account, [entry], "skipped", blame, attempts[-1:])
            return PipelineDamage(SKIPPED, damage, [*account.sides.pipeline.sources, topic])
    if reader.app_header.allows(SKIPPED, topic):
        return None
    return OpenFate(
        f"{topic} lacks the dead letter that it gets without the fault, and nothing shows what became of that input"
    )


def is_repeated_dead_letter(reader: ApplicationReader, topic: str) -> bool:
    """Return whether a topic has a dead letter once from each of several processes, which a restart allows."""
    if topic not in reader.app_header.dead_letter[1:] or not reader.header.excuses:
        return False
    logs = [partition.log for partition in reader.of_topics([topic]) if partition.log]
    sends = [batch.send for log in logs for batch in log.batches if batch.send and batch.send.owner is not None]
    processes = {(send.owner, send.life) for send in sends if not send.is_transactional}
    return 1 < len(processes) == sum(len(send.records) for send in sends)
