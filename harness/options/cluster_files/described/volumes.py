"""The sizes of the brokers' volumes.

Sizes come from Strimzi's `storage`, a chart's `persistence.size` (by default 8Gi with Bitnami and 1Gi with Confluent),
`dataVolumeCapacity`, the claims and `sizeLimit`s of a StatefulSet, Amazon MSK's `volume_size` or the limit of its
autoscaling, and running brokers from Kafka 3.3. `advise --volume-size` gives or replaces them.
"""

import re
from collections.abc import Sequence
from dataclasses import dataclass

from fencepost.harness.options.formats.yaml_tree import YamlText

GIB = 2**30
_QUANTITY = re.compile(r"(\d{1,19}(?:\.\d{1,9})?(?:e\+?\d{1,2})?) ?(?:([kmgtp])(i?))?b?", re.IGNORECASE | re.ASCII)


@dataclass(frozen=True, slots=True)
class BrokerVolumes:
    """The volumes that each of some brokers has for its logs."""

    #: Empty if the input states a size that cannot be read.
    sizes_bytes: tuple[int, ...]
    origin: str
    brokers: int = 1
    #: Only a running broker has these: its id, and the share of its fullest volume that is in use.
    broker_id: int | None = None
    used: float = 0


def quantity_bytes(text: str) -> int | None:
    """The bytes of a positive size such as 10Gi, 500G or 1.5 TiB; None for another text."""
    match = _QUANTITY.fullmatch(text.strip())
    if match is None:
        return None
    return int(float(match[1]) * (1024 if match[3] else 1000) ** " kmgtp".index((match[2] or " ").lower())) or None


def stated_volumes(sizes: Sequence[YamlText | None], brokers: int) -> list[BrokerVolumes]:
    """One entry for brokers with volumes of these sizes, or none if a size is not stated."""
    stated = [size for size in sizes if size is not None]
    if not stated or len(stated) < len(sizes):
        return []
    read = tuple(filter(None, map(quantity_bytes, stated)))
    return [BrokerVolumes(read if len(read) == len(stated) else (), stated[0].origin, brokers)]


def chart_volumes(size: YamlText | None, default_gib: int, brokers: int, disks: int = 1) -> list[BrokerVolumes]:
    """The volumes for a chart's `persistence.size`."""
    default = BrokerVolumes((default_gib * GIB,) * disks, "the chart's persistence.size", brokers)
    return stated_volumes([size] * disks, brokers) or [default]
