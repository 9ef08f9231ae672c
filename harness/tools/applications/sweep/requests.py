"""Lists the requests that each service has sent in a run, by kind, topic and group.

A sweep then tries each of them with each error that Kafka can give it. The counts come from the tallies that the
cluster keeps for each instance and kind of request.

`title` is the name of the API, and `subject` the topic or the group. A tally has the number of such requests, the time
of the first, and the last one with its response.
"""

from collections.abc import Sequence
from typing import Any, NamedTuple

from fencepost.harness.tools.applications.results.verdict import ApplicationResult
from fencepost.harness.tools.applications.sweep.reach import work_in
from fencepost.harness.wire.error_cases import ErrorCase, ErrorClass, possible_cases
from fencepost.harness.wire.gateway import LOGIN_REQUESTS


class Request(NamedTuple):
    """The requests that a service has sent to one Kafka API for one topic or group.

    times: how many there were since the run was first disturbed; all if it has no such moment.
    is_before_work: the application has read or written since the first of them.
    is_answered: a response has reached the service.
    errors: those that Kafka can give them.
    """

    service: str
    title: str
    subject: str
    times: int
    is_before_work: bool
    is_answered: bool
    errors: Sequence[ErrorCase]

    @property
    def name(self) -> str:
        """The API with its topic or group, such as `Produce:invoices`."""
        return f"{self.title}:{self.subject}" if self.subject else self.title

    @property
    def key(self) -> tuple[str, str]:
        """The service and the request's name, which identify the request across runs."""
        return self.service, self.name


def requests_in(result: ApplicationResult) -> list[Request]:
    """Return the requests in the order of their API keys, without those that only open a connection."""
    run_record, requests = result.record, dict[tuple[str, str], Request]()
    worked_us = max((event.time_us for event in work_in(result)), default=0)
    for sender, tally in sorted(
        run_record.processes.requests.items(), key=lambda item: (item[1].last.api.key, item[0].subject)
    ):
        if tally.last.api.name in LOGIN_REQUESTS or (sender.request == "Fetch" and not sender.subject):
            continue
        # The tally as it was at the end of the warm-up, before any fault.
        early = run_record.script.early_requests.get(sender)
        if run_record.script.unusual is not None and sender.request == "Produce":  # that input is part of the warm-up
            early = None
        has_member_epoch = sender._replace(request="ConsumerGroupHeartbeat") in run_record.processes.requests
        request = Request(
            service=run_record.deployment.instances[sender.instance].name,
            title=sender.request,
            subject=sender.subject,
            times=tally.times - (early.times if early else 0),
            is_before_work=tally.first_us <= worked_us,
            is_answered=tally.response is not None,
            errors=possible_cases(tally.last, result.run.spec.mode, has_member_epoch),
        )
        # Of several instances of a service, the busiest counts.
        requests[request.key] = max(requests.get(request.key, request), request, key=lambda request: request.times)
    return list(requests.values())


def request_from_json(data: Sequence[Any]) -> Request:
    """Return a request that JSON has turned into lists."""
    request = Request(*data)
    errors = [ErrorCase(title, error, ErrorClass(name), applied) for title, error, name, applied in request.errors]
    return request._replace(errors=errors)
