"""Sequences of steps for a group of the consumer protocol: some by name, and a Hypothesis strategy."""

from hypothesis import strategies as st
from steps.consumer_group import (
    ASSIGNED,
    BOTH,
    FORMER,
    JOIN,
    LEAVE,
    NOTHING,
    ORDERS,
    STATIC_LEAVE,
    Classic,
    ConsumerBeat,
    DeleteGroup,
    MemberCommit,
    MemberFetch,
    Step,
    join,
)

REVOKING: tuple[Step, ...] = (join("a"), join("b"), ConsumerBeat("a"))
SHARED: tuple[Step, ...] = (*REVOKING, ConsumerBeat("a", owned=ASSIGNED), ConsumerBeat("b"))
STATIC_LEFT: tuple[Step, ...] = (join("a", instance="s"), ConsumerBeat("a", STATIC_LEAVE, instance="s"))
UPGRADED: tuple[Step, ...] = (Classic("i", "join"), Classic("i", "sync"), join("a"))
MIXED: tuple[Step, ...] = (*UPGRADED, *(Classic("i", request) for request in ("heartbeat", "rejoin", "sync")))

NAMED: dict[str, tuple[Step, ...]] = {
    "a partition moves in three heartbeats": (*SHARED, ConsumerBeat("b", LEAVE), ConsumerBeat("a")),
    "a list with the partition confirms nothing": (*REVOKING, ConsumerBeat("a", owned=FORMER), ConsumerBeat("b")),
    "a late join confirms a revocation": (*REVOKING, join("a"), ConsumerBeat("b")),
    "a partition returns": (*REVOKING, ConsumerBeat("b", LEAVE), ConsumerBeat("a", owned=ASSIGNED)),
    "the epoch stays between two revocations": (
        *REVOKING,
        join("c"),
        ConsumerBeat("a", owned=ASSIGNED),
        ConsumerBeat("c"),
        MemberCommit("a", partition=2),
    ),
    "wrong epochs": (
        *SHARED,
        ConsumerBeat("a", -1, owned=ASSIGNED),
        ConsumerBeat("a", -1),
        ConsumerBeat("a", -1, owned=FORMER),
        ConsumerBeat("a", 1),
        ConsumerBeat("c"),
        ConsumerBeat("c", LEAVE),
    ),
    "a subscription changes": (
        join("a", BOTH),
        ConsumerBeat("a", topics=ORDERS),
        ConsumerBeat("a", owned=ASSIGNED),
        join("b"),
        ConsumerBeat("a"),
        ConsumerBeat("a", topics=("clicks",)),
        ConsumerBeat("a", owned=ASSIGNED),
    ),
    "invalid requests": (
        ConsumerBeat("a"),
        ConsumerBeat("a", JOIN),
        ConsumerBeat("a", JOIN, ORDERS),
        ConsumerBeat("a", STATIC_LEAVE),
        ConsumerBeat("a", JOIN, ORDERS, NOTHING, assignor="other"),
        join("a", ()),
        join("b", ("nowhere",)),
    ),
    "commits and fetches": (
        MemberCommit("a"),
        *SHARED,
        MemberCommit("a"),
        MemberCommit("a", -1),
        MemberCommit("a", -1, 2),
        MemberCommit("a", 0, 2),
        MemberCommit("a", 1),
        MemberCommit("b", -1, 2),
        MemberCommit("c"),
        MemberCommit("a", knows_member_epochs=False),
        MemberCommit("a", LEAVE),
        MemberFetch("a"),
        MemberFetch("a", -1),
        MemberFetch("c"),
    ),
    "a static member is replaced": (
        *STATIC_LEFT,
        join("b", instance="s"),
        ConsumerBeat("a", instance="s"),
        join("c", instance="s"),
        join("b", instance="s"),
        ConsumerBeat("b", LEAVE, instance="s"),
    ),
    "a static member returns": (*STATIC_LEFT, ConsumerBeat("a", instance="s"), join("a", BOTH, "s")),
    "an upgrade and a downgrade": (
        *MIXED,
        ConsumerBeat("a"),
        MemberCommit("i"),
        MemberCommit("i", -1, 2),
        ConsumerBeat("a", LEAVE),
        ConsumerBeat("a"),
        Classic("i", "heartbeat"),
        Classic("i", "rejoin"),
        Classic("i", "sync"),
    ),
    "a cooperative member revokes": (
        join("a"),
        Classic("i", "join"),
        Classic("i", "sync"),
        ConsumerBeat("a"),
        ConsumerBeat("a", owned=ASSIGNED),
        Classic("i", "heartbeat"),
        Classic("i", "rejoin"),
        Classic("i", "sync"),
        join("b"),
        Classic("i", "rejoin", owned=ASSIGNED),
        Classic("i", "sync"),
        Classic("i", "heartbeat"),
        Classic("i", "rejoin", owned=ASSIGNED),
        Classic("i", "leave"),
    ),
    "a downgrade by a replacement": (*STATIC_LEFT, Classic("s", "join"), Classic("s", "sync")),
    "one with other topics": (*STATIC_LEFT, Classic("s", "join", BOTH), Classic("s", "sync")),
    "an upgrade by a replacement": (Classic("s", "join"), Classic("s", "sync"), join("a", instance="s")),
    "an empty group": (
        join("a"),
        DeleteGroup(),
        ConsumerBeat("a", LEAVE),
        MemberCommit("a", LEAVE),
        Classic("i", "join"),
        Classic("i", "leave"),
        join("a"),
        ConsumerBeat("a", LEAVE),
        DeleteGroup(),
        join("a"),
    ),
}

_members = st.sampled_from("aabbc")
_topics = st.sampled_from((ORDERS, ORDERS, BOTH, ("clicks",)))
_epochs = st.sampled_from((0, 0, 0, 0, -1, 1))
_owned = st.sampled_from((None, ASSIGNED, ASSIGNED, FORMER))
_steps = st.one_of(
    st.builds(join, _members, _topics),
    st.builds(ConsumerBeat, _members, _epochs, st.none(), _owned, st.none(), st.none()),
    st.builds(ConsumerBeat, _members, st.just(0), st.none(), _owned, st.none(), st.none()),
    st.builds(ConsumerBeat, _members, st.sampled_from((0, 0, LEAVE)), _topics, _owned, st.none(), st.none()),
    st.builds(MemberCommit, _members, _epochs, st.integers(0, 2), st.just(True)),
    st.builds(
        Classic,
        st.just("i"),
        st.sampled_from(("join", "rejoin", "sync", "heartbeat", "leave")),
        _topics,
        st.sampled_from((NOTHING, ASSIGNED)),
    ),
)

SEQUENCES = st.tuples(st.sampled_from(((), REVOKING, SHARED, MIXED)), st.lists(_steps, min_size=1, max_size=16)).map(
    lambda parts: (*parts[0], *parts[1])
)
