"""The record that describes a known bug."""

from dataclasses import dataclass


@dataclass(frozen=True, slots=True)
class KnownBug:
    """A bug that Kafka had, or the removal of a check that Kafka's design requires.

    bug_id: no spaces; the id of the JIRA ticket or KIP if there is one.
    mode: "kraft", "zk", "migration" or "any".
    what_went_wrong: a few sentences. The first is short and stands alone in docs/reference/bugs.md.
    source: the commit, KIP or file that shows the bug.
    rules: one of these rules must catch it. A hunt continues until one does.
    patches: subclasses of the components that it breaks (see `fencepost.model.kernel.composition`).
    also: other rules that it is known to violate.
    consumer_config: (property, value) pairs of the old consumer, if the bug is a setting. It then has no patches.
    kafka_config: (property, value) pairs of brokers and controllers: the bug itself, or what its patches need.
    faults: kinds of fault that it needs and that campaigns do not use by default.
    workload: the `--workload` that it needs, if only some seeds of the default campaign have that.
    consumer_properties: (property, value) pairs of current consumers that its patches need.
    """

    bug_id: str
    mode: str
    what_went_wrong: str
    source: str
    rules: tuple[str, ...]
    patches: tuple[type, ...]
    also: tuple[str, ...] = ()
    consumer_config: tuple[tuple[str, str], ...] = ()
    kafka_config: tuple[tuple[str, str], ...] = ()
    faults: tuple[str, ...] = ()
    workload: str = ""
    consumer_properties: tuple[tuple[str, str], ...] = ()

    @property
    def needs(self) -> tuple[str, ...]:
        """What a hunt adds to the default campaign: each setting as `name=value`, the kinds of fault, the workload."""
        settings = [
            f"{name}={value}" for name, value in self.consumer_config + self.consumer_properties + self.kafka_config
        ]
        return (*settings, *self.faults, *([self.workload] if self.workload else []))
