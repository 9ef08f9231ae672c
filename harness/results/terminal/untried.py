"""Says why nothing in a run could have broken a guarantee."""

from fencepost.checkers.core.claims import Claim, ClaimKind, Count

#: What never happened if a guarantee was not challenged.
_NEVER = {
    ClaimKind.SINGLE_CONTROLLER: "no failover",
    ClaimKind.EPOCH_FENCING: "no stale request",
    ClaimKind.COMMITTED_OFFSETS: "no new coordinator",
    ClaimKind.ACKNOWLEDGED_RECORDS: "their leaders stayed",
    ClaimKind.METADATA_CONSISTENCY: "no failover or restart",
    ClaimKind.REPLICATED_LOGS: "no failover or restart",
    ClaimKind.TRANSACTIONS: "none was disturbed",
    ClaimKind.CONSUMER_GROUPS: "none was disturbed",
    ClaimKind.SHARE_GROUPS: "no failover or restart",
}
_NODES = {Count.SPARE_CONTROLLERS: "controller", Count.SPARE_BROKERS: "broker"}


def why_unchallenged(claim: Claim, in_pytest: bool) -> str:
    """Return why a guarantee was not tested: the cluster had no spare node, or no fault caused a failover.

    in_pytest: name the marker's argument.
    """
    for spare, node in _NODES.items():
        if claim.counts.get(spare) == 0:
            # No option is named, because none sets the size of an existing cluster.
            return f"one {node}; use {node}s=3" if in_pytest else f"one {node}; use three"
    return _NEVER.get(claim.kind, "no fault")
