"""The topics that a container creates, in Compose or Kubernetes."""

import re
from collections.abc import Iterator

from fencepost.harness.options.cluster_files.described.description import topic_settings
from fencepost.harness.options.cluster_files.described.facts import Fact, unread
from fencepost.harness.options.cluster_files.described.topics import DescribedTopic
from fencepost.harness.options.cluster_files.docker.containers import ComposeService, maker_of
from fencepost.harness.options.formats.compose.interpolation import UNSET
from fencepost.model.configuration.cluster.unmodelled import COMPUTED_OPTIONS, PLACEMENT_OF_TOPIC
from fencepost.model.configuration.environment import WURSTMEISTER
from fencepost.model.configuration.properties_file import Property

#: The arguments of one call, up to the end of the shell's command. A backslash continues the line.
_CREATION = re.compile(r"kafka-topics(?:\.sh)?\s((?:\\\n|(?!kafka-topics)[^\n;&|])*)")
_OPTION = re.compile(r"--(topic|partitions|replication-factor|config)[ =]+(\S+)")
#: `name:partitions:replicas`, perhaps with `:policy`
_LISTED_TOPIC = re.compile(r"([\w.-]+):([1-9]\d{0,6}):([1-9]\d{0,2})\b(?::(compact|delete))?")
_CHANGE = re.compile(
    r"--replication-factor|kafka-reassign-partitions|\btopic (?:create|alter)\b"
    r"|kafka-topics\S* [^;&|]*--(?:create|alter)"
    r"|--(?:add|delete)-config(?:-file|[ =]+\S*(?:insync|unclean|retention|cleanup|flush|segment|\$))"
)
#: A variable or a command of the shell, or the mark of a Compose variable without a value.
_COMPUTED = re.compile(r"[$`\0]")


def created_topics(service: ComposeService) -> Iterator[DescribedTopic]:
    """The topics of wurstmeister's KAFKA_CREATE_TOPICS, and of `kafka-topics --create`.

    A topic whose replicas or settings a script computes is marked, so that `advise` does not call it safe.
    """
    for item in service.variables:
        if item.name == "KAFKA_CREATE_TOPICS" and maker_of(service) == WURSTMEISTER:
            for name, partitions, replicas, policy in _LISTED_TOPIC.findall(item.value):
                settings = [Property("cleanup.policy", policy, item.origin)] if policy else []
                yield DescribedTopic(name, int(partitions), int(replicas), origin=item.origin, other_settings=settings)
    for arguments in _CREATION.findall(service.command):
        if "--create" in arguments and (topic := _topic_of_call(arguments, service.origin)) is not None:
            yield topic


def unapplied_commands(service: ComposeService) -> Iterator[Fact]:
    """Yield an unverified fact if the container changes topics or settings in a way that `created_topics` misses."""

    def unless_read(call: re.Match[str]) -> str:
        return "" if "--create" in call[1] and _topic_of_call(call[1], service.origin) else call[0]

    if _CHANGE.search(_CREATION.sub(unless_read, service.command)):
        finding = f"a command of {service.name} changes topics or settings, and is not applied"
        yield unread(finding, service.origin, "use --bootstrap-server")


def _topic_of_call(arguments: str, origin: str) -> DescribedTopic | None:
    pairs = [(option, value.strip("\"'")) for option, value in _OPTION.findall(arguments)]
    options = dict(pairs)
    if "topic" not in options:
        return None
    name = UNSET.sub(r"$\1", options["topic"])  # a variable without a value is shown as $NAME
    replicas = _number(options.get("replication-factor"))
    configs = [value for option, value in pairs if option == "config"]
    has_computed_replicas = replicas is None and (
        "replication-factor" in options or "--replica-assignment" in arguments
    )
    if has_computed_replicas or any(map(_COMPUTED.search, configs)):
        return DescribedTopic(name, settings=((COMPUTED_OPTIONS, "true"),), origin=origin)
    settings = []
    for config in configs:
        setting, _, value = config.partition("=")
        settings.append(Property(setting, value, origin))
    if "--replica-placement" in arguments:
        settings.append(Property(PLACEMENT_OF_TOPIC, "true", origin))
    return DescribedTopic(
        name,
        _number(options.get("partitions")),
        replicas,
        topic_settings(settings),
        origin=origin,
        other_settings=settings,
        replicas_key="--replication-factor",
    )


def _number(text: str | None) -> int | None:
    return int(text) if text is not None and re.fullmatch(r"[1-9]\d{0,6}", text) else None
