"""The page of the requests that real clients can send."""

from docs.generate.markdown import names_in_code, page, table
from fencepost.harness.wire.broker.api import Api
from fencepost.harness.wire.requests import APIS, missing_groups
from fencepost.model.configuration.releases import TABLE, Release

_REQUESTS = """\
The requests of the [wire protocol](simulated-cluster.md#real-clients), and the [operations](history-format.md)
that they record. The brokers take the versions of their [release](releases.md). They leave out those that
Kafka 4.0 removed or that
came after 4.2, and those of AddPartitionsToTxn that only brokers send."""
_COLUMNS = {"3.9": "3.9", "4.0": "4.0", "4.1": "4.1", "4.2": "4.2 to 4.4"}
_ERRORS = """\
A generated [`fail`](simulated-cluster.md#faults) gives a request only these errors, and only where Kafka could.
For example, `NOT_ENOUGH_REPLICAS` needs `acks=all`, and an unknown topic id gets `UNKNOWN_TOPIC_ID`."""
_LASTING = """\
After an abortable error, a client must abort its transaction or join its group again. No retry helps against a final
one. An error in both columns is abortable in a transaction. Random schedules have neither class.

A commit gets the errors of its group's protocol. A member of the consumer protocol gets `STALE_MEMBER_EPOCH` in place
of `ILLEGAL_GENERATION` and `REBALANCE_IN_PROGRESS`, except in a transaction.
`PRODUCER_FENCED` aborts the open transaction. For `UNKNOWN_MEMBER_ID` the coordinator
really removes the member. The other three errors leave the group as it is."""


def render() -> str:
    apis = [APIS[key] for key in sorted(APIS) if APIS[key].handle.__module__ != missing_groups.__name__]
    failing = [api for api in apis if api.errors.before]
    errors = [(api.title, names_in_code(api.errors.before), names_in_code(api.errors.after)) for api in failing]
    lasting = [(api.title, names_in_code(api.errors.abortable), names_in_code(api.errors.final)) for api in failing]
    return page(
        "Requests",
        _REQUESTS,
        table(("Key", "Request", *_COLUMNS.values(), "Records"), map(_row, apis)),
        "## Generated errors",
        _ERRORS,
        table(("Request", "Without an effect", "After its effect"), errors),
        "## Abortable and final errors",
        _LASTING,
        table(("Request", "Abortable", "Final"), lasting),
    )


def _row(api: Api) -> tuple[str, ...]:
    versions = (_versions(api, TABLE[name]) for name in _COLUMNS)
    title = f"{api.title} (not on ZooKeeper)" if api.needs_kraft else api.title
    return str(api.key), title, *versions, names_in_code(one.f for one in api.records)


def _versions(api: Api, release: Release) -> str:
    return " to ".join(map(str, dict.fromkeys((api.versions[0], api.versions_in(release)[-1]))))
