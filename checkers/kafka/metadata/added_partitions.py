"""Checks the replication factor of the partitions that whole Kafka's controller adds to a topic.

*AddedPartitionsFollowFirst.* Example: orders-0 has three replicas, and orders-1 has two. An added partition gets two
(KAFKA-21252). The replicas that a reassignment is adding to partition 0 count.
"""

from fencepost.checkers.core.claims import ClaimKind
from fencepost.checkers.core.routing import handles
from fencepost.checkers.core.rule import KRAFT, Layer, Rule
from fencepost.checkers.kafka.checker import BaseChecker
from fencepost.checkers.state.shared import SharedState
from fencepost.histories import vocabulary as ev
from fencepost.histories.header import Header
from fencepost.histories.text.durations import seconds
from fencepost.histories.text.plurals import count

FOLLOWS_FIRST = Rule(
    "AddedPartitionsFollowFirst",
    "A new partition gets as many replicas as partition 0 of its topic has.",
    "KAFKA-21252",
    modes=(KRAFT,),
    layer=Layer.METADATA,
)


class AddedPartitions(BaseChecker):
    """Follows the committed records one by one, because a commit can also change partition 0."""

    name = "added-partitions"
    claim = ClaimKind.METADATA_CONSISTENCY
    rules = tapped_rules = (FOLLOWS_FIRST,)
    targets = ()
    needs = frozenset({ev.MetadataApplied.F})

    def __init__(self, header: Header, state: SharedState) -> None:
        super().__init__(header, state)
        #: By topic id, the number of replicas of partition 0.
        self._factors: dict[str, int] = {}

    @classmethod
    def is_wanted(cls, header: Header) -> bool:
        """A migration copies partitions with the replicas that they have."""
        return header.mode == KRAFT

    @handles()
    def _on_applied(self, event: ev.MetadataApplied) -> None:
        for _, kind, fields in self.state.metadata.new_records:
            if kind not in ("PartitionRecord", "PartitionChangeRecord") or not fields.get("replicas"):
                continue
            topic_id, factor = fields["topic_id"], len(fields["replicas"])
            if fields["partition"] == 0:
                self._factors[topic_id] = factor
            elif kind == "PartitionRecord" and topic_id in self._factors:
                self.compared(FOLLOWS_FIRST)
                if factor != self._factors[topic_id] and self.is_new(topic_id, event.index):
                    key = f"{self.state.metadata.name_of(topic_id)}-{fields['partition']}"
                    message = (
                        f"At {seconds(event.time_us)} the controller created {key} with {count(factor, 'replica')}, "
                        f"although partition 0 had {self._factors[topic_id]}"
                    )
                    self.report(FOLLOWS_FIRST, message, event, key=key)
