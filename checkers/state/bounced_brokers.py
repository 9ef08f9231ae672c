"""ZooKeeper mode: tracks which disk faults of brokers the controllers have noticed, and the effect on the ISRs.

A controller never learns that a broker lost the end of a log. When it reads /brokers/ids (`broker-list`), it only sees
that a broker is gone or has a newer broker epoch (the broker *bounced*). It then removes the broker from every ISR that
has another live member. A disk fault ends in one of two states:

- *Handled*: a later list showed that the broker was gone, had bounced, or was back after an absence. The ISR is then
  watched until the broker has left it or is its only member (the last replica standing).
- *Unseen*: the newer broker epoch first appears in the first list that a controller ever read. (The previous controller
  may have seen the broker go, and failed before it acted.) The new controller has nothing to compare with, so the
  broker stays in its ISRs, as in Kafka 3.9. A fault is also unseen if the broker rejoins the ISR because of a fetch
  from before the fault. A late proposal or a late fetch can do that, because the broker epochs of ISR members are not
  checked.

In a migration, the KRaft quorum takes over the ISRs unchanged. A bounce that was not handled by then is unseen.

A controller that has read both the old and the new broker epoch, and ignores the change, has a bug (KIP-380). The
resulting loss is a violation.

The outcome is written into each `DiskFault`, where the code that explains a lost record reads it: `unseen` has the
reason in words, `isr_at_registration` the ISR after the handling, and `exempt_in_committed_isr` lets the replica lack
records while it is in the ISR. A replica's `outstanding` faults are those after which its log has not grown back.
"""

from fencepost.checkers.state.metadata_view import MetadataView, PartitionChange
from fencepost.checkers.state.partition_ledger import PartitionLedger
from fencepost.checkers.state.replica_logs import DiskFault
from fencepost.histories import vocabulary as ev


class BouncedBrokers:
    """Tracks the controllers' broker lists.

    hosted: broker -> partition name -> partition.
    """

    def __init__(self, view: MetadataView, hosted: dict[int, dict[str, PartitionLedger]]) -> None:
        self._view = view
        self._hosted = hosted
        #: controller epoch -> broker -> broker epoch, in that controller's last list
        self._lists: dict[int, dict[int, int]] = {}
        #: broker -> its latest broker epoch; disk fault -> the broker epoch at the time of the fault
        self._epochs: dict[int, int] = {}
        self._epoch_at_fault: dict[DiskFault, int] = {}
        #: handled faults of brokers that are still in an ISR with other members
        self._watched: dict[DiskFault, PartitionLedger] = {}
        #: (partition, leader epoch, partition epoch before the change) -> the proposals
        self._proposals: dict[tuple[str, int, int], list[ev.IsrProposed]] = {}

    def note_registration(self, broker: int, broker_epoch: int) -> None:
        self._epochs[broker] = broker_epoch

    def note_fault(self, fault: DiskFault) -> None:
        self._epoch_at_fault[fault] = self._epochs.get(fault.node, -1)

    def note_fault_before_rollback(self, fault: DiskFault) -> None:
        """Track a fault from before a migration's rollback. The metadata then had the quorum's broker epochs."""
        self._epoch_at_fault[fault] = fault.zookeeper_epoch

    def note_proposal(self, partition: PartitionLedger, event: ev.IsrProposed) -> None:
        key = (partition.name, event.leader_epoch, event.partition_epoch)
        self._proposals.setdefault(key, []).append(event)

    def take_list(self, event: ev.BrokerList) -> None:
        """Update the open disk faults after a controller has read the list of brokers."""
        before = self._lists.get(event.controller_epoch)
        now = dict(event.brokers)
        self._lists[event.controller_epoch] = now
        for fault in list(self._epoch_at_fault):
            seen = now.get(fault.node)
            # The list still has the registration from before the fault.
            if seen == self._epoch_at_fault[fault]:
                continue
            if seen is None or fault.node in event.bounced or (before is not None and fault.node not in before):
                self._handle(fault)
            else:
                if before is None:
                    fault.unseen = (
                        "the first controller that saw the broker's new registration had never seen the old one"
                    )
                self._settle(fault)

    def hand_over(self) -> None:
        """Stop tracking, because the KRaft quorum takes over. It handles the brokers that register later."""
        for fault, epoch in list(self._epoch_at_fault.items()):
            if self._epochs.get(fault.node, epoch) != epoch:
                fault.unseen = "the KRaft quorum took over before a ZooKeeper-mode controller had handled the restart"
            elif fault in self._watched:  # It is still away, so its ISR counts when it registers with the quorum.
                fault.isr_at_registration = None
        self._epoch_at_fault.clear()
        self._watched.clear()

    def _handle(self, fault: DiskFault) -> None:
        for partition in self._hosted.get(fault.node, {}).values():
            if fault in partition.replica(fault.node).faults:
                self._watched[fault] = partition
                self._update_isr(fault, partition)

    def _update_isr(self, fault: DiskFault, partition: PartitionLedger) -> None:
        state = self._view.partitions.get(partition.name)
        isr = () if state is None else state.isr
        fault.isr_at_registration = isr
        if fault.node not in isr or isr == (fault.node,):
            self._settle(fault)

    def _settle(self, fault: DiskFault) -> None:
        """Stop tracking a fault whose outcome is known."""
        self._watched.pop(fault, None)
        self._epoch_at_fault.pop(fault, None)

    def take_change(self, change: PartitionChange, partition: PartitionLedger) -> None:
        """Update the disk faults of a partition after a change of its metadata."""
        for fault in [fault for fault, place in self._watched.items() if place is partition]:
            self._update_isr(fault, partition)
        before, after = change.before, change.after
        if before is None or after is None:
            return
        # Find the replicas that this change adds to the ISR although they have not refetched what they lost.
        key = (change.partition, before.leader_epoch, before.partition_epoch)
        for node in after.isr:
            if node in before.isr:
                continue
            for fault in partition.replica(node).outstanding:
                for proposal in self._proposals.get(key, ()):
                    if proposal.index < fault.event or node in proposal.isr:
                        fault.unseen = "it rejoined the ISR because of a fetch from before the fault"
                        fault.exempt_in_committed_isr = True
