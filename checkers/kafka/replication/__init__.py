"""Rules about partitions: their ISRs, their replicas' logs, and committed records."""
