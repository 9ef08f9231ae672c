"""Recognises known bugs of Kafka client libraries by the requests that an application has sent.

A violation can then be put down to the library, with a workaround. `_SIGNS` pairs each bug with the function that looks
for it. A bug is a `Suspect`: its id, the library, what that does wrong, the workaround, and the rules that it can
violate. `docs/findings/bugs-found-in-clients.md` describes each.

Such a function gets the traffic of one instance, and returns the bug with the groups and topics that it has affected
(`subjects`). Without any, the instance shows no sign of it.

The cluster keeps a `Tally` for each instance, kind of request and subject. It has the last such request (`last`), its
time and its response. The `producer` of a write is (producer id, epoch, base sequence), and its `key` is the partition.
"""

from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass

from fencepost.checkers.kafka.application import rules
from fencepost.checkers.kafka.application.known_bugs import Suspect
from fencepost.harness.wire.broker.census import Tallies, Tally
from fencepost.histories.errors import InputError
from fencepost.histories.event import INVOKE, OK, Event
from fencepost.histories.partition_names import topic_of
from fencepost.histories.text.suggestions import did_you_mean
from fencepost.histories.vocabulary import OWN_CLIENT_ID, AppAssignment, AppFetch, AppProduce, AppRequest, AppWait
from fencepost.model.protocol import errors

#: A client that has not sent the next request after this time is not about to.
_SILENCE_US = 3_000_000
_STALLS = (rules.CONSUMER_PROGRESS.name, rules.PRODUCER_PROGRESS.name)
_TRANSACTIONAL = ("InitProducerId", "AddPartitionsToTxn", "AddOffsetsToTxn", "TxnOffsetCommit", "EndTxn")
#: The names under which bindings report librdkafka.
_ALIASES = {"librdkafka": ("rdkafka", "confluent-kafka")}


@dataclass(frozen=True, slots=True)
class _Traffic:
    """The requests of one instance until it was stopped.

    writes: the completions of its batches.
    assigned: by group, the partitions that it last got.
    fetched: the partitions that it has ever asked for.
    """

    tallies: Tallies
    writes: Sequence[AppProduce]
    ended_us: int
    assigned: Mapping[str, Sequence[str]]
    fetched: Collection[str]

    def uses(self, library: str) -> bool:
        """Whether the instance uses this client library.

        A library gives its name in ApiVersions (KIP-511), or in its default client id.
        """
        frames = [tally.last for tally in self.tallies.values()]
        names = [f"{frame.header.client_id} {frame.message.get('client_software_name')}".lower() for frame in frames]
        names = [name.replace("confluent-kafka-python", "confluent-kafka") for name in names]  # not kafka-python
        return any(alias in name for name in names for alias in _ALIASES.get(library, [library.lower()]))

    def of(self, request: str) -> dict[str, Tally]:
        """Return the count and the last of the instance's requests to one Kafka API, by group or topic."""
        return {sender.subject: tally for sender, tally in self.tallies.items() if sender.request == request}

    def last_us(self, *requests: str) -> int:
        return max((tally.last_us for request in requests for tally in self.of(request).values()), default=0)

    def is_last(self, tally: Tally | None, *following: str) -> bool:
        """Whether the client has fallen silent after this request, and sent none of those that should follow it."""
        return tally is not None and self.last_us(*following) < tally.last_us < self.ended_us - _SILENCE_US

    @property
    def work(self) -> list[str]:
        """The instance's consumer groups and output topics."""
        return [*self.of("OffsetFetch"), *self.of("Produce")]


def _asks_old_leader(bug: Suspect, traffic: _Traffic) -> Suspect:
    since_us = max(traffic.last_us("Metadata") + _SILENCE_US, traffic.ended_us - _SILENCE_US)
    refused = [
        f"{topic['name']}-{partition['partition_index']}"
        for tally in traffic.of("ListOffsets").values()
        if tally.response is not None and tally.last_us > since_us
        for topic in tally.response["topics"]
        for partition in topic["partitions"]
        if partition.get("error_code") == errors.NOT_LEADER_OR_FOLLOWER
    ]
    return bug._replace(subjects=list(traffic.of("OffsetFetch")), partitions=refused) if refused else bug


def _has_sequence_gap(bug: Suspect, traffic: _Traffic) -> Suspect:
    last = {write.key: write for write in traffic.writes}
    refused = [write for write in last.values() if write.error == errors.OUT_OF_ORDER_SEQUENCE_NUMBER]
    # A new producer has ended the symptom.
    has_gap = any(write.time_us >= traffic.last_us("InitProducerId") for write in refused)
    return bug._replace(subjects=traffic.work) if has_gap else bug


def _keeps_failed_heartbeat(bug: Suspect, traffic: _Traffic) -> Suspect:
    groups = [
        group
        for group, tally in traffic.of("Heartbeat").items()
        if tally.response is not None
        and tally.response["error_code"] == errors.GROUP_AUTHORIZATION_FAILED
        and traffic.is_last(tally, "JoinGroup")
    ]
    return bug._replace(subjects=groups)


def _drops_offset_fetch(bug: Suspect, traffic: _Traffic) -> Suspect:
    """Look for a consumer that has never repeated a failed OffsetFetch.

    The application can send an OffsetFetch too, so a failed one is no sign unless the fetches have stopped.
    """
    groups, partitions = list[str](), list[str]()
    for name, tally in traffic.of("OffsetFetch").items():
        has_failed = tally.response is not None and any(group["error_code"] for group in tally.response["groups"])
        if not (has_failed and traffic.is_last(tally)):
            continue
        read = {topic for topic, fetch in traffic.of("Fetch").items() if fetch.last_us > tally.last_us + _SILENCE_US}
        unread = [
            partition
            for partition in traffic.assigned.get(name, ())
            if topic_of(partition) not in read or partition not in traffic.fetched
        ]
        if unread or not read:
            groups.append(name)
            partitions += unread
    return bug._replace(subjects=groups, partitions=partitions)


def _never_sends_offsets(bug: Suspect, traffic: _Traffic) -> Suspect:
    added = [
        tally for tally in traffic.of("AddOffsetsToTxn").values() if tally.response and not tally.response["error_code"]
    ]
    hangs = any(traffic.is_last(tally, "TxnOffsetCommit", "EndTxn", "InitProducerId") for tally in added)
    # A retry after a broken connection needs the coordinator in the same way.
    lost = [tally for tally in traffic.of("TxnOffsetCommit").values() if tally.response is None]
    hangs |= any(traffic.is_last(tally, "AddOffsetsToTxn", "EndTxn", "InitProducerId") for tally in lost)
    return bug._replace(subjects=traffic.work) if hangs else bug


def _forgets_request(bug: Suspect, traffic: _Traffic) -> Suspect:
    # The request may also be TxnOffsetCommit, which goes to the group's coordinator.
    is_searching = traffic.last_us("FindCoordinator") > traffic.last_us("AddOffsetsToTxn")
    if is_searching and (suspect := _never_sends_offsets(bug, traffic)).subjects:
        return suspect
    lookup = traffic.of("FindCoordinator").get("transaction")
    is_found = lookup is not None and lookup.response is not None and not lookup.response["error_code"]
    return bug._replace(subjects=traffic.work) if is_found and traffic.is_last(lookup, *_TRANSACTIONAL) else bug


def _began_new_epoch(bug: Suspect, traffic: _Traffic) -> Suspect:
    bumped = [
        write for write in traffic.writes if write.producer and write.producer[1] and write.transactional_id is None
    ]
    return bug._replace(subjects=sorted({topic_of(write.key) for write in bumped}))


def _had_failed_first_batch(bug: Suspect, traffic: _Traffic) -> Suspect:
    failed = [write for write in traffic.writes if write.error and write.producer and write.producer[2] == 0]
    return bug._replace(subjects=sorted({topic_of(write.key) for write in failed}))


def _had_failed_write(bug: Suspect, traffic: _Traffic) -> Suspect:
    return bug._replace(subjects=sorted({topic_of(write.key) for write in traffic.writes if write.error}))


_WATCHDOG = "Let a watchdog end the process"
_SIGNS: dict[Suspect, Callable[[Suspect, _Traffic], Suspect]] = {
    Suspect(
        "aiokafka-list-offsets",
        "aiokafka",
        "repeats ListOffsets at the old leader",
        "Lower metadata_max_age_ms",
        (rules.CONSUMER_PROGRESS.name,),
    ): _asks_old_leader,
    Suspect(
        "aiokafka-sequence-gap",
        "aiokafka",
        "uses up the sequence numbers of a failed batch",
        "Replace the producer after a failed send",
        _STALLS,
    ): _has_sequence_gap,
    Suspect(
        "aiokafka-heartbeat",
        "aiokafka",
        "raises the error of one heartbeat at each later poll",
        "Exit after GroupAuthorizationFailedError",
        (rules.CONSUMER_PROGRESS.name,),
    ): _keeps_failed_heartbeat,
    Suspect(
        "kafka-python-transaction",
        "kafka-python",
        "forgets a transactional request while it looks for the coordinator",
        _WATCHDOG,
        _STALLS,
    ): _forgets_request,
    Suspect(
        "librdkafka-offset-fetch",
        "librdkafka",
        "never fetches once an OffsetFetch has failed",
        _WATCHDOG,
        (rules.CONSUMER_PROGRESS.name,),
    ): _drops_offset_fetch,
    Suspect(
        "librdkafka-send-offsets", "librdkafka", "sends no TxnOffsetCommit after AddOffsetsToTxn", _WATCHDOG, _STALLS
    ): _never_sends_offsets,
    Suspect(
        "librdkafka-new-epoch",
        "librdkafka",
        "sends a written batch again under a new epoch",
        "Use transactions",
        (rules.TWICE.name, rules.REPEATED.name),
        needs_proof=True,
    ): _began_new_epoch,
    Suspect(
        "librdkafka-implicit-ack",
        "librdkafka",
        "reports a refused first batch as delivered when the next one succeeds",
        "Set max.in.flight=1",
        (rules.SKIPPED.name,),
    ): _had_failed_first_batch,
    Suspect(
        "kafkajs-sequence",
        "KafkaJS",
        "gives the sequence number of a failed send to another",
        "Await each send before the next",
        (rules.LOST.name, rules.TWICE.name, rules.REPEATED.name),
        needs_proof=True,
    ): _had_failed_write,
    Suspect(
        "sarama-sequence",
        "sarama",
        "reuses sequence numbers after a failed send",
        "Send one message at a time",
        (rules.LOST.name,),
        needs_proof=True,
    ): _began_new_epoch,
}
#: The exceptions by which a bug shows in the user's code.
_RAISED = {
    "aiokafka-sequence-gap": {"OutOfOrderSequenceNumber"},
    "aiokafka-heartbeat": {"GroupAuthorizationFailedError"},
}
BUG_IDS = [bug.name for bug in _SIGNS]


def read_bug_ids(texts: Iterable[str]) -> tuple[str, ...]:
    """Return the ids of the known client bugs that `--accept` names. Raises InputError."""
    names = [name.strip() for text in texts for name in text.split(",")]
    for name in names:
        if name not in BUG_IDS:
            raise InputError(f"--accept {name!r:.60}: there is no such known bug; {did_you_mean(name, BUG_IDS)}")
    return tuple(names)


def suspects_in(
    tallies: Tallies, events: Sequence[Event], ended_us: int, uncaught: Mapping[int, Collection[str]]
) -> list[Suspect]:
    """Return the known client bugs whose symptoms an application showed, each with the affected groups and topics.

    uncaught: by instance, the classes of the exceptions that have ended one of its threads or tasks. Such an exception
        may be the real cause of the symptoms. So a bug that is not known to raise it is not suspected, except for bugs
        with `needs_proof`, which the history must prove anyway.
    """
    answers = [
        event for event in events if isinstance(event, AppRequest) and event.type == OK and event.time_us <= ended_us
    ]
    writes = [
        event
        for event in events
        if isinstance(event, AppProduce) and event.type != INVOKE and event.client_id != OWN_CLIENT_ID
    ]
    suspects: dict[Suspect, Suspect] = {}
    for instance in sorted({sender.instance for sender in tallies}):
        instance_tallies = {sender: tally for sender, tally in tallies.items() if sender.instance == instance}
        its = [answer for answer in answers if answer.instance == instance]
        traffic = _Traffic(
            instance_tallies,
            [write for write in writes if write.instance == instance],
            ended_us,
            assigned={answer.key: answer.partitions for answer in its if isinstance(answer, AppAssignment)},
            fetched={answer.key for answer in its if isinstance(answer, AppFetch | AppWait)},
        )
        for bug, look in _SIGNS.items():
            is_ruled_out = not bug.needs_proof and set(uncaught.get(instance, ())) - _RAISED.get(bug.name, set())
            if not is_ruled_out and traffic.uses(bug.library) and (suspect := look(bug, traffic)).subjects:
                known = suspects.get(bug, bug)
                suspects[bug] = bug._replace(
                    subjects=[*known.subjects, *suspect.subjects], partitions=[*known.partitions, *suspect.partitions]
                )
    return list(suspects.values())
