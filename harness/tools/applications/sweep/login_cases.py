"""The cases of a service that logs in with OAuth: its tokens expire, are refused, or cannot be renewed."""

import math
from collections.abc import Iterator, Sequence
from dataclasses import replace
from functools import partial

from fencepost.harness.tools.applications.deployment.script import Action
from fencepost.harness.tools.applications.running.plan import RunCase
from fencepost.harness.tools.applications.sweep import scripts
from fencepost.harness.tools.applications.sweep.cases import Area, Likelihood, Proof, Row, SweepCase, in_manual
from fencepost.harness.tools.applications.sweep.target import SweptService
from fencepost.histories.text.durations import SECOND_US, rough_duration
from fencepost.histories.vocabulary import TOKEN_ENDPOINT, AppLogin, DependencyCall
from fencepost.nemesis.core.events import APPLICATION, CALLING
from fencepost.nemesis.core.faults import Fault, Trigger
from fencepost.nemesis.kinds.dependencies import RefuseCalls
from fencepost.nemesis.kinds.protocol import RefuseLogin

_LIFETIME_US = 60 * SECOND_US
#: No case waits for a token that lasts longer.
_LONGEST_LIFETIME_US = 900 * SECOND_US


@in_manual(
    "login",
    "With [OAuth](../applications/surroundings.md#oauth): a token expires (`expiry`), or three do while the service is "
    "`busy` or `idle`. A login is refused, once or for long. The token endpoint is down for a token's lifetime.",
)
def of_logins(swept: SweptService) -> Iterator[SweepCase]:
    """Yield the cases in which OAuth tokens expire or are refused, if the service logs in with one."""
    instances = swept.deployment.numbers_of(swept.name)
    events = swept.watched.events[swept.watched.record.setup.first_event :]
    logins = [
        event for event in events if isinstance(event, AppLogin) and event.instance in instances and not event.error
    ]
    if not logins:
        return
    calls = (event for event in events if isinstance(event, DependencyCall) and event.instance in instances)
    uses_endpoint = any(call.key == TOKEN_ENDPOINT for call in calls)
    lifetime_us = _lifetime_us(swept, logins, uses_endpoint)
    lifetime = rough_duration(lifetime_us)
    has_feed = bool(swept.deployment.feeds)
    hosts = tuple(swept.hosts())
    case = partial(SweepCase, row=Row(swept.name, "login"), area=Area.LOGIN, can_provoke=False)

    def outliving(tokens: int, is_busy: bool = has_feed, faults: Sequence[Fault] = ()) -> RunCase:
        steps = scripts.outliving(tokens, lifetime_us, is_busy, faults)
        if has_feed:
            return swept.run(steps)
        return swept.run([step for step in steps if step.action is Action.OUTLIVE_TOKEN], faults)

    expiry = partial(case, proofs=(Proof.EXPIRY,), is_required=swept.deployment.runs_until_stopped)
    what = f"its token expires after {lifetime}"
    yield expiry(column="expiry", what=what, run=outliving(1), likelihood=Likelihood.HIGH)
    what = f"three tokens of {lifetime} expire while it is"
    yield expiry(column="expiries-busy", what=f"{what} busy", run=outliving(3), is_slow=True)
    if has_feed:
        yield expiry(column="expiries-idle", what=f"{what} idle", run=outliving(3, is_busy=False), is_slow=True)

    at_work = Trigger(f"{APPLICATION}working", peers=hosts)
    refusal = Fault(RefuseLogin.name, swept.long_us, at_point=at_work, peers=list(hosts))
    yield case(column="refused-once", what="a login is refused", run=swept.run_at_work([replace(refusal, times=1)]))
    what = f"its logins are refused for {rough_duration(swept.long_us)}"
    yield case(column="refused-long", what=what, run=swept.run_at_work([refusal]), is_slow=True)

    if uses_endpoint:
        # It begins with a renewal, so it outlasts the old token. Without a feed, the first call is that of the start.
        renewal = Trigger(f"{CALLING}:{TOKEN_ENDPOINT}", 1 if has_feed else 2, peers=hosts)
        outage = Fault(RefuseCalls.name, lifetime_us, at_point=renewal, target="peer", dependency=TOKEN_ENDPOINT)
        what = f"the token endpoint is down for {lifetime}"
        yield case(column="endpoint-down", what=what, run=outliving(2, faults=[outage]), is_slow=True)


def _lifetime_us(swept: SweptService, logins: Sequence[AppLogin], uses_endpoint: bool) -> int:
    """Return the lifetime of the OAuth tokens in the sweep's runs.

    A service that makes its own tokens also chooses their lifetime.
    """
    if uses_endpoint:
        return min(swept.deployment.cluster.token_lifetime_us or _LIFETIME_US, _LONGEST_LIFETIME_US)
    own_us = math.ceil(max(login.left_us or 0 for login in logins) / SECOND_US) * SECOND_US
    return own_us if own_us <= _LONGEST_LIFETIME_US else _LIFETIME_US
