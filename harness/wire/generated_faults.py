"""Generates faults of the protocol for a campaign against an application.

Such a fault changes how a broker answers a real client: with an error, throttled, with stale metadata, or by ending a
connection, a login or a fetch session. Only those are generated that the application's own requests can meet.
"""

from collections.abc import Collection, Mapping, Sequence
from dataclasses import replace

from fencepost.harness.wire.broker.fetch_sessions import SESSION_ERRORS
from fencepost.harness.wire.requests import APIS
from fencepost.histories.fault_traits import Trait, kinds_with
from fencepost.nemesis.core.faults import Fault
from fencepost.nemesis.core.targets import RandomSource
from fencepost.nemesis.kinds.protocol import (
    CloseIdle,
    EvictFetchSessions,
    ExpireLogin,
    Fail,
    RefuseLogin,
    StaleMetadata,
)

#: Those that are generated. Like a final error, a refused login may rightly end a program.
PROTOCOL_KINDS = tuple(kind for kind in kinds_with(Trait.MEETS_REQUESTS) if kind != RefuseLogin.name)

_THROTTLES_US = (1_000, 5_000, 50_000, 300_000, 1_000_000)
_IDLE_TIMES_US = (20_000, 100_000, 600_000)
_LIFETIMES_US = (2_000_000, 5_000_000)
#: The requests that carry records get most errors, because their handling has the most state.
_WEIGHTS = {"Produce": 4, "Fetch": 2, "ShareFetch": 2}
#: After another fault, so do those with which a client finds its brokers and its position again.
_RECOVERY_WEIGHTS = {"Produce": 4, "Metadata": 4, "FindCoordinator": 4, "OffsetForLeaderEpoch": 2, "OffsetFetch": 2}
#: An error that is given only a few times waits so long for its request, which may be a rare one.
_PATIENCE_US = 8_000_000


def kafka_errors() -> dict[str, list[tuple[str, bool]]]:
    """Return the errors that may be generated for each request, each with whether the request takes effect first."""
    return {
        api.title: [*((error, False) for error in api.errors.before), *((error, True) for error in api.errors.after)]
        for _, api in sorted(APIS.items())
        if api.errors.before
    }


def protocol_faults(
    rng: RandomSource,
    fault: Fault,
    used: Collection[str],
    partitions: Sequence[str],
    follows_fault: bool = False,
    has_fetch_sessions: bool = False,
) -> list[Fault]:
    """Return a fault of one of `PROTOCOL_KINDS` with those that it needs; none if the application cannot meet it.

    fault: its kind, its start and its duration.
    used: the requests that the application sends, such as `offset_commit`.
    partitions: those that it uses.
    follows_fault: clients will be recovering from another fault.
    has_fetch_sessions: its consumers use them.
    """
    kind = fault.kind
    titles = [api.title for _, api in sorted(APIS.items()) if api.name in used]
    if kind == Fail.name:
        # A consumer sends this one only after a leader change, which a run without faults does not have.
        if follows_fault and "Fetch" in titles:
            titles.append("OffsetForLeaderEpoch")
        return _failure(rng, fault, titles, _RECOVERY_WEIGHTS if follows_fault else _WEIGHTS, has_fetch_sessions)
    if kind == EvictFetchSessions.name:
        return [_few_times(rng, fault)] if has_fetch_sessions else []
    if kind == CloseIdle.name:
        return [replace(fault, delay_us=rng.choice(_IDLE_TIMES_US))]
    if kind == ExpireLogin.name:
        return [replace(fault, delay_us=rng.choice(_LIFETIMES_US))] if "SaslHandshake" in titles else []
    if kind == StaleMetadata.name:
        return _stale_metadata(rng, fault, partitions) if partitions else []
    # The remaining kind is `throttle`: of all requests, or only of Produce or of Fetch.
    request = rng.choice([None, *(title for title in titles if title in _WEIGHTS)])
    return [replace(fault, delay_us=rng.choice(_THROTTLES_US), request=request)]


def _failure(
    rng: RandomSource, fault: Fault, titles: list[str], weights: Mapping[str, int], has_fetch_sessions: bool
) -> list[Fault]:
    """Choose a request and an error for a `fail` fault. `realistic` spares requests that could not get that error."""
    errors = kafka_errors()
    weighted = [(title, weights.get(title, 1)) for title in titles if title in errors]
    if not weighted:
        return []
    request = rng.weighted(weighted)
    possible = [error for error in errors[request] if has_fetch_sessions or error[0] not in SESSION_ERRORS]
    error, is_applied = rng.choice(possible)
    fault = _few_times(rng, fault)
    # A client has most to get right if one leader fails while the others succeed.
    if request in _WEIGHTS and rng.chance(1, 3):
        fault = replace(fault, target="broker")
    return [replace(fault, request=request, error=error, applied=is_applied, realistic=True)]


def _few_times(rng: RandomSource, fault: Fault) -> Fault:
    """Return the fault. With probability 1/2, it ends after it has hit one to three requests."""
    return replace(fault, times=rng.between(1, 3), duration_us=_PATIENCE_US) if rng.chance(1, 2) else fault


def _stale_metadata(rng: RandomSource, fault: Fault, partitions: Sequence[str]) -> list[Fault]:
    """Return faults in which a leader shuts down, while one broker or all still name it as the leader."""
    partition = rng.choice(partitions)
    stale = replace(fault, target=f"follower {partition}") if rng.chance(1, 2) else fault
    return [stale, replace(fault, kind="shutdown", target=f"leader {partition}")]
