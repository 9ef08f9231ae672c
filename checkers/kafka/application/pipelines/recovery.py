"""Checks that the input after the faults fares as the input before them did.

The *route* of an input is the topic that has its output, or else its outcome. A *control* is a run without faults that
has got the same input.

*SameOutcome.* Example: after one failed write, a service sends each record to the dead letters, or answers each
request with 503. The rule compares the routes of the last fed inputs with those before the faults. If they differ,
`exec` makes a control: a run without faults and with the same input. If that ends alike, the cause is the service's
own routing or state. Otherwise the feed goes on beyond the recovery timeout, in a repeated run if necessary.
The service is blamed if its last inputs then take a route that the control's do not, no longer take one, or take one
far more often. Without a control, as in a fixture, the run is UNKNOWN.
"""

from collections import Counter
from collections.abc import Iterator, Sequence
from typing import NamedTuple

from fencepost.checkers.core.gaps import Gap, GapKind
from fencepost.checkers.core.outcomes import Outcome
from fencepost.checkers.kafka.application.pipelines.account import Account
from fencepost.checkers.kafka.application.progress import ApplicationProgress
from fencepost.checkers.kafka.guarantees.damage import Damage, Party
from fencepost.histories.event import Event
from fencepost.histories.text import flags
from fencepost.histories.text.durations import rough_duration
from fencepost.histories.text.plurals import count

_ACCEPTED = "accepted"
#: So many of the last inputs are compared.
_FEWEST, _MOST = 5, 100
#: An input that came later than this before a fault may have met it.
_IN_WORK_US = 500_000
#: A route's share must change by this much to be worth a control.
_SHARE = 0.2
#: The square of the standard errors by which two shares must differ for a blame, so that random routing gets none.
_CHI_SQUARED = 16


class Routed(NamedTuple):
    """When an input came, and where it went: an output topic, or an outcome such as "refused"."""

    time_us: int
    route: str


class Flow(NamedTuple):
    """The inputs of a pipeline, or the HTTP requests, in the order in which they came.

    name: identifies the flow, so that it can be found in the run without faults.
    source: how messages name the inputs, such as by their topic.
    main_route: where inputs are assumed to go normally, if no input came before the faults.
    alternatives: the outputs among which the service chooses at random.
    """

    name: str
    source: str
    main_route: str
    inputs: Sequence[Routed]
    alternatives: Sequence[str] = ()

    @property
    def routes(self) -> list[str]:
        return [routed.route for routed in self.inputs]


def flows_of(accounts: Sequence[Account], progress: ApplicationProgress) -> Iterator[Flow]:
    """Yield the test input of each pipeline in its order, with where each record or request went.

    Only Fencepost's own input counts, because no other can be repeated in a run without faults.
    """
    app_header = progress.reader.app_header
    if app_header.expect != "each" or not (app_header.fed or app_header.requests):
        return
    if app_header.requests:
        answers = [
            Routed(time_us, Outcome.REFUSED if name is None else _ACCEPTED) for time_us, name in app_header.requests
        ]
        yield Flow("requests", "the HTTP feed", _ACCEPTED, answers)
    requested_us = {name: time_us for time_us, name in app_header.requests}
    for account in accounts:
        sides, inputs = account.sides, []
        for entry in account.entries:
            time_us = requested_us.get(entry.name) if entry.record is None else entry.record.send.sent.time_us
            is_settled = entry.outcome is not Outcome.PENDING and (entry.outputs or entry.is_unexplained)
            if time_us is not None and is_settled and entry.name not in sides.exempt:
                inputs.append(Routed(time_us, _written_to(entry.topic) if entry.outputs else entry.outcome))
        source = sides.source + app_header.of_services(sides.pipeline.instances)
        main = _written_to(next(iter(sides.pipeline.sinks), sides.sink))
        yield Flow(
            sides.pipeline.name,
            source,
            main,
            sorted(inputs, key=lambda routed: routed.time_us),
            list(map(_written_to, sides.alternatives)),
        )


def _written_to(topic: str) -> str:
    return f"written to {topic}"


def change_in(flow: Flow, progress: ApplicationProgress, end: Event) -> Damage | Gap | None:
    """Return a finding if the inputs after the faults go elsewhere than before, or what is needed to decide that."""
    app_header = progress.reader.app_header
    began_us = min(
        (fault.event.time_us for fault in progress.reader.faults.values()), default=app_header.disturbed_us or 0
    )
    healed_us = max(progress.healed_us, app_header.disturbed_us or 0)
    before = [routed.route for routed in flow.inputs if routed.time_us < began_us - _IN_WORK_US] or [flow.main_route]
    overdue = sum(routed.time_us >= healed_us + progress.limit_us for routed in flow.inputs)
    has_had_time = overdue >= _FEWEST
    number = overdue if has_had_time else max(_FEWEST, sum(routed.time_us > healed_us for routed in flow.inputs) // 2)
    last = flow.routes[-min(_MOST, number) :]
    if not last or not _still_differs(last, before) or _is_by_chance(last, flow):
        return None
    what = f"of the last {count(len(last), 'input')} of {flow.source}, {_words(last)}"
    if not (control := (app_header.control or {}).get(flow.name)):
        why = "only a valid run of `fencepost exec` with the same input and no faults can show whether that is right"
        return Gap(GapKind.NEEDS_CONTROL, f"{what}, unlike before the faults; {why}")
    usual, limit = control[-len(last) :], rough_duration(progress.limit_us)
    if not has_had_time and _still_differs(last, usual):
        why = (
            f"so it was not seen to recover; it has {limit} for that ({flags.RECOVER_WITHIN}), "
            "and needs input for so long"
        )
        return Gap(GapKind.NEEDS_TIME, f"{what}, unlike in a run without faults, {why}")
    if not has_had_time or not _is_beyond_chance(last, control):
        return None
    if app_header.environment_gap:
        return Gap(GapKind.ENVIRONMENT, f"{what}, but {app_header.environment_gap}")
    return Damage(
        f"The service had not recovered {limit} after the faults: {what}",
        Party.APPLICATION.blamed(
            f"of the same input in a run without faults, {_words(usual)}", "Connect again after an error, or exit"
        ),
        end,
    )


def _is_by_chance(last: Sequence[str], flow: Flow) -> bool:
    """Whether the last inputs went to exactly those outputs among which the service chooses at random."""
    return len(flow.alternatives) > 1 and set(last) == set(flow.alternatives)


def _still_differs(last: Sequence[str], usual: Sequence[str]) -> bool:
    """Whether the last inputs go elsewhere than usual, and their second half still does."""
    return all(_differs(part, usual) for part in (last, last[-max(_FEWEST, len(last) // 2) :]))


def _differs(routes: Sequence[str], usual: Sequence[str]) -> bool:
    route_counts, other = Counter(routes), Counter(usual)
    return route_counts.keys() != other.keys() or any(
        abs(route_counts[route] / len(routes) - other[route] / len(usual)) >= _SHARE for route in route_counts
    )


def _is_beyond_chance(last: Sequence[str], control: Sequence[str]) -> bool:
    """Whether the last inputs' destinations differ from those without faults by more than chance explains.

    A rare destination counts as new only if a longer stretch of the run without faults lacks it.
    """
    route_counts, usual, known = Counter(last), Counter(control[-len(last) :]), set(control[-4 * len(last) :])
    for route in route_counts | usual:
        is_new = route_counts[route] > 1 and route not in known
        is_gone = not route_counts[route] and usual[route] >= _FEWEST
        share = (route_counts[route] + usual[route]) / (route_counts.total() + usual.total())
        variance = share * (1 - share) * (1 / route_counts.total() + 1 / usual.total())
        if (
            is_new
            or is_gone
            or (route_counts[route] / route_counts.total() - usual[route] / usual.total()) ** 2
            > _CHI_SQUARED * variance
        ):
            return True
    return False


def _words(routes: Sequence[str]) -> str:
    counted = Counter(routes).most_common()
    return " and ".join(f"{number} {'was' if number == 1 else 'were'} {route}" for route, number in counted)
