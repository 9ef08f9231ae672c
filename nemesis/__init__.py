"""The nemesis: it generates, validates and injects faults. It sees a cluster only through the `Cluster` protocol."""
