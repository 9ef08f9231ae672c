"""Runs a written workload with its faults on real brokers, along the path that the simulation has taken.

- `cluster_state`: the facts about a cluster that both runs have.
- `rehearsal`: simulates the spec, and lists its steps, each with the state before it.
- `cluster`, `clients`: the real servers and clients, which report the same facts.
- `conductor`: takes the steps, and notes where the real run leaves the path.
- `target`: makes these the parts of an ordinary real run.
"""
