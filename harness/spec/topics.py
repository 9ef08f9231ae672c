"""The topics of a generated workload."""

TOPICS = ("orders", "payments", "clicks")
PARTITIONS = 2
EXTRA_TOPICS = ("temporary-a", "temporary-b")
