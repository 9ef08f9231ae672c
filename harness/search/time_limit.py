"""A campaign's `--time-limit`: when the last case may start, and how rounds share the time."""

import time
from collections.abc import Iterator

from fencepost.harness.runtime.pool import NotYet
from fencepost.harness.search.cases import Case, Round
from fencepost.harness.search.results import TIME_IS_UP, Campaign
from fencepost.harness.search.resuming import Resumption

#: After the time limit, the cases that are running get this long to end.
_GRACE_S = 120


class TimeLimit:
    """The wall-clock limit of one campaign.

    grace_s: how long running cases may go on after the limit.
    deadline_s: the monotonic time at which the campaign gives up on them; None without a limit.
    """

    def __init__(self, campaign: Campaign) -> None:
        self._campaign = campaign
        self._limit_s = campaign.config.time_limit_s
        self.grace_s = _GRACE_S + campaign.config.subject.about.overtime_s
        self.deadline_s = None if self._limit_s is None else time.monotonic() + self._limit_s + self.grace_s
        #: No case starts after this monotonic time. None until the first case for which the limit counts.
        self._last_start_s: float | None = None
        #: How much of the limit a round with a share has used.
        self._spent_s = 0.0

    def stop_if_reached(self) -> bool:
        """Return whether the time is up, and if so mark the campaign as stopped.

        The time begins with the first call, so one case runs however short the limit is.
        """
        if self._limit_s is None:
            return False
        if self._last_start_s is None:
            self._last_start_s = time.monotonic() + self._limit_s - self._spent_s
        elif time.monotonic() > self._last_start_s:
            self._campaign.stopped = TIME_IS_UP
            return True
        return False

    def within_share(self, round_: Round, resumption: Resumption) -> Round:
        """Return the round without the cases that come after its share of the time. Resumed cases stay."""
        if round_.share == 1 or self._limit_s is None:
            return round_
        began_s = time.monotonic()
        share_s = round_.share * self._limit_s
        # New cases would take the numbers of the resumed seeds, and a failure among those would be dropped.
        end_s = began_s if resumption.has_failed_seed() else began_s + share_s

        def cases() -> Iterator[Case | NotYet]:
            for case in round_.cases:
                if isinstance(case, NotYet) or time.monotonic() < end_s or case.name in resumption.named:
                    yield case
            self._spent_s = min(time.monotonic() - began_s, share_s)

        return round_._replace(cases=cases(), is_limited=False)
