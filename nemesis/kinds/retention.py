"""Retention that overtakes a consumer."""

from fencepost.histories.event import OK
from fencepost.histories.partition_names import topic_of
from fencepost.histories.vocabulary import AppCommit, AppFetch, OffsetCommitAccepted
from fencepost.nemesis.kinds.kind import FOR_APPLICATIONS, Injection, Kind, kind


@kind
class Retention(Kind):
    """In each partition that the application reads, deletes the older half of the records after its committed offset.

    The application's next fetch from that offset gets OFFSET_OUT_OF_RANGE. The newer half can still be read. If `topic`
    is set, only that topic is affected.

    Stands for: `retention.ms` or `retention.bytes` passing a consumer that is slow or down.
    """

    name = "retention"
    example = "retention topic=orders"
    example_options = FOR_APPLICATIONS
    plane = "administration"
    has_target = False
    may = ("topic",)
    ignores = ("target",)
    only_if_named = True
    description = "retention deleted records that a consumer had not committed"

    def inject(self, injection: Injection) -> None:
        cluster, positions = injection.cluster, dict[str, int]()
        for event in cluster.recorder.events:
            if isinstance(event, AppFetch):
                positions.setdefault(event.key, event.offset)
            elif isinstance(event, OffsetCommitAccepted) or (isinstance(event, AppCommit) and event.type == OK):
                positions |= event.offsets
        starts = {}
        for partition, position in sorted(positions.items()):
            if injection.fault.topic not in (None, topic_of(partition)):
                continue
            if (start := cluster.expire_records(partition, position)) is not None:
                starts[partition] = start
        if starts:
            injection.record([], log_starts=starts)
        else:
            injection.skip("no application has two records left in a partition that it reads")
