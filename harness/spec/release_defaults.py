"""The user's release of Kafka, and the settings that make the model behave like it."""

import re
from dataclasses import dataclass, replace

from fencepost.harness.spec.run_spec import RunSpec
from fencepost.histories.errors import InputError
from fencepost.histories.modes import Mode
from fencepost.model.configuration.cluster.precedence import UNCLEAN, Version
from fencepost.model.configuration.effective import SHORTENED_BY
from fencepost.model.configuration.known import KAFKA_VERSION, RELEASE_OF_MODE
from fencepost.model.configuration.releases import nearest_release

RETENTION, DEFAULT_RETENTION_MINUTES = "offsets.retention.minutes", 7 * 1440
_FIRST_KRAFT: Version = (2, 8)
#: The first release without ZooKeeper, and with pre-vote (KIP-996) and eligible leader replicas (KIP-966).
_FOUR: Version = (4, 0)
_LATEST_MAJOR = 4


@dataclass(frozen=True, slots=True)
class Release:
    """The release of Kafka whose defaults apply.

    name: as given, such as "3.7.1".
    version: major and minor.
    source: where it was given; None for the default.
    """

    name: str
    version: Version
    mode: Mode
    source: str | None = None

    @property
    def can_have_elr(self) -> bool:
        """Whether eligible leader replicas can be enabled without an upgrade."""
        return self.version >= _FOUR


def release_of(mode: Mode, option: str | None, in_files: str | None) -> Release:
    """The release of --kafka-version, else that of the files, else the model's. Raises InputError."""
    mode = "zk" if mode == "migration" else mode
    name = (option or in_files or RELEASE_OF_MODE[mode]).strip()
    if option:
        source = "--kafka-version"
    elif in_files:
        source = "your cluster's description"
    else:
        source = None
    match = re.fullmatch(r"[vV]?(\d{1,2})\.(\d{1,2})(?:[.-][0-9A-Za-z.-]{1,20})?", name)
    if match is None or int(match[1]) > _LATEST_MAJOR:
        raise InputError(f"{source} {name}: must be a release of Apache Kafka, such as 3.9 or 4.4.0")
    version = (int(match[1]), int(match[2]))
    if mode == "zk" and version >= _FOUR:
        raise InputError(f"{source} {name}: Kafka 4.0 and later have no ZooKeeper mode; give 3.9 or earlier")
    if mode == "kraft" and version < _FIRST_KRAFT:
        raise InputError(f"{source} {name}: KRaft mode needs Kafka 2.8 or later; add --mode zk")
    return Release(name, version, mode, source)


def with_release_defaults(spec: RunSpec, release: Release) -> RunSpec:
    """Return the spec with the release's defaults for the settings that the user left out."""
    defaults = {KAFKA_VERSION: nearest_release(release.version, spec.properties).name}
    if release.version < (2, 0):
        defaults[RETENTION] = "1440"  # KIP-186
    if release.version < (0, 11):
        defaults[UNCLEAN] = "true"  # KIP-106
    return with_release_timeouts(replace(spec, properties={**defaults, **spec.properties}), release.version)


def with_release_timeouts(spec: RunSpec, version: Version | None) -> RunSpec:
    """Return the spec with the shorter default timeouts of a release before 2.5 (KIP-537), if it is one."""
    if version is None or version >= (2, 5):
        return spec
    # That profile takes given times as they are, and has shortened its own.
    divisor = SHORTENED_BY if spec.profile == "campaign" else 1
    defaults_ms = {"zookeeper.session.timeout.ms": 6_000, "replica.lag.time.max.ms": 10_000}
    defaults = {name: str(time_ms // divisor) for name, time_ms in defaults_ms.items()}
    return replace(spec, properties={**defaults, **spec.properties})
