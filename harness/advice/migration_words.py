"""The steps of a migration in words: what is done, what strikes worst, and the way back."""

from typing import Any, NamedTuple

from fencepost.harness.advice.migration import MigrationAdvice, Strike
from fencepost.harness.compare.migration import STEPS
from fencepost.harness.text.words import count
from fencepost.histories.durations import measured_duration


class Step(NamedTuple):
    """does: what the operator does, or the cluster. back: how to be on ZooKeeper again once this step is done."""

    does: str
    back: str


WORDS = {
    "start": Step("start the controllers", "stop them again"),
    "enable": Step("restart the brokers, migration enabled", "stop the controllers, restart the brokers as they were; "
                   "after the last broker, as from step 3"),
    "take-over": Step(
        "the quorum takes over", "stop the controllers, the active one last, set /controller_epoch above "
        "kraft_controller_epoch in /migration if it is lower, delete /controller and /migration at once, restart the "
        "brokers as they were"),
    "restart": Step(
        "restart the brokers in KRaft mode", "restart them as in step 2, then go back as from step 3"),
    "finalise": Step("restart the controllers, migration disabled", "none"),
}


def worst(strikes: tuple[Strike, ...]) -> str:
    """The worst strike: "a broker dies: partitions without a leader for 18 s"."""
    if not strikes or not strikes[0].harm_us:
        return "nothing is away if one node dies"
    strike = strikes[0]
    what = "partitions have no leader" if strike.leaderless_us == strike.harm_us else "metadata stands still"
    lasts = "until it is back" if strike.until_back else f"for {measured_duration(strike.harm_us)}"
    return f"{strike.who} dies: {what} {lasts}"


def totals(advice: MigrationAdvice) -> str:
    """What is away if nothing fails."""
    figures = advice.figures_us
    return (f"metadata stands still for {measured_duration(figures['frozen'])}, a partition has no leader for at most "
            f"{measured_duration(figures['leaderless'])}")


def sizes(advice: MigrationAdvice) -> str:
    """How large the cluster is: "60 partitions of 6 topics"."""
    return f"{count(advice.partitions, 'partition')} of {count(advice.topics, 'topic')}"


def basis(advice: MigrationAdvice) -> str:
    """What the figures were taken from."""
    if advice.measured == (advice.partitions,):
        return "from a simulation with all partitions"
    first, last = advice.measured
    return f"by a straight line through {first:,} and {last:,} partitions, which were simulated"


def to_data(advice: MigrationAdvice) -> dict[str, Any]:
    """For programs."""
    return {
        "partitions": advice.partitions, "topics": advice.topics, "simulated_partitions": list(advice.measured),
        **{f"{name}_us": advice.figures_us[name] for name in ("total", "frozen", "leaderless")},
        "steps": [
            {"step": step, "does": WORDS[step].does, "takes_us": advice.figures_us[step], "way_back": WORDS[step].back,
             "strikes": [strike._asdict() for strike in advice.strikes[step]]} for step in STEPS]}
