"""The cases of a sweep with unusual input, such as a tombstone. `INPUTS` lists them, with their right outcomes."""

from collections.abc import Callable, Collection, Iterable, Iterator
from dataclasses import dataclass, replace
from functools import partial
from typing import Any

from fencepost.checkers.kafka.application.header import ApplicationHeader
from fencepost.harness.tools.applications.cluster.fed_input import ID_STEP, fed_record
from fencepost.harness.tools.applications.cluster.scripted_services import fixed_amount_us, stretch_of
from fencepost.harness.tools.applications.deployment.feeds import Feed
from fencepost.harness.tools.applications.deployment.input_mutations import NO_FIELDS, UNPARSABLE, InputMutation
from fencepost.harness.tools.applications.deployment.run_records import LiveClusterRecord
from fencepost.harness.tools.applications.running.plan import RunCase
from fencepost.harness.tools.applications.sweep import scripts
from fencepost.harness.tools.applications.sweep.cases import Area, Likelihood, Proof, Row, SweepCase, in_manual
from fencepost.harness.tools.applications.sweep.target import BEYOND_US, SweptService
from fencepost.harness.wire.codec.batches import ClientRecord
from fencepost.histories.errors import InputError
from fencepost.histories.text.suggestions import did_you_mean
from fencepost.nemesis.core.faults import Fault

#: The names of the inputs that the user has ruled out, each with its topic.
Never = Collection[tuple[str, str]]
_ANY_OUTPUT = "Any output for it, or none"
#: The longest default of the time after which a client renews its metadata, which is sarama's.
_METADATA_AGE_US = 600_000_000
#: So many records of a feed are looked at, to see what can be taken from them.
_SAMPLES = 20
#: Twice the usual default of max.poll.records.
_FLOOD_RECORDS = 1_000
#: All feeds write during a flood. One that is so many times faster would write too much.
_MOST_RATIO = 10


def _changed(record: ClientRecord, **parts: Any) -> ClientRecord:
    """Return the record with these fields replaced. Unlike a lambda, this function can be sent to a worker."""
    return record._replace(**parts)


def _among_usual_input(declared: InputCase, swept: SweptService, feed: Feed) -> Iterator[SweepCase]:
    mutation = declared.unusual
    if declared.lacks_key and feed.topic in ApplicationHeader.of(swept.watched.run.header).compacted:
        return
    records = (fed_record(feed, ID_STEP + number, 0) for number in range(_SAMPLES))
    if mutation.damage is not None and all(mutation.damage(record) == record for record in records):
        return
    run = swept.run(scripts.around())
    assert run.script is not None
    run = run._replace(script=run.script._replace(unusual=mutation, topic=feed.topic))
    if declared.may_count and swept.deployment.expected.expect == "final":
        run = run._replace(baseline=None)
    # With a further fault, any exit would pass, or the input would not be that of the baseline.
    can_provoke = not (mutation.fills_limit or swept.plan.needs_baseline)
    yield replace(declared.case(swept, feed, run), proofs=(Proof.UNUSUAL_INPUT,), can_provoke=can_provoke)


def _before_restart(declared: InputCase, swept: SweptService, feed: Feed) -> Iterator[SweepCase]:
    """Yield the cases in which the service is restarted after the unusual input.

    A position that a service counts and stores for itself shows only when the service starts from it.
    """
    if not swept.keeps_position:
        return
    for case in _among_usual_input(declared, swept, feed):
        assert case.run.script is not None
        script = case.run.script._replace(steps=scripts.after_two_batches([swept.restart()]))
        yield replace(case, run=case.run._replace(script=script), can_provoke=False)


def can_flood(run_record: LiveClusterRecord, feed: Feed) -> bool:
    """Return whether a run can give a topic much more input than usual."""
    is_fast = all(other.per_second <= _MOST_RATIO * feed.per_second for other in run_record.setup.feeds)
    return is_fast and fixed_amount_us(run_record.plan, run_record.setup.feeds) is None


def _flood(declared: InputCase, swept: SweptService, feed: Feed) -> Iterator[SweepCase]:
    run_record = swept.watched.record
    # Records of one key that come together show whether it keeps the right one.
    overwrites = feed.topic in swept.overwritten_sources
    is_whole = can_flood(run_record, feed)
    if is_whole or overwrites:
        per_second = feed.per_second if is_whole else max(other.per_second for other in run_record.setup.feeds)
        amount_s = _FLOOD_RECORDS / per_second / stretch_of(run_record.setup.feeds)
        case = declared.case(swept, feed, swept.run(scripts.flooded(round(amount_s * 1_000_000))))
        yield replace(
            case, what=case.what if is_whole else f"{feed.topic} gets its input at once", is_always_quick=overwrites
        )


def _new_partition(declared: InputCase, swept: SweptService, feed: Feed) -> Iterator[SweepCase]:
    if swept.plan.needs_baseline:  # keys move, which changes the right result of a service that keeps state
        return
    fault = Fault("add-partition", _METADATA_AGE_US + BEYOND_US, at_us=0, topic=feed.topic)
    for has_backlog, suffix, how in ((False, "-idle", ""), (True, "-backlog", ", which has records at once")):
        case = declared.case(swept, feed, swept.run(scripts.growing(has_backlog, [fault])))
        yield replace(
            case, column=case.column + suffix, what=case.what + how, proofs=(Proof.NEW_PARTITION,), is_slow=True
        )


@dataclass(frozen=True, slots=True)
class InputCase:
    """One kind of unusual input that a sweep tries, such as a tombstone or an aborted record.

    what: describes the input, as the rest of a sentence that begins with the topic's name.
    written, right: the manual's texts on what is written, and on what a correct service does with it.
    may_count: a correct service may include the record in an aggregation, also for other keys than its own.
    lacks_key: the record has no key, so a compacted topic would refuse it.
    suffix: added to the case's name if another case has the same input.
    part_of: a further value of `--never` that leaves this input out.
    cases: yields the sweep's cases with this input, for one service and one feed.
    """

    unusual: InputMutation
    what: str
    written: str
    right: str
    area: Area
    likelihood: Likelihood = Likelihood.HIGH
    may_count: bool = False
    lacks_key: bool = False
    suffix: str = ""
    part_of: str | None = None
    cases: Callable[[InputCase, SweptService, Feed], Iterator[SweepCase]] = _among_usual_input

    @property
    def column(self) -> str:
        return self.unusual.name + self.suffix

    def case(self, swept: SweptService, feed: Feed, run: RunCase) -> SweepCase:
        """Return the sweep's case that gives a service this input in this run."""
        return SweepCase(
            row=Row(swept.name, f"input:{feed.topic}"),
            column=self.column,
            what=f"{feed.topic} {self.what}",
            area=self.area,
            run=run,
            likelihood=self.likelihood,
            never=f"{self.unusual.name}:{feed.topic}",
        )


INPUTS = (
    InputCase(
        UNPARSABLE,
        what="has a value that cannot be parsed",
        written="A poison pill: its value is not even UTF-8",
        right=_ANY_OUTPUT,
        area=Area.BAD_RECORD,
    ),
    InputCase(
        InputMutation("tombstone", partial(_changed, value=None)),
        what="has a record without a value",
        written="A record without a value",
        right=_ANY_OUTPUT,
        area=Area.BAD_RECORD,
    ),
    InputCase(
        InputMutation("empty", partial(_changed, value=b"")),
        what="has a value of no bytes",
        written="A value of no bytes",
        right=_ANY_OUTPUT,
        area=Area.BAD_RECORD,
    ),
    InputCase(
        NO_FIELDS,
        what="has the value {}",
        written="The value `{}`, if the feed writes JSON objects",
        right=_ANY_OUTPUT,
        area=Area.BAD_RECORD,
    ),
    InputCase(
        InputMutation("no-key", partial(_changed, key=None)),
        what="has a record without a key",
        written="A record without a key, unless the topic is compacted",
        right=_ANY_OUTPUT,
        area=Area.BAD_RECORD,
        may_count=True,
        lacks_key=True,
    ),
    InputCase(
        InputMutation("no-headers", partial(_changed, headers=())),
        what="has a record without headers",
        written="A record without headers, if the feed writes some",
        right=_ANY_OUTPUT,
        area=Area.BAD_RECORD,
        may_count=True,
    ),
    InputCase(
        InputMutation("large", fills_limit=True, waits_for_work=True),
        what="has a record near the size limit",
        written="A value of 95 % of `max.message.bytes`, up to 16 MiB. A JSON object gets the field `padding`.",
        right="As for `too-large`",
        area=Area.TOO_LARGE,
        may_count=True,
    ),
    InputCase(
        InputMutation("repeated", is_repeated=True),
        what="has one record twice",
        written="One record twice",
        right="One output or two",
        area=Area.INPUT,
        may_count=True,
    ),
    InputCase(
        InputMutation("aborted", aborted_bytes=0),
        what="has a record of an aborted transaction",
        written="A record in a transaction that is aborted",
        right="No output",
        area=Area.INPUT,
    ),
    InputCase(
        InputMutation("aborted-large", aborted_bytes=3 << 20, waits_for_work=True),
        what="has an aborted transaction that fills several fetches",
        written="An aborted transaction of 3 MiB, so that several fetches of the usual size return no record",
        right="No output, and the later records are read",
        area=Area.INPUT,
        likelihood=Likelihood.MEDIUM,
        part_of="aborted",
    ),
    InputCase(
        InputMutation("transactional", in_transactions=True),
        what="has its records in transactions",
        written="All records in committed transactions, so offsets have gaps and each partition ends with a marker",
        right="The usual output",
        area=Area.INPUT,
    ),
    InputCase(
        InputMutation("transactional", in_transactions=True),
        what="has its records in transactions, and the service is restarted",
        written="The same, with a restart. That catches code that computes its next offset by counting records",
        right="The usual output",
        area=Area.RESTART,
        likelihood=Likelihood.MEDIUM,
        suffix="-restart",
        cases=_before_restart,
    ),
    InputCase(
        InputMutation("flood"),
        what=f"gets {_FLOOD_RECORDS:,} records at once",
        written="1,000 records at once, unless the amount of input is fixed",
        right="The usual output",
        area=Area.INPUT,
        likelihood=Likelihood.MEDIUM,
        cases=_flood,
    ),
    InputCase(
        InputMutation("new-partition"),
        what="gets a new partition",
        written="Records in an added partition, at once or after the service has noticed it",
        right="It is read within 10 minutes, from its start",
        area=Area.INPUT,
        likelihood=Likelihood.MEDIUM,
        cases=_new_partition,
    ),
)
UNUSUAL = {declared.unusual.name: declared.unusual for declared in INPUTS}


@in_manual("input:TOPIC", "Unusual input in each fed topic; see below.")
def unusual_input(swept: SweptService) -> Iterator[SweepCase]:
    """Yield the cases with unusual records, for each topic with test input that the service reads."""
    for feed in swept.watched.record.setup.feeds:
        if feed.endpoint is None and swept.times_of(f"fetched:{feed.topic}"):
            for declared in INPUTS:
                yield from declared.cases(declared, swept, feed)


def read_never(texts: Iterable[str], topics: Iterable[str]) -> set[tuple[str, str]]:
    """Parse `--never`, such as `tombstone:orders`, into (kind of input, topic). Raises InputError.

    topics: those of the feeds. A text without a topic is about all of them.
    """
    fed = list(topics)
    never: set[tuple[str, str]] = set()
    for text in (entry.strip() for listed in texts for entry in listed.split(",")):
        kind, _, topic = text.partition(":")
        if kind not in UNUSUAL:
            raise InputError(f"--never {text!r:.60}: there is no such input; {did_you_mean(kind, UNUSUAL)}")
        if topic and topic not in fed:
            hint = did_you_mean(topic, fed) if fed else "take it out"
            raise InputError(f"--never {text!r:.60}: no feed writes to that topic; {hint}")
        ruled_out = [kind, *(declared.unusual.name for declared in INPUTS if declared.part_of == kind)]
        never |= {(name, fed_topic) for name in ruled_out for fed_topic in fed if topic in ("", fed_topic)}
    return never
