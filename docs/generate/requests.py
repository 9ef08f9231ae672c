"""The page of the requests that real clients can send."""

from docs.generate.markdown import names_in_code, page, table
from fencepost.harness.wire.broker.api import Api
from fencepost.harness.wire.requests import APIS


def render() -> str:
    return page(
        "Requests",
        "The requests of the [wire protocol](wire-protocol.md), and the [operations](history-format.md) they record.",
        table(("Key", "Request", "Versions", "Records"), (_row(APIS[key]) for key in sorted(APIS))),
    )


def _row(api: Api) -> tuple[str, ...]:
    versions = " to ".join(map(str, dict.fromkeys((api.versions[0], api.versions[-1]))))
    title = f"{api.title} (KRaft only)" if api.needs_kraft else api.title
    return str(api.key), title, versions, names_in_code(one.f for one in api.records)
