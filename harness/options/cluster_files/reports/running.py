"""The settings that a running broker reports to `kafka-configs` or to Fencepost, including the defaults.

A broker reports hundreds of settings. Only those that can change a simulation or the result of `advise` are kept, as if
a file had stated them: those that the model has, those that identify the node, and unmodelled ones that are a risk.
"""

from collections.abc import Iterable
from typing import NamedTuple

from fencepost.harness.options.cluster_files.described.description import IDENTITY, RACK, topic_settings
from fencepost.model.configuration.key_settings import unmodelled_risks
from fencepost.model.configuration.known import server_fields
from fencepost.model.configuration.modelled import NEVER, field_text
from fencepost.model.configuration.properties_file import Property

#: In KRaft mode the cluster's features determine these settings, whatever their reported default is.
_OF_FEATURES = ("inter.broker.protocol.version", "eligible.leader.replicas.enable")


class Reported(NamedTuple):
    """A setting that a running broker reports to be in effect.

    is_default: it was not set, so it has the default of the broker's release.
    is_for_all: it is the cluster default, which controllers use too.
    """

    item: Property
    is_default: bool
    is_for_all: bool = False


def broker_properties(settings: Iterable[Reported]) -> list[Property]:
    """The settings that can change an answer. The others, secrets among them, are dropped here.

    A default is kept where the broker's release has another one than the model.
    """
    listed = [setting for setting in settings if setting.item.value]
    values = {item.name: item.value for item, *_ in listed}
    deciding = {
        *unmodelled_risks([item for item, *_ in listed], "zk"),
        *IDENTITY,
        RACK,
        "log.dirs",
        "metadata.log.dir",
        "auto.create.topics.enable",
    }
    # A broker reports its id under two names. Keep the one of its mode.
    if not values.get("process.roles"):
        deciding.discard("node.id")
    elif "node.id" in values:
        deciding.discard("broker.id")
    kept = []
    for item, is_default, _ in listed:
        field = server_fields().get(item.name)  # None if the simulator does not have this setting
        is_a_feature = item.name in _OF_FEATURES and bool(values.get("process.roles"))
        differs = field is not None and item.value != field_text(field, field.default) and not is_a_feature
        matters = differs if is_default else (field or item.name in deciding)
        if matters or item.name == "log.dir":  # even its default matters, because that is in /tmp
            kept.append(item)
    return kept


def reported_topic_settings(settings: Iterable[Reported]) -> tuple[tuple[str, str], ...]:
    """`Topic.settings`, without the default of never flushing. Raises PropertyError for a value that Kafka refuses."""
    return topic_settings(item for item, is_default, _ in settings if not (is_default and item.value == str(NEVER)))
