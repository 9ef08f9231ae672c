"""Counts acknowledged writes, elections and the like directly from the history, independently of the checkers.

The counts show whether the checkers have accounted for every write, and how hard each claim was tested.
A *challenge* is an event that could have broken a claim, such as a change of leader after a record was acknowledged.

Every record and offset commit that a client had acknowledged must be accounted for by the checker that compares:

    acknowledged = read back + lost + waived

Example: clients have 271 records acknowledged, and each final read is empty. Nothing explains 271 records, so the
claim stays open.
"""

from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from itertools import pairwise

from fencepost.checkers.core.claims import APPLICATION, Claim, ClaimId, ClaimKind, Claims, Count
from fencepost.checkers.core.gaps import Gap, GapKind
from fencepost.checkers.core.observations import ABORTED_ON_PURPOSE, NEVER, acknowledged_records
from fencepost.checkers.core.rule import KRAFT
from fencepost.checkers.kafka.application.header import ApplicationHeader
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import FAIL, OK, Event
from fencepost.histories.group_partitions import OFFSETS_TOPIC, TRANSACTIONS_TOPIC
from fencepost.histories.header import Header
from fencepost.histories.seen_epochs import FENCING_ERRORS, FencedEpoch
from fencepost.histories.text.plurals import count
from fencepost.histories.vocabulary.declaration import Declared

#: The events of a history by their names.
ByKind = Mapping[str, Sequence[Event]]

_ACCOUNTED = (Count.READ_BACK, Count.LOST, Count.EXPECTED_LOSSES, Count.EXPIRED, Count.NOT_READ)
_THINGS = {ClaimKind.ACKNOWLEDGED_RECORDS: "record", ClaimKind.COMMITTED_OFFSETS: "offset commit"}
#: Every cluster has these, so a result also says which of them were not tried.
MAIN_EPOCHS = (
    FencedEpoch.CONTROLLER,
    FencedEpoch.BROKER,
    FencedEpoch.LEADER,
    FencedEpoch.CONSUMER,
    FencedEpoch.PRODUCER,
)


def by_kind(events: Sequence[Event]) -> ByKind:
    """Group the events of a history by their names."""
    grouped: dict[str, list[Event]] = {}
    for event in events:
        grouped.setdefault(event.f, []).append(event)
    return grouped


def all_of[E: Declared](events: ByKind, kind: type[E]) -> Iterator[E]:
    """Yield the events of one class, in their order."""
    return (event for event in events.get(kind.F, ()) if isinstance(event, kind))


def audit(header: Header, events: ByKind, claims: Claims) -> None:
    """Count what clients had acknowledged, and leave open each claim whose counts do not balance."""
    if header.application is None:  # Fencepost's own clients
        records = sum(map(acknowledged_records, [*all_of(events, ev.Produce), *all_of(events, ev.Txn)]))
        commits = sum(event.type == OK and event.offsets != {} for event in all_of(events, ev.CommitOffsets))
        commits += sum(event.type == OK and bool(event.offsets) for event in all_of(events, ev.Txn))
        for kind, number in ((ClaimKind.ACKNOWLEDGED_RECORDS, records), (ClaimKind.COMMITTED_OFFSETS, commits)):
            if number:
                claims[ClaimId(kind)].count(Count.ACKNOWLEDGED, number)
    elif header.client is None:  # a user's program, and not the test of a client library
        _audit_application(ApplicationHeader.of(header), events, claims)
    for claim in claims.values():
        acknowledged, accounted = claim.counts[Count.ACKNOWLEDGED], sum(claim.counts[what] for what in _ACCOUNTED)
        if acknowledged != accounted and not claim.gaps:
            things = count(acknowledged, f"acknowledged {_THINGS.get(claim.kind, 'write')}")
            words = f"the counts do not balance: {things}, but {accounted:,} read back, lost or waived"
            claim.leave_open(Gap(GapKind.UNSETTLED, words))


def _audit_application(app_header: ApplicationHeader, events: ByKind, claims: Claims) -> None:
    """Leave the claim open if the application had writes acknowledged, but the checker counted none.

    Because of retries, only the checker can know the exact number.
    """
    has_written = any(
        event.type == OK
        and event.client_id != app_header.own_client
        and app_header.first_event <= event.index < app_header.last_event
        for event in all_of(events, ev.AppProduce)
    )
    claim = claims.get(ClaimId(ClaimKind.ACKNOWLEDGED_RECORDS, APPLICATION))
    if has_written and claim is not None and not claim.counts[Count.ACKNOWLEDGED]:
        claim.leave_open(Gap(GapKind.UNSETTLED, "the application's writes were acknowledged, but none was checked"))


def count_challenges(header: Header, events: ByKind, claims: Claims) -> None:
    """Add to each claim how often something happened that could have broken it."""
    claim = claims.get
    elected = _elected(events)
    # A lone controller is elected again after each restart, and never has a rival.
    contested = 0 if len(_candidates(header)) == 1 and len(set(elected)) <= 1 else len(elected)
    _add(claim(ClaimId(ClaimKind.SINGLE_CONTROLLER)), Count.ELECTIONS, contested)
    _count_spare_nodes(header, claims)
    failovers = sum(before != after for before, after in pairwise(elected))
    refused = _refused_requests(header, events)
    if not failovers and (header.is_tapped or not header.is_real_kafka):
        # A first election can be repeated, but that deposes nobody.
        refused[FencedEpoch.QUORUM] += refused[FencedEpoch.CONTROLLER]
        refused[FencedEpoch.CONTROLLER] = 0
    if (fencing := claim(ClaimId(ClaimKind.EPOCH_FENCING))) is not None:
        fencing.stale_requests.update(refused)
    transactions = [event.type for event in all_of(events, ev.Txn)]
    _add(claim(ClaimId(ClaimKind.TRANSACTIONS)), Count.COMMITTED, transactions.count(OK))
    _add(claim(ClaimId(ClaimKind.TRANSACTIONS)), Count.ABORTED, transactions.count(FAIL))
    restarts = len(events.get(ev.NodeStarted.F, ())) - len({event.node for event in all_of(events, ev.NodeStarted)})
    for kind in (ClaimKind.SINGLE_CONTROLLER, ClaimKind.METADATA_CONSISTENCY):
        _add(claim(ClaimId(kind)), Count.FAILOVERS, failovers)
    _add(claim(ClaimId(ClaimKind.METADATA_CONSISTENCY)), Count.RESTARTS, restarts)
    leaders = _leader_changes(events)
    written = _first_records(events)
    coordinators = _coordinator_changes(events, leaders, _first_commits(events))
    expired = len(events.get(ev.GroupMemberExpired.F, ())) + sum(
        callback.how == "lost" for callback in all_of(events, ev.ConsumerRebalanced)
    )
    disturbed = sum(transaction.error not in (None, ABORTED_ON_PURPOSE) for transaction in all_of(events, ev.Txn))
    disturbed += sum(event.key.startswith(TRANSACTIONS_TOPIC) for event in leaders)
    for kind, challenges in (
        (ClaimKind.PROCEDURE, len(events.get(ev.StepBegan.F, ()))),
        (ClaimKind.SINGLE_CONTROLLER, failovers),
        (ClaimKind.EPOCH_FENCING, sum(refused[kind] for kind in MAIN_EPOCHS)),
        (ClaimKind.METADATA_CONSISTENCY, failovers + restarts + len(leaders)),
        (ClaimKind.ACKNOWLEDGED_RECORDS, sum(leader.index > written.get(leader.key, NEVER) for leader in leaders)),
        (ClaimKind.REPLICATED_LOGS, failovers + restarts + len(leaders)),
        (ClaimKind.COMMITTED_OFFSETS, coordinators),
        (ClaimKind.TRANSACTIONS, disturbed),
        (ClaimKind.CONSUMER_GROUPS, coordinators + expired),
        (ClaimKind.SHARE_GROUPS, len(leaders) + restarts),
        (ClaimKind.RECOVERY, sum(claim.counts[Count.INJECTED] for claim in claims.values()) or restarts),
    ):
        _add(claim(ClaimId(kind)), Count.CHALLENGES, challenges)


def _candidates(header: Header) -> Sequence[int]:
    """Return the nodes that can be the controller when the run begins."""
    return header.controllers if header.mode == KRAFT else [*header.controllers, *header.brokers]


def _count_spare_nodes(header: Header, claims: Claims) -> None:
    electable = Count.SPARE_CONTROLLERS if header.mode == KRAFT else Count.SPARE_BROKERS
    for kind, what, nodes in (
        (ClaimKind.SINGLE_CONTROLLER, electable, _candidates(header)),
        (ClaimKind.ACKNOWLEDGED_RECORDS, Count.SPARE_BROKERS, header.brokers),
    ):
        if nodes:
            _add(claims.get(ClaimId(kind)), what, len(nodes) - 1)


def _add(claim: Claim | None, what: Count, number: int) -> None:
    if claim is not None:
        claim.count(what, number)


def _elected(events: ByKind) -> list[int]:
    """Return the winner of each controller election. Real servers show only the leaders of the quorum's epochs."""
    if claimed := [event.node for event in all_of(events, ev.ControllerClaimed)]:
        return claimed
    leaders = {event.leader_epoch: event.node for event in all_of(events, ev.RaftState) if event.state == "leader"}
    return [node for _, node in sorted(leaders.items())]


def _refused_requests(header: Header, events: ByKind) -> dict[str, int]:
    """Count the stale requests that nodes have refused, for each kind of epoch."""

    def refusals(*kinds: type[Declared]) -> Counter[str]:
        refused = (event for kind in kinds for event in all_of(events, kind) if event.error in FENCING_ERRORS)
        return Counter(FENCING_ERRORS[event.error].value for event in refused)

    # The transport sees all requests between servers. Some of them are events too, and older histories have only those.
    of_servers = Counter(header.refused_requests)
    if not header.is_tapped:  # Whole Kafka's events include Raft's refusals, whose error is that of a partition.
        of_servers |= refusals(ev.RequestFenced, ev.AlterPartition, ev.BrokerHeartbeat)
    refused = of_servers + refusals(ev.StaleRequest) | refusals(ev.GroupResponse, ev.TxnResponse)
    return {kind.value: refused[kind] for kind in FencedEpoch}


def _leader_changes(events: ByKind) -> list[ev.LeaderStart | ev.LeaderSeen]:
    """Return the events that show a partition with another leader than before."""
    changes: list[ev.LeaderStart | ev.LeaderSeen] = []
    newest: dict[str, ev.LeaderStart | ev.LeaderSeen] = {}
    reports: list[ev.LeaderStart | ev.LeaderSeen] = [*all_of(events, ev.LeaderStart), *all_of(events, ev.LeaderSeen)]
    for event in reports:
        before = newest.setdefault(event.key, event)
        if event.leader_epoch > before.leader_epoch:
            newest[event.key] = event
            if event.node != before.node:
                changes.append(event)
    return changes


def _first_records(events: ByKind) -> dict[str, int]:
    """Return the index of each partition's first acknowledgement."""
    written = [(event.index, event.key) for event in all_of(events, ev.Produce) if event.type == OK]
    written += [
        (transaction.index, key)
        for transaction in all_of(events, ev.Txn)
        if transaction.type == OK
        for key, _, _ in transaction.sends
    ]
    return {key: index for index, key in sorted(written, reverse=True)}


def _first_commits(events: ByKind) -> dict[str, int]:
    """Return the index of the first accepted commit in each partition of __consumer_offsets."""
    accepted: list[ev.OffsetsAccepted] = [
        *all_of(events, ev.OffsetCommitAccepted),
        *all_of(events, ev.TxnOffsetsAccepted),
    ]
    accepted.sort(key=lambda event: -event.index)
    return {event.partition: event.index for event in accepted if event.store != ev.ZOOKEEPER}


def _coordinator_changes(events: ByKind, leaders: Sequence[Event], committed: Mapping[str, int]) -> int:
    """Count the new coordinators after a commit. Real brokers do not show which partition stores a group's offsets."""
    if committed:
        return sum(load.index > committed.get(load.key, NEVER) for load in all_of(events, ev.CoordinatorLoaded))
    commits = [
        *all_of(events, ev.CommitOffsets),
        *(transaction for transaction in all_of(events, ev.Txn) if transaction.offsets),
    ]
    first = min((event.index for event in commits if event.type == OK), default=NEVER)
    return sum(event.index > first and str(event.key).startswith(OFFSETS_TOPIC) for event in leaders)
