"""Recognises what Fencepost does only to look at a cluster. A probe may show a violation, but is never its cause."""

from fencepost.harness.results.analysis.causes.trace import Message
from fencepost.harness.results.analysis.history_index import fields_of
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import OBSERVE, Event
from fencepost.histories.header import PROBING_HOSTS, Header

_PROBES = ev.StaleRequest | ev.ServerExamined | ev.BrokerPolled | ev.BrokerDescribed


def is_probe(header: Header, event: Event) -> bool:
    """Return whether an event is a closing read, a stale request or a poll of Fencepost, or a server's answer."""
    if event.type != OBSERVE:
        return event.f.startswith("final-")
    # Where the servers' own messages are not read, polls are the only sign of a new leader.
    is_poll = header.is_tapped and isinstance(event, ev.LeaderSeen | ev.PartitionServed)
    return is_poll or isinstance(event, _PROBES) or fields_of(event).get("from") in PROBING_HOSTS


def is_probing(message: Message) -> bool:
    """Return whether a message is a probe's request, or the response to one."""
    return message.source in PROBING_HOSTS or message.destination in PROBING_HOSTS
