"""LinkedIn's handover: a leader that would shrink its ISR below min.insync.replicas leaves it instead."""

from fencepost.plugin import Partition, ReplicationControl


class HandOver(Partition):
    def isr_without(self, lagging):
        isr = super().isr_without(lagging)
        if len(isr) < self.effective_min_isr() < len(self.isr):
            return tuple(member for member in self.isr if member != self.host.node_id)
        return isr


class AcceptHandOver(ReplicationControl):
    def is_valid_isr(self, request, partition):
        isr = {broker for broker, _ in request.new_isr}
        return super().is_valid_isr(request, partition) or (
            bool(isr) and isr == set(partition.isr) - {partition.leader}
        )
