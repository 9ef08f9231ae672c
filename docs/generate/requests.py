"""The page of the requests that real clients can send."""

from docs.generate.markdown import names_in_code, page, table
from fencepost.harness.wire.broker.api import RELEASES, Api
from fencepost.harness.wire.requests import APIS
from fencepost.harness.wire.requests.missing_groups import FEATURES

_REQUESTS = f"""\
The requests of the [wire protocol](wire-protocol.md), and the [operations](history-format.md) that they record.
ApiVersions offers the versions of Kafka {RELEASES["kraft"]} in KRaft mode, and of {RELEASES["zk"]} on ZooKeeper.
It leaves out those that Kafka 4.0 removed, and those of AddPartitionsToTxn that only brokers send."""
_ERRORS = """\
A generated [`fail`](wire-protocol.md#faults) gives a request only these errors, and only where Kafka could.
For example, `NOT_ENOUGH_REPLICAS` needs `acks=all`, and an unknown topic id gets `UNKNOWN_TOPIC_ID`."""
_LASTING = """\
After an abortable error, a client must abort its transaction or join its group again. No retry helps against a final
one. An error in both columns is abortable in a transaction. Random schedules have neither class."""


def render() -> str:
    apis = [APIS[key] for key in sorted(APIS) if key not in FEATURES]
    failing = [api for api in apis if api.errors.before]
    errors = [(api.title, names_in_code(api.errors.before), names_in_code(api.errors.after)) for api in failing]
    lasting = [(api.title, names_in_code(api.errors.abortable), names_in_code(api.errors.final)) for api in failing]
    return page(
        "Requests",
        _REQUESTS,
        table(("Key", "Request", "KRaft", "ZooKeeper", "Records"), map(_row, apis)),
        "## Generated errors",
        _ERRORS,
        table(("Request", "Without an effect", "After its effect"), errors),
        "## Abortable and final errors",
        _LASTING,
        table(("Request", "Abortable", "Final"), lasting),
    )


def _row(api: Api) -> tuple[str, ...]:
    on_zookeeper = "" if api.needs_kraft else _versions(api, "zk")
    return str(api.key), api.title, _versions(api, "kraft"), on_zookeeper, names_in_code(one.f for one in api.records)


def _versions(api: Api, mode: str) -> str:
    return " to ".join(map(str, dict.fromkeys((api.versions[0], api.last_offered(mode)))))
