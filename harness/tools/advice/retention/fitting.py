"""Finds retention sizes with which the topics fit the volumes.

All replicas get one ceiling, as high as possible, so only the topics with the largest partitions change.
"""

from collections.abc import Sequence
from dataclasses import dataclass, replace

from fencepost.harness.options.cluster_files.described.volumes import BrokerVolumes
from fencepost.harness.runtime.text.words import joined
from fencepost.harness.tools.advice.retention.policies import SEGMENT, SIZE, TIME, Policy, names_of
from fencepost.harness.tools.advice.retention.space import Space, held_bytes
from fencepost.model.configuration.properties_file import Property

#: The smallest segment that Kafka 4 accepts.
_MIB = 2**20
#: The rest is for indexes, compacted topics, and the writes between two checks of retention.
_USABLE = 0.8
_SEGMENTS_IN_A_REPLICA = 4
#: Topics on so many brokers.
type Load = tuple[Sequence[Policy], int]


@dataclass(frozen=True, slots=True)
class Limits:
    """New settings, by their names for topics, and the topics that need them."""

    settings: tuple[tuple[str, str], ...]
    policies: Sequence[Policy]

    @property
    def words(self) -> str:
        """The limits as text, such as "retention.bytes=1048576 for orders"."""
        named = [policy for policy in self.policies if policy.topic.name]
        if not named:
            return joined(f"log.{name}={value}" for name, value in self.settings)
        defaults = ", and as the brokers' defaults" if len(named) < len(self.policies) else ""
        return f"{joined(f'{name}={value}' for name, value in self.settings)} for {names_of(named)}{defaults}"

    def applied_to(self, policies: Sequence[Policy]) -> list[Policy]:
        """Return the policies after the change."""
        names = {policy.topic.name for policy in self.policies}
        new = {name: Property(name, value, "proposed") for name, value in self.settings}
        return [
            replace(policy, own={**policy.own, **new}) if policy.topic.name in names else policy for policy in policies
        ]


def fitting_limits(loads: Sequence[Load], volumes: Sequence[BrokerVolumes]) -> Limits | None:
    """Return size limits with which each set of topics leaves a fifth of the volumes free; None if there are none."""
    usable = [replace(own, sizes_bytes=tuple(int(size * _USABLE) for size in own.sizes_bytes)) for own in volumes]
    # A limit of size would delete what a state topic must keep.
    changeable = [policy for policies, _ in loads for policy in policies if policy.deletes and policy.purpose is None]
    best = None
    low_mib = _SEGMENTS_IN_A_REPLICA
    high_mib = max((size for own in usable for size in own.sizes_bytes), default=0) // _MIB
    while low_mib <= high_mib:
        ceiling_mib = (low_mib + high_mib) // 2
        limits = _under(ceiling_mib * _MIB, changeable)
        if all(Space(limits.applied_to(policies), usable, brokers).fits for policies, brokers in loads):
            best = limits
            low_mib = ceiling_mib + 1
        else:
            high_mib = ceiling_mib - 1
    return best if best and best.settings else None


def _under(ceiling_bytes: int, policies: Sequence[Policy]) -> Limits:
    def size_of(policy: Policy) -> int:
        limit = policy.limit(SIZE, on_brokers=True)
        return ceiling_bytes if limit is None else limit

    def is_endless(policy: Policy) -> bool:
        return all(policy.limit(name, on_brokers=True) is None for name in (SIZE, TIME))

    above = [policy for policy in policies if held_bytes(policy) > ceiling_bytes or is_endless(policy)]
    present_bytes = max((policy.number(SEGMENT) for policy in above), default=0)
    segment_bytes = min(present_bytes, 1 << (ceiling_bytes // _SEGMENTS_IN_A_REPLICA).bit_length() - 1)
    settings = []
    if any(size_of(policy) + segment_bytes > ceiling_bytes for policy in above):
        name = f"local.{SIZE}" if all(policy.is_tiered for policy in above) else SIZE
        settings.append((name, str(ceiling_bytes - segment_bytes)))
    if segment_bytes < present_bytes:
        settings.append((SEGMENT, str(segment_bytes)))
    return Limits(tuple(settings), list({policy.topic.name: policy for policy in above}.values()))
