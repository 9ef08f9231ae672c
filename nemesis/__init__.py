"""The nemesis: it generates, validates and injects faults. It sees a cluster only through the `Cluster` protocol.

Start with `core/faults.py`. A `Fault` is data: a kind, a target, and a time or a failpoint. A schedule is a list of
faults, and `schedule/injector.py` carries it out, on the model or on real servers.

    the GC pause                kinds/process.py        `Pause`; the model's part is in model/kernel/node.py
    "the active controller"     core/targets.py         a target is resolved when its fault begins
    an election, a vote         core/failpoints.py      moments such as `controller.ready` and `raft.vote-granted`
    a zombie controller         sequences/zombies.py    faults that let a replaced controller act again

The packages, each of which uses only those above it:

    core        faults, targets and failpoints, and the `Cluster` protocol
    kinds       a class for each kind of fault; `kind.py` says how to add one
    schedule    reads, validates and injects a schedule
    sequences   written combinations of faults that aim at one weakness
    generators  make a schedule from a seed; start with `selection.py`

A *point* is a moment for which a fault can wait: a failpoint, or any message, fsync or observation (`core/events.py`).
A *trigger* says at which occurrence of a point a fault begins or ends. To *hold* a message is to leave it unread in its
receiver's socket. The *operator* is a client with which the nemesis sends admin requests.
"""
