"""Compares the reported ends of a pipeline's transactions with its output.

An output has the key of its input, and the name of its transaction as its value. A transaction whose end was not
reported may be committed or not; either way, each input must have one output.

The pipeline copies INPUT to OUTPUT, and prints when it begins and ends a transaction. `reports` has those lines, and
`reports.wire` the requests and logs that the cluster saw. An `Identity` is a record's key and value. The result has the
number of comparisons and the findings of each rule, and the gaps.
"""

from collections.abc import Iterator
from typing import NamedTuple

from fencepost.checkers.core.details import Details
from fencepost.checkers.kafka.application import rules as application_rules
from fencepost.checkers.kafka.application.header import Pipeline
from fencepost.checkers.kafka.application.pipelines.account import Account
from fencepost.checkers.kafka.application.pipelines.findings import findings_in
from fencepost.checkers.kafka.application.pipelines.sides import Sides
from fencepost.checkers.kafka.application.progress import ApplicationProgress
from fencepost.checkers.kafka.client_library import rules
from fencepost.checkers.kafka.client_library.facts import INPUT, OUTPUT, partitions_of
from fencepost.checkers.kafka.client_library.reports import DriverTransaction, Identity, LibraryComparison, Reports
from fencepost.checkers.kafka.guarantees.damage import NO_BLAME, Damage
from fencepost.checkers.policy.causes import NO_CAUSE, Cause
from fencepost.histories.event import Event
from fencepost.histories.text.durations import seconds
from fencepost.histories.text.plurals import count
from fencepost.histories.vocabulary import DriverBegin, DriverEnd


class _Contradiction(NamedTuple):
    begin: DriverBegin
    end: DriverEnd
    wrong: list[Identity]


def compare_transactions(reports: Reports, end: Event) -> LibraryComparison:
    """Check commits, aborts, and that each input is copied once.

    end: the last event of the history.
    """
    result, wire = LibraryComparison(), reports.wire
    sides = Sides(wire, Pipeline([INPUT], [OUTPUT]))
    # The input goes on to the end, so the gap about records that are left does not count.
    result.gaps += sides.gaps
    for partition in wire.of_topics([INPUT, OUTPUT]):
        if partition.log is None or partition.log.start_offset:
            result.gaps.append(f"{partition.key} is not complete at the end, so the transactions were not checked")
    if result.gaps:
        return result
    visible = {identity for key in partitions_of(OUTPUT) for _, identity in reports.committed(key)}
    result.compared[rules.ONCE] = len(visible)
    for rule, damage, *_ in findings_in(Account(sides, ApplicationProgress(wire, end.time_us), end)):
        if rule in (application_rules.SKIPPED, application_rules.REPEATED):
            result.findings.append((rules.ONCE, damage._replace(key=OUTPUT)))
    flawed = {identity: cause for send, cause in wire.flawed.items() for identity in reports.identities(send)}
    for rule, is_committed in ((rules.VISIBLE, True), (rules.INVISIBLE, False)):
        ended = [
            transaction
            for transaction in reports.transactions.values()
            if transaction.end and transaction.end.is_committed == is_committed
        ]
        result.compared[rule] = len(ended)
        by_cause: dict[Cause, list[_Contradiction]] = {}
        for contradiction in _contradicted(ended, visible):
            causes = dict.fromkeys(flawed.get(identity, NO_CAUSE) for identity in contradiction.wrong)
            by_cause.setdefault(next(iter(causes)) if len(causes) == 1 else NO_CAUSE, []).append(contradiction)
        for cause, (first, *more) in by_cause.items():
            result.findings.append((rule, _damage(reports, *first, more=len(more))._replace(cause=cause)))
    return result


def _contradicted(transactions: list[DriverTransaction], visible: set[Identity]) -> Iterator[_Contradiction]:
    """Yield each transaction whose reported end is false, with its records that are wrongly missing or visible."""
    for begin, end in transactions:
        assert end is not None
        outputs: list[Identity] = [(record_id, begin.content) for record_id in begin.ids]
        if wrong := [output for output in outputs if (output in visible) != end.is_committed]:
            yield _Contradiction(begin, end, wrong)


def _damage(reports: Reports, begin: DriverBegin, end: DriverEnd, wrong: list[Identity], more: int) -> Damage:
    verb, state = ("committed", "not committed") if end.is_committed else ("aborted", "committed")
    requests = [index for key in partitions_of(OUTPUT) for index in reports.attempts(key, wrong[0])]
    return Damage(
        f"At {seconds(end.time_us)} the producer of instance {end.instance} reported that the transaction "
        f"{end.transaction} was {verb}, but {len(wrong)} of its {count(len(begin.ids), 'record')} "
        f"{'is' if len(wrong) == 1 else 'are'} {state}" + (f". It happened {count(more, 'more time')}" if more else ""),
        NO_BLAME,
        end,
        [begin.index, *requests],
        OUTPUT,
        details=Details(symptom=(verb,)),
    )
