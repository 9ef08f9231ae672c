"""A risk that is found by comparing retention settings with the disk sizes, or with what a topic is used for."""

from dataclasses import dataclass
from enum import StrEnum

from fencepost.harness.options.cluster_files.described.topics import DescribedTopic


class Harm(StrEnum):
    """What follows if nothing is changed, the gravest first."""

    DELETES = "deletes-needed-records"
    FILLS = "fills-disks"
    #: The topic's program refuses it, or reads it in the wrong order.
    UNFIT = "unfit-for-purpose"
    #: These two depend on what the input does not show, such as the rate of writes.
    MAY_FILL = "may-fill-disks"
    MAY_DELETE = "may-delete-needed-records"
    #: It is worth knowing, but changes no verdict.
    WARNING = "warning"


@dataclass(frozen=True, slots=True)
class RetentionRisk:
    """A risk from retention settings: its harm, its message, and the topics and settings that it concerns."""

    harm: Harm
    text: str
    topics: tuple[DescribedTopic, ...] = ()
    #: The (name, value) pairs that remove it if the topics set them.
    settings: tuple[tuple[str, str], ...] = ()
    #: Where the requirement is stated.
    source: str = ""
    #: If lower limits of size remove it: why they are needed. They delete records, so no patch sets them.
    shortage: str = ""
