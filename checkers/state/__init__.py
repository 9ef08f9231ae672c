"""The cluster's state, rebuilt from a history once for all rules: logs, leaders, committed records, metadata.

`timeline` says what that state was at any event. Explanations, outages and reports use it too, so they agree with the
rules. No tolerance rests on what the checked server has measured, which the vocabulary marks as `Measured`:

- `wall_clocks` and `leader_appends` derive times and sizes from the history.
- `settings` says which values of a setting a broker can hold, and `syncs` up to where a replica must be durable.
- `basis` finds the logs and nodes that a finding rests on, so that damage elsewhere does not explain it.
- `majorities` says whether a quorum can still elect, and `znode_changes` when every broker must learn of a change.
- `exemptions` has the exemptions from the rules, each with its object and its end.
"""
