"""What every part of the nemesis uses: faults as data, targets, failpoints, and the `Cluster` protocol."""
