"""Kafka's own group coordinator in a simulated broker.

`service` takes the broker's calls, and `process` turns them into commands for `BridgedCoordinator.java`. `messages`,
`records` and `memory` translate. `log` appends and loads, and `evidence` records what the rules need.
"""
