"""The cluster's state, rebuilt from a history once for all rules: logs, leaders, committed records, metadata."""
