"""A target, a fault and a workload of one's own."""

from fencepost.plugin import Fault, fault, target, workload


@target
def shortest_log(state):
    """The follower of orders-0 with the fewest records."""
    partition = state.partition("orders-0")
    followers = [broker for broker in partition.on if broker != partition.leader]
    return min(followers, key=lambda broker: partition.on[broker]["log_end_offset"], default=None)


@fault
def lag_then_crash(run):
    """A follower falls behind, and then its leader crashes."""
    lag_ms = run.random.between(100, 600)
    yield Fault("pause", duration=f"{lag_ms}ms", target=shortest_log)
    yield Fault("kill", at=f"{lag_ms}ms", duration="1s", target="leader orders-0")


@workload
def hot_partition(run):
    """All clients write to one partition."""
    for at_us in range(1_000_000, run.duration_us, 50_000):
        write = {"f": "produce", "topic": "orders", "partition": 0, "count": 1, "acks": "all", "idempotent": True}
        yield {"at_us": at_us, "client": run.random.below(run.clients), **write}
