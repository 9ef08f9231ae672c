"""The permissions that the requests of simulated clients need."""

from collections.abc import Iterable, Iterator

from fencepost.histories import vocabulary as ev
from fencepost.histories.acls import PERMISSIONS
from fencepost.histories.event import Event
from fencepost.histories.header import Header
from fencepost.histories.partition_names import topic_of

#: The operations whose permissions are checked.
Checked = ev.Produce | ev.Poll | ev.CommitOffsets | ev.FetchOffsets | ev.DescribeConfig | ev.AlterConfig


def has_authorizer(header: Header) -> bool:
    """Whether the header names the clients' principals, and the brokers have an authorizer."""
    return bool(header.principals) and header.properties.get("authorizer.class.name") != ""


def needed_permissions(header: Header, invocation: Event, completion: Event) -> Iterator[tuple[str, str, str]]:
    """Yield the permissions that a successful request needed: (operation, resource type, resource name)."""
    match invocation, completion:
        case ev.Produce(), _ if invocation.acks != 0:
            yield from _on_topics("WRITE", [invocation.key])
        case ev.Poll(), ev.Poll():
            yield from _on_topics("READ", completion.records)
        case ev.CommitOffsets(), ev.CommitOffsets():
            yield "READ", "group", invocation.key
            yield from _on_topics("READ", completion.offsets or invocation.offsets or ())
        case ev.FetchOffsets(), _:
            yield "DESCRIBE", "group", invocation.key
            yield from _on_topics("DESCRIBE", invocation.partitions)
        case ((ev.AlterConfig(as_client=True) | ev.DescribeConfig()), _) if header.has_config_permissions:
            yield *PERMISSIONS[invocation.f], invocation.key


def _on_topics(operation: str, partitions: Iterable[str]) -> Iterable[tuple[str, str, str]]:
    return dict.fromkeys((operation, "topic", topic_of(partition)) for partition in partitions)
