"""The values that somebody has configured or requested. No other value explains or permits a loss."""

from fencepost.checkers.core.routing import EventRouter, handles
from fencepost.checkers.state.internal_topics import INTERNAL_TOPICS
from fencepost.histories import vocabulary as ev
from fencepost.histories.event import FAIL, INVOKE
from fencepost.histories.header import Header
from fencepost.histories.partition_names import split_partition

#: Stands for a topic's number of replicas.
FACTOR = "replication.factor"
_Request = ev.CreateTopic | ev.AlterConfig | ev.AlterBrokerConfig | ev.Reassign | ev.UpdateFeature
#: A topic, or "" for the cluster; a name; and a value.
type _Choice = tuple[str, str, str]


class Choices(EventRouter):
    """Collects the values in the servers' files, and in the requests that have not failed."""

    def __init__(self, header: Header) -> None:
        self._header = header
        self._chosen: list[_Choice] = []
        self._open: dict[int, list[_Choice]] = {}

    def has(self, topic: str, name: str, value: str) -> bool:
        """Whether that value was chosen for the topic or the cluster. An older history may lack the request."""
        header = self._header
        chosen = {*self._chosen, *(choice for choices in self._open.values() for choice in choices)}
        chosen.update(("", key, str(text).lower()) for key, text in header.properties.items())
        chosen.update((topic, FACTOR, str(len(replicas))) for replicas in header.assignments.get(topic, ()))
        prefix = INTERNAL_TOPICS.get(topic, "default")
        own = {FACTOR: f"{prefix}.{FACTOR}", "min.insync.replicas": f"{prefix}.min.isr"}.get(name, name)
        return not header.is_witnessed or not chosen.isdisjoint(
            [(topic, name, value), ("", name, value), ("", own, value)]
        )

    @handles()
    def _on_file(self, event: ev.NodeConfigured) -> None:
        self._chosen += [("", name, str(value).lower()) for name, value in event.properties.items()]

    @handles()
    def _on_request(self, event: _Request) -> None:
        if event.type == INVOKE:
            self._open[event.process] = _choices_of(event)
        elif (choices := self._open.pop(event.process, [])) and event.type != FAIL:
            self._chosen += choices


def _choices_of(request: _Request) -> list[_Choice]:
    match request:
        case ev.CreateTopic():
            factors = [*map(len, request.assignments or ()), request.replication_factor]
            values = [*(request.configs or {}).items(), *((FACTOR, factor) for factor in factors)]
            return [(request.key, name, str(value).lower()) for name, value in values]
        case ev.Reassign():
            return [(split_partition(request.key)[0], FACTOR, str(len(request.replicas or ())))]
        case ev.UpdateFeature():
            return [("", str(request.key), str(request.value_))]
    return [(request.key if isinstance(request, ev.AlterConfig) else "", request.name, str(request.value_).lower())]
