"""The topics that a container creates, in Compose or Kubernetes."""

import re
from collections.abc import Iterator

from fencepost.harness.cluster_files.containers import Service, maker_of
from fencepost.harness.cluster_files.description import topic_settings
from fencepost.harness.cluster_files.interpolation import UNSET
from fencepost.harness.cluster_files.topics import Topic
from fencepost.model.configuration.cluster.unmodelled import COMPUTED_OPTIONS, PLACEMENT_OF_TOPIC
from fencepost.model.configuration.environment import WURSTMEISTER
from fencepost.model.configuration.properties_file import Property

_CREATION = re.compile(r"kafka-topics(?:\.sh)?\s((?:\\\n|(?!kafka-topics)[^\n;&|])*)")
_OPTION = re.compile(r"--(topic|partitions|replication-factor|config)[ =]+(\S+)")


def created_topics(service: Service) -> Iterator[Topic]:
    """The topics of wurstmeister's KAFKA_CREATE_TOPICS, and of `kafka-topics --create`.

    A topic whose replicas or settings a script computes is marked, so that no gate passes for it.
    """
    for item in service.variables:
        if item.name == "KAFKA_CREATE_TOPICS" and maker_of(service) == WURSTMEISTER:
            for name, partitions, replicas in re.findall(r"([\w.-]+):([1-9]\d{0,6}):([1-9]\d{0,2})\b", item.value):
                yield Topic(name, int(partitions), int(replicas), origin=item.origin)
    for arguments in _CREATION.findall(service.command):
        pairs = [(option, value.strip("\"'")) for option, value in _OPTION.findall(arguments)]
        options = dict(pairs)
        if "--create" not in arguments or "topic" not in options:
            continue
        name, copies = UNSET.sub(r"$\1", options["topic"]), _number(options.get("replication-factor"))
        configs = [value for option, value in pairs if option == "config"]
        if (copies is None and "replication-factor" in options) or any(re.search(r"[$`\0]", one) for one in configs):
            yield Topic(name, settings=((COMPUTED_OPTIONS, "true"),), origin=service.origin)
            continue
        settings = [Property(value.partition("=")[0], value.partition("=")[2], service.origin) for value in configs]
        if "--replica-placement" in arguments:
            settings.append(Property(PLACEMENT_OF_TOPIC, "true", service.origin))
        yield Topic(name, _number(options.get("partitions")), copies, topic_settings(settings), origin=service.origin)


def _number(text: str | None) -> int | None:
    return int(text) if text is not None and re.fullmatch(r"[1-9]\d{0,6}", text) else None
