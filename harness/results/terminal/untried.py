"""Says why nothing in a run could have broken a guarantee, and which option or argument would test it."""

from fencepost.checkers.core.claims import Claim, ClaimKind, Count

_PAUSES = 'kinds=["pause"]'
_KILLS = 'kinds=["kill"]'
#: What never happened if a guarantee was not challenged, and the argument of a strategy that brings it about.
_NEVER = {
    ClaimKind.SINGLE_CONTROLLER: ("no failover", _PAUSES),
    ClaimKind.EPOCH_FENCING: ("no stale request", _PAUSES),
    ClaimKind.COMMITTED_OFFSETS: ("no new coordinator", _KILLS),
    ClaimKind.ACKNOWLEDGED_RECORDS: ("their leaders stayed", _KILLS),
    ClaimKind.METADATA_CONSISTENCY: ("no failover or restart", _KILLS),
    ClaimKind.REPLICATED_LOGS: ("no failover or restart", _KILLS),
    ClaimKind.TRANSACTIONS: ("none was disturbed", _KILLS),
    ClaimKind.CONSUMER_GROUPS: ("none was disturbed", _KILLS),
    ClaimKind.SHARE_GROUPS: ("no failover or restart", _KILLS),
}
#: The operations without which a claim has nothing to lose.
_FUNCTIONS = {
    ClaimKind.COMMITTED_OFFSETS: '["produce", "poll", "commit-offsets"]',
    ClaimKind.ACKNOWLEDGED_RECORDS: '["produce"]',
    ClaimKind.CONSUMER_GROUPS: '["produce", "poll"]',
}
_NODES = {Count.SPARE_CONTROLLERS: "controller", Count.SPARE_BROKERS: "broker"}


def why_unchallenged(claim: Claim, in_pytest: bool) -> str:
    """Return why a guarantee was not tested: the cluster had no spare node, or no fault caused a failover.

    in_pytest: name the arguments of the marker and the strategies. A command generates all kinds by default.
    """
    for spare, node in _NODES.items():
        if claim.counts.get(spare) == 0:
            # No option is named, because none sets the size of an existing cluster.
            return f"one {node}; use {node}s=3" if in_pytest else f"one {node}; use three"
    never, kinds = _NEVER.get(claim.kind, ("no fault", _KILLS))
    return f'{never}; use {kinds} and duration="10s"' if in_pytest else never


def operations_advice(claim: Claim, in_pytest: bool) -> str:
    """Return which operations a pytest test must add so that a guarantee has something to check, or ""."""
    return (
        f"; use functions={_FUNCTIONS[claim.kind]}"
        if in_pytest and claim.kind in _FUNCTIONS and not claim.subject
        else ""
    )
