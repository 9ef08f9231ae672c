"""The group coordinator: the partitions of __consumer_offsets, committed offsets, and both group protocols."""
