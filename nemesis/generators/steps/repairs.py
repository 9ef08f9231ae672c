"""Steps in which a partition needs an operator: its log is damaged, or its last in-sync replica is gone."""

from dataclasses import replace

from fencepost.nemesis.core.events import FAULT_BEGAN
from fencepost.nemesis.core.faults import Fault
from fencepost.nemesis.generators import groups
from fencepost.nemesis.generators.generator import Context
from fencepost.nemesis.generators.steps.choices import at, cut_from_peers, fault_of, outlasting_us
from fencepost.nemesis.generators.steps.leaders import hand_over
from fencepost.nemesis.sequences.kraft import hit_by


def damage_log(context: Context) -> list[Fault]:
    """Corrupt a replica of the group's partition, and move the partition, so that old records are read again."""
    context = _among_replicas(context)
    group = context.group
    target = context.rng.choice((group.leader, group.leader, group.follower))
    damage = replace(fault_of(context, "corrupted-record", None, target, outlasting_us(context)), file=group.partition)
    return [damage, *hand_over(context.after(damage))]


def force_election(context: Context) -> list[Fault]:
    """Cut the leader off until it is alone in the ISR, stop it, and request an unclean election.

    The winner of such an election is alone from the start. So a repetition is quick, and logs differ in several epochs.
    """
    context = _among_replicas(context)
    rng, timeout_us = context.rng, context.timeout_us
    alone_us = rng.between(1, timeout_us) if context.earlier else context.timing.replica_lag_us * 8 // 5
    noticed_us = timeout_us * 5 // 4
    elected = at(context, "broker.became-leader") if context.earlier else None
    cut = cut_from_peers(context, elected, context.group.leader, alone_us + 1)
    context = context.after(cut)
    alone = at(context, FAULT_BEGAN, delay_us=alone_us)
    stop = fault_of(context, "kill", alone, hit_by(str(cut.name)), noticed_us + rng.between(1, timeout_us))
    context = context.after(stop)
    election = fault_of(context, "elect-leader", at(context, FAULT_BEGAN, delay_us=noticed_us), context.group.leader, 0)
    return [cut, stop, replace(election, election="unclean")]


def _among_replicas(context: Context) -> Context:
    return replace(context, group=groups.replicas(context.timing, context.group.partition))
