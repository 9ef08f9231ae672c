"""What a history has shown so far, kept once for all rules: logs, leaders, committed records, losses, metadata."""
