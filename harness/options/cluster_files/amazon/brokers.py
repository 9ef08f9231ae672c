"""What Amazon MSK prescribes for each type of broker.

| Brokers | Zones | Replicas, and their minimum | Unclean elections |
| --- | --- | --- | --- |
| Standard | 3 | 3 and 2 by default | by default, except with tiered storage |
| Standard | 2 | 2 and 1 by default | the same |
| Express | always 3 | always 3 and 2 | never |

The source is Amazon's developer guide.
"""

from fencepost.harness.options.cluster_files.described.description import AUTO_CREATE
from fencepost.harness.options.cluster_files.syntax.hcl import as_text
from fencepost.model.configuration.cluster.precedence import (
    ELR,
    MIN_ISR,
    OFFSETS_REPLICATION,
    REPLICATION,
    TRANSACTIONS_MIN_ISR,
    TRANSACTIONS_REPLICATION,
    UNCLEAN,
)
from fencepost.model.configuration.properties_file import Property

SERVICE = "Amazon MSK's defaults"
EXPRESS_ZONES = 3
_READ_ONLY = {
    REPLICATION: "3",
    MIN_ISR: "2",
    UNCLEAN: "false",
    OFFSETS_REPLICATION: "3",
    TRANSACTIONS_REPLICATION: "3",
    TRANSACTIONS_MIN_ISR: "2",
}
EXPRESS_DEFAULTS = [Property(name, value, SERVICE) for name, value in {**_READ_ONLY, AUTO_CREATE: "false"}.items()]
#: What a configuration cannot set.
FIXED = frozenset({ELR})
FIXED_FOR_EXPRESS = FIXED | {*_READ_ONLY, "log.flush.interval.messages"}


def standard_defaults(zones: int, zones_origin: str, brokers: int, is_tiered: bool) -> list[Property]:
    """Return the defaults of standard brokers. Those that depend on the zones get `zones_origin`."""
    by_zones = {REPLICATION: min(zones, brokers, 3), MIN_ISR: 2 if zones > 2 else 1}
    others = {
        UNCLEAN: not is_tiered,
        AUTO_CREATE: False,
        OFFSETS_REPLICATION: min(brokers, 3),
        TRANSACTIONS_REPLICATION: min(brokers, 3),
    }
    return [
        Property(name, as_text(value), zones_origin if name in by_zones else SERVICE)
        for name, value in (by_zones | others).items()
    ]
