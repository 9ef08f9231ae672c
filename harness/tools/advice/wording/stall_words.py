"""The part of the answer of `advise` that says what an open transaction and a rebalance cost.

`Stalls` has the times for which consumers stood still in simulations with the user's settings: after a producer crashed
in a transaction, and when a member of a group joined, left, crashed or stopped polling. Its `problems` say why a part
could not be measured.
"""

from typing import Any

from fencepost.harness.spec.release_defaults import Release
from fencepost.harness.tools.advice.failures.stalls import CRASH, JOIN, LEAVE, LIMIT_US, RESTART, STUCK, TIMEOUT, Stalls

_CLEANUP = "transaction.abort.timed.out.transaction.cleanup.interval.ms"
_VERIFICATION = "transaction.partition.verification.enable"
#: The releases that brought transactions (KIP-98) and their verification (KIP-890).
_SINCE, _VERIFIED_SINCE = (0, 11), (3, 6)


def stall_lines(stalls: Stalls, release: Release) -> list[tuple[str, str]]:
    """Return (case, sentences) pairs."""
    return [*(_transactions(stalls, release) if release.version >= _SINCE else ()), *_rebalances(stalls)]


def stall_data(stalls: Stalls) -> dict[str, Any]:
    """Return the JSON field `stalls`. A case is null if it was not measured, and at most `limit_seconds`."""
    seconds = {case: round(time_us / 1_000_000, 1) for case, time_us in stalls.times_us.items()}
    return {
        "transaction_seconds": {case: seconds.get(case) for case in (TIMEOUT, RESTART)},
        "rebalance_seconds": {case: seconds.get(case) for case in (JOIN, LEAVE, CRASH, STUCK)},
        "limit_seconds": LIMIT_US // 1_000_000,
        "not_measured": stalls.problems,
    }


def _transactions(stalls: Stalls, release: Release) -> list[tuple[str, str]]:
    if "transactions" in stalls.problems:
        return [("timeout", f"Not measured: {stalls.problems['transactions']}.")]
    times_us, settings = stalls.times_us, stalls.properties
    lines = [
        (
            "timeout",
            (
                "A producer that crashes in a transaction blocks read_committed consumers of its partitions for "
                f"{_time(times_us[TIMEOUT])}: transaction.timeout.ms={stalls.timeout_us // 1000}, plus up to "
                f"{_time(int(settings[_CLEANUP]) * 1000)} until the coordinator's next check. A restart with the same "
                f"transactional.id ends that in {_time(times_us[RESTART])}."
            ),
        )
    ]
    if release.version < _VERIFIED_SINCE or settings[_VERIFICATION] == "false":
        why = f"{_VERIFICATION}=false" if release.version >= _VERIFIED_SINCE else "Kafka before 3.6"
        lines.append(
            (
                "hanging",
                (
                    f"With {why}, a delayed batch can open a transaction that no coordinator knows. "
                    "No timeout ends it: it blocks these consumers until the same producer's next transaction there, "
                    "or an operator aborts it."
                ),
            )
        )
    else:
        lines.append(("hanging", f"{_VERIFICATION}=true prevents the hanging transactions that no timeout ends."))
    return lines


def _rebalances(stalls: Stalls) -> list[tuple[str, str]]:
    if "groups" in stalls.problems:
        return [("groups", f"Not measured: {stalls.problems['groups']}.")]
    times_us, settings = stalls.times_us, stalls.properties
    is_classic = settings.get("group.protocol", "classic").lower() == "classic"
    session = "session.timeout.ms" if is_classic else "group.consumer.session.timeout.ms"
    others = (
        f"stops the others' partitions for {_time(times_us[STUCK])}" if times_us[STUCK] else "does not stop the others"
    )
    return [
        (
            "groups",
            (
                f"A partition is not read for {_time(times_us[JOIN])} when a member joins, "
                f"{_time(times_us[LEAVE])} when its owner leaves, "
                f"and {_time(times_us[CRASH])} when its owner crashes ({session}={settings[session]}). "
                f"A member that does not poll during a rebalance {others} "
                f"(max.poll.interval.ms={settings['max.poll.interval.ms']})."
            ),
        )
    ]


def _time(time_us: int) -> str:
    if time_us >= LIMIT_US:
        return f"at least {LIMIT_US // 60_000_000} minutes"
    if time_us < 100_000:
        return "less than 0.1 s"
    return f"{time_us / 1_000_000:.1f} s" if time_us < 9_950_000 else f"{round(time_us / 1_000_000)} s"
