"""A group's generation is written to the log only at SyncGroup, so its number can recur after a failover.

A member rejoins and gets the next generation. Before it syncs, the coordinator is paused. The new coordinator refuses
that generation, accepts the previous one, and hands out the same number again at the next join.
"""

from testbeds.groups import Heartbeat, Join, Sync
from testbeds.kraft import SESSION_S, KRaftTestbed

OFFSETS = "__consumer_offsets-0"


def run(bed: KRaftTestbed) -> None:
    bed.group = "renumbered"
    bed.provide_offsets_topic()
    old = bed.view(1, OFFSETS).leader
    (new,) = (broker for broker in bed.brokers if broker != old)
    bed.until("a broker coordinates", lambda: bed.coordinates(old))
    first = bed.answered(bed.ask_group(old, Join("", ("consumed",))))
    bed.note(f"a consumer joins: {first.error}, in generation {first.generation}")
    bed.note(f"it assigns: {bed.group_error(old, Sync(first.member, first.generation))}")
    second = bed.answered(bed.ask_group(old, Join(first.member, ("consumed", "more"))))
    bed.note(f"it joins again: {second.error}, in generation {second.generation}")

    bed.pause(old)
    bed.timed("the other broker coordinates", lambda: bed.coordinates(new), SESSION_S)
    for generation in (second.generation, first.generation):
        bed.note(f"generation {generation} there: {bed.group_error(new, Heartbeat(first.member, generation))}")
    third = bed.answered(bed.ask_group(new, Join(first.member, ("consumed", "most"))))
    bed.note(f"it joins once more: {third.error}, in generation {third.generation}")
    bed.note(f"it assigns: {bed.group_error(new, Sync(first.member, third.generation))}")

    bed.resume(old)
    bed.until("the first broker is back in the ISR", lambda: bed.view(new, OFFSETS).isr == bed.brokers)
    bed.await_brokers()
