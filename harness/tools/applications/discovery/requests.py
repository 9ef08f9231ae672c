"""Sends the HTTP requests of `--init`, to the ports on which the run's own services listen."""

from collections.abc import Callable, Collection, Sequence
from dataclasses import replace
from itertools import product

from fencepost.harness.tools.applications.cluster.fed_input import ID_STEP, fed_request
from fencepost.harness.tools.applications.deployment.addresses import Address
from fencepost.harness.tools.applications.deployment.feeds import Feed
from fencepost.harness.tools.applications.deployment.http_requests import NoResponseError, advice_for, response_to
from fencepost.harness.tools.applications.discovery.candidates import Candidate
from fencepost.harness.tools.applications.discovery.sample import GivenInput
from fencepost.harness.tools.applications.processes.instances import Supervisor
from fencepost.harness.wire.server import LOOPBACK, WireServer

#: An outbox's relay sends a record within this time.
_RELAY_S = 12


def send_requests(feed: Feed, address: Address, ids: range, server: WireServer) -> str | None:
    """Send a feed's requests with these ids. Return None if any succeeds, and otherwise the reason, with advice."""
    assert feed.endpoint is not None
    why = None
    has_succeeded = False
    for fed in (fed_request(feed, record_id, server.time_ms()) for record_id in ids):
        try:
            with response_to(address, fed.request, feed.endpoint.timeout_us / 1_000_000, server.clock) as response:
                if 200 <= response.status < 300:
                    has_succeeded = True
                else:
                    why = f"status {response.status}; {advice_for(response, may_quote=True)}"
        except NoResponseError as error:
            why = str(error)
            break
    return None if has_succeeded else f"no request succeeded: {why}"


def first_to_reach_kafka(
    candidates: Sequence[Candidate],
    supervisors: Sequence[Supervisor],
    server: WireServer,
    read: Collection[str],
    written: Callable[[], set[str]],
) -> tuple[GivenInput, int] | None:
    """Return the first candidate that makes the application write to a further topic, and the port that took it.

    read: the topics that the application consumes.
    written: returns the topics to which it has written so far.
    """
    before = written()
    inputs = [given for candidate in candidates for given in candidate.inputs(read)]
    ports = [(supervisor.service, port) for supervisor in supervisors for port in sorted(supervisor.ports())]
    for record_id, (given, (service, port)) in enumerate(product(inputs, ports), ID_STEP):
        feed = given.request_feed()
        assert feed.endpoint is not None
        address = replace(feed.endpoint.address, host=LOOPBACK, port=port)
        if send_requests(feed, address, range(record_id, record_id + 1), server) is not None:
            continue
        for _ in range(_RELAY_S):
            server.sleep(1)
            if written() - before:
                return given._replace(service=service), port
    return None
