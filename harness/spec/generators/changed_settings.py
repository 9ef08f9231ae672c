"""Generates changes of settings while the cluster runs: of a topic, one broker, all brokers (KIP-226) or a group.

A test demands values for each setting that the model reads dynamically. A run changes only a few of them, again and
again, so that the levels hide and uncover each other.
"""

from collections.abc import Sequence

from fencepost.harness.spec.generators.clients import Operations
from fencepost.harness.spec.setting_ranges import DYNAMIC_VALUES, GROUP_VALUES, Values, random_value
from fencepost.harness.spec.timing import Phases
from fencepost.harness.spec.topics import TOPICS
from fencepost.histories.vocabulary import ALL_BROKERS
from fencepost.histories.workload import Op
from fencepost.model.broker.groups.settings import ONLY_OF_GROUPS, OVERRIDES
from fencepost.model.configuration.known import MODELLED_OF_TOPICS, server_fields
from fencepost.model.configuration.modelled import KafkaConfig, field_text
from fencepost.model.configuration.shape import Shape
from fencepost.model.kernel.randomness import Stream

#: How many settings a run changes, and how often it changes each.
_SETTINGS = (2, 5)
_CHANGES = (2, 6)
_REMOVAL_ONE_IN = 5
_RETENTION = ("log.retention.bytes", "log.retention.ms")


class SettingChanges:
    """Generates the changes of one run, at any time of its fault phase."""

    def __init__(self, rng: Stream, shape: Shape, times: Phases) -> None:
        self._rng = rng
        self._shape = shape
        self._times = times

    def of_logs(self) -> Operations:
        """Return changes of the usual topics' settings, and of their defaults on the brokers."""
        rng = self._rng
        changes = []
        for name in rng.sample(list(DYNAMIC_VALUES), rng.between(*_SETTINGS)):
            default = Op("alter-broker-config", name=MODELLED_OF_TOPICS[name])
            levels = (
                Op("alter-config", key=rng.choice(TOPICS), name=name),
                default | Op(key=ALL_BROKERS),
                default | Op(key=str(rng.choice(self._shape.broker_ids()))),
            )
            changes += self._changes(levels, DYNAMIC_VALUES[name])
        return changes

    def of_broker(self, key: str) -> Operations:
        """Return a value for most of the defaults of one broker or of all, without times and clients."""
        change = Op("alter-broker-config", key=key)
        return [
            change | Op(name=MODELLED_OF_TOPICS[name], value=random_value(self._rng, values))
            for name, values in DYNAMIC_VALUES.items()
            if self._rng.chance(3, 4)
        ]

    def restored_retention(self, changes: Operations) -> Operations:
        """Return the removals, at the heal, of the limits of retention that these changes give to all brokers.

        Such a limit can delete each record before any client has read it. The run then has no evidence of transactions.
        """
        removal = Op("alter-broker-config", at_us=self._times.heal_us - 1, client=0, key=ALL_BROKERS, value=None)
        limited = {change.name for change in changes if change.key == ALL_BROKERS and change.value is not None}
        return [removal | Op(name=name, retry=True) for name in _RETENTION if name in limited]

    def of_groups(self, protocol: str, groups: Sequence[str], config: KafkaConfig) -> Operations:
        """Return changes of these groups' own settings. protocol: `consumer` or `share`."""
        changes = []
        for name in (*OVERRIDES, *ONLY_OF_GROUPS):
            if name.startswith(f"{protocol}.") and self._rng.chance(1, 3):
                levels = [Op("alter-group-config", key=group, name=name) for group in groups]
                changes += self._changes(levels, _group_values(name, config))
        return changes

    def _changes(self, levels: Sequence[Op], values: Values) -> Operations:
        rng = self._rng
        return [
            rng.choice(levels)
            | Op(
                at_us=rng.between(self._times.faults_us, self._times.heal_us - 1),
                client=rng.below(self._shape.clients),
                value=None if rng.chance(1, _REMOVAL_ONE_IN) else random_value(rng, values),
            )
            for _ in range(rng.between(*_CHANGES))
        ]


def _group_values(name: str, config: KafkaConfig) -> Values:
    """Return the values from which a group's setting is chosen.

    A time never exceeds the brokers' own value, because the length of the recovery period follows from that.
    """
    values = GROUP_VALUES[name]
    if not name.endswith(".ms"):
        return values
    field = server_fields()[f"group.{name}"]
    own_ms = int(float(field_text(field, getattr(config, field.name))))
    return [range(min(value.start, own_ms), own_ms + 1) if isinstance(value, range) else value for value in values]
