"""The steps of general episodes. They know leaders, followers, messages, fsyncs and timeouts, and no particular bug.

A step that is not the first of its episode waits for an event after the fault before it, so faults form causal chains.

A *step* is a function from a `Context` to one fault or a few. It aims at the context's *group*: the nodes that run one
protocol, such as the quorum or a partition's replicas. "Leader" and "follower" mean those of that group.
"""

from fencepost.nemesis.generators.steps.changes import change_again, interrupt, miss, request
from fencepost.nemesis.generators.steps.choices import CRASH, DISCONNECT, LAG, OTHER, REQUEST, SILENCE, hold_message
from fencepost.nemesis.generators.steps.exchanges import break_exchange
from fencepost.nemesis.generators.steps.failures import (
    crash_at_write,
    disturb,
    fail_write,
    follow_up,
    hinder,
    hit_again,
    lag,
    react,
    remove_follower,
    restart,
    shut_down_early,
    stall_at_write,
    stop_all,
    timed_fault,
)
from fencepost.nemesis.generators.steps.interruptions import (
    disconnect_in_step,
    interrupt_load,
    interrupt_step,
    pause_in_step,
    stretch,
)
from fencepost.nemesis.generators.steps.leaders import (
    contest,
    cut_controller,
    cut_followers,
    cut_upstream,
    depose,
    hand_over,
    impair_leader,
    move_back,
    reconnect_clients,
)
from fencepost.nemesis.generators.steps.messages import (
    delay_response,
    hold_request,
    hold_until_step,
    lose_acknowledgements,
    overtake_request,
)
from fencepost.nemesis.generators.steps.rare_messages import break_election, move_role, outlive_elections
from fencepost.nemesis.generators.steps.repairs import damage_log, force_election

__all__ = [
    "CRASH",
    "DISCONNECT",
    "LAG",
    "OTHER",
    "REQUEST",
    "SILENCE",
    "break_election",
    "break_exchange",
    "change_again",
    "contest",
    "crash_at_write",
    "cut_controller",
    "cut_followers",
    "cut_upstream",
    "damage_log",
    "delay_response",
    "depose",
    "disconnect_in_step",
    "disturb",
    "fail_write",
    "follow_up",
    "force_election",
    "hand_over",
    "hinder",
    "hit_again",
    "hold_message",
    "hold_request",
    "hold_until_step",
    "impair_leader",
    "interrupt",
    "interrupt_load",
    "interrupt_step",
    "lag",
    "lose_acknowledgements",
    "miss",
    "move_back",
    "move_role",
    "outlive_elections",
    "overtake_request",
    "pause_in_step",
    "react",
    "reconnect_clients",
    "remove_follower",
    "request",
    "restart",
    "shut_down_early",
    "stall_at_write",
    "stop_all",
    "stretch",
    "timed_fault",
]
