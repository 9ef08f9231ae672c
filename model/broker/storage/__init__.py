"""A replica's log on disk, the state that is derived from it, and its compaction (Kafka's storage module)."""
