"""Says what is unusual about an event: how it compares with the cluster's true state, and what its node could know.

The functions describe kinds of event. None of them knows a rule or a bug.

Each function takes one kind of event, compares it with `history_index` (the cluster's state at any event), and yields
*remarks*: sentences that are shown beside the event, and may cite another. A remark's weight says how much it explains:
CONTEXT helps to understand, UNUSUAL is worth a look, and CONTRARY means that the node acted against the state of the
cluster. No verdict depends on remarks.
"""
