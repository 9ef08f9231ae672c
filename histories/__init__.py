"""Histories: the events of a run, the store of run directories, and readers for the histories of other tools.

Start with `event.py`. A history is a `Header` and a list of events, as in Jepsen: the clients' operations, the faults,
and the observations in which a node says what it has done. The model and the checkers share nothing else.

    the controller's election   vocabulary/controllers.py   `ControllerClaimed`
    the vote                    vocabulary/controllers.py   `RaftVoteGranted`
    the GC pause                vocabulary/nodes.py         `NodePaused`; the fault itself is in `faults.py`

For Fencepost's own runs:

    vocabulary/             a class for every event, with its meaning and its fields
    recorder.py             collects the events of a run, and computes their digest
    header.py, history.py   the history's file
    store.py                the folder of stored runs

For the histories of other tools, in the order in which one is read:

    formats/                Jepsen's EDN, JSON Lines and others; `native/` is the optional C reader
    pairing.py              joins each invocation with its completion
    interpretation/         decides what the operations mean to a model

`text/` has the helpers for messages. The other modules have names and numbers that the model and the checkers must
agree on, such as `partition_names.py`.
"""

# No event may be created before its class is declared.
from fencepost.histories import vocabulary as vocabulary
