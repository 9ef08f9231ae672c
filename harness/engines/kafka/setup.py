"""All that a run in virtual time needs beside its seed and its faults. A stored run has it, and so needs no file."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, fields, replace
from functools import cached_property
from typing import Any, Self

from fencepost.harness.engines.kafka.following import Followed
from fencepost.harness.java.class_paths import is_before
from fencepost.harness.real.kafka.servers import generator_config, without_host_settings
from fencepost.harness.simulation.schedules.real_obstacles import ELIGIBLE_LEADERS
from fencepost.harness.simulation.spec.features import Feature
from fencepost.harness.simulation.spec.shape_checks import check_shape
from fencepost.histories.errors import InputError
from fencepost.histories.modes import Mode
from fencepost.histories.workload import Op
from fencepost.model.configuration.effective import EffectiveConfig
from fencepost.model.configuration.known import TRANSACTION_VERSION
from fencepost.model.configuration.releases import ELR_FEATURE, named_release
from fencepost.model.configuration.shape import Shape

#: Version 1 lacks these fields.
VERSION, _ADDED = 2, ("followed", "selection", "seed_features", "draws_cluster")
#: The values of `VirtualSetup.workload`.
PLAIN, TRANSACTIONS, WRITTEN = "plain", "transactions", "written"
_OF_SHAPE = ("controllers", "brokers", "zookeepers", "clients", "combined")
#: The recovery period is this much longer than the clients' timeouts.
_RECOVERY_MARGIN_US = 120_000_000


@dataclass(frozen=True)
class VirtualSetup:
    """A cluster, its clients and their work. Settings have Kafka's names and units.

    release: Kafka's version. With `is_local_build`, it is that of a folder which the user must name again.
    servers, zookeeper, producer, consumer: the settings of all such nodes.
    features: the levels that differ from those of a new cluster.
    as_configured: generated writes use the producer's acks and idempotence, and do not vary them.
    rate: of a generated workload's load, per second.
    operations: those of a written workload, or of a stored run. None lets the seed generate them.
    expects_failure: the schedule is that of a known bug or of a simulated failure.
    followed: that failure, if the run follows its simulation.
    selection: the value of --faults, if the seed generates the faults. They come with operations of their own.
    seed_features: the names of the features that the seed has chosen. They add faults and operations.
    draws_cluster: the user has not described the cluster, and the seed has yet to choose its features.
    """

    mode: Mode
    shape: Shape
    release: str
    is_local_build: bool
    servers: Mapping[str, str]
    producer: Mapping[str, str]
    consumer: Mapping[str, str]
    zookeeper: Mapping[str, str] = field(default_factory=dict)
    features: Mapping[str, int] = field(default_factory=dict)
    topic_config: Mapping[str, str] = field(default_factory=dict)
    as_configured: bool = False
    workload: str = PLAIN
    rate: int = 0
    operations: Sequence[Op] | None = None
    expects_failure: bool = False
    followed: Followed | None = None
    selection: str | None = None
    seed_features: Sequence[str] = ()
    draws_cluster: bool = False

    @cached_property
    def config(self) -> EffectiveConfig:
        """The settings in the form that the generators of operations and faults take."""
        return generator_config(self.mode, self.shape, self.servers, self.topic_config, self.producer, self.consumer)

    @property
    def recovery_us(self) -> int:
        """The time within which all clients must be served after the faults. A rebalance waits for a slow member."""
        return _RECOVERY_MARGIN_US + self.config.producer.delivery_timeout_us + self.config.client.max_poll_interval_us

    @property
    def transaction_version(self) -> int:
        """The protocol of the transactional producers (KIP-890)."""
        return 1 if is_before(self.release, "4") or self.levels.get(TRANSACTION_VERSION, 2) < 2 else 2

    @cached_property
    def levels(self) -> dict[str, int]:
        """The feature levels of the format: `features`, and those that Fencepost takes as settings of the servers.

        Kafka ignores such a setting in its file. Raises InputError if it asks for a feature that the release lacks.
        """
        if is_before(self.release, "4"):
            named_release("3.9", self.mode).with_defaults(self.servers)
            return dict(self.features)
        levels = dict(self.features)
        if TRANSACTION_VERSION in self.servers:
            levels[TRANSACTION_VERSION] = self.config.kafka.transaction_version
        if ELIGIBLE_LEADERS in self.servers:
            levels[ELR_FEATURE] = int(self.config.kafka.eligible_leader_replicas_enable)
        return levels

    def to_data(self) -> dict[str, Any]:
        """Return the field `virtual_time` of `spec.json`."""
        data = {one.name: getattr(self, one.name) for one in fields(self) if one.name != "draws_cluster"}
        data["shape"] = {name: getattr(self.shape, name) for name in _OF_SHAPE}
        data["operations"] = [operation.to_data() for operation in self.operations or ()]
        data["followed"] = self.followed and self.followed.to_data()
        return {"version": VERSION, **data}

    @classmethod
    def from_data(cls, data: Mapping[str, Any], where: str) -> Self:
        """Read what `to_data` has returned. Raises InputError."""
        try:
            if data["version"] not in (1, VERSION):
                raise InputError(f"{where}: a newer version of Fencepost has stored this run; upgrade Fencepost")
            followed = Followed.from_data(data["followed"]) if data.get("followed") else None
            given = {one.name: data[one.name] for one in fields(cls) if one.name not in _ADDED}
            features = [Feature[name].name for name in data.get("seed_features", ())]
            read = cls(**given, followed=followed, selection=data.get("selection"), seed_features=features)
            if read.workload not in (PLAIN, TRANSACTIONS, WRITTEN):
                raise ValueError(f"its workload is {read.workload!r}")
            shape = Shape(**data["shape"])
            check_shape(shape, where)
            # The run may be someone else's, so it must not name a folder or an address. A default that it lacked,
            # such as log.roll.ms, would make it another run.
            servers = without_host_settings(read.servers)
            read = replace(read, shape=shape, servers=servers, operations=list(map(Op.from_data, data["operations"])))
            assert read.recovery_us > 0
        except (KeyError, TypeError, ValueError, AttributeError) as error:
            why = f"it lacks {error}" if isinstance(error, KeyError) else str(error)
            raise InputError(f"{where}: virtual_time is damaged ({why:.100}); run the test again") from None
        return read
