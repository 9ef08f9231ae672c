"""Storms of requests: a sender repeats one kind of request without a pause."""

from typing import NamedTuple

#: The shortest usual backoff is 20 ms, after CONCURRENT_TRANSACTIONS. This is well above its rate.
STORM_PER_S = 80


class Storm(NamedTuple):
    """All seconds of a run in which one node has sent too many requests of one API to one server.

    first_s: the first of these seconds. peak: the requests in the worst one. requests: those in all of them.
    """

    sender: int
    api: str
    first_s: int
    peak: int
    requests: int

    @property
    def words(self) -> str:
        return (
            f"a storm of requests: from {self.first_s} s, node {self.sender} sent up to {self.peak:,} {self.api} "
            f"requests a second without a backoff, {self.requests:,} in all"
        )
