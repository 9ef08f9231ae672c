"""Runs a user's asyncio application inside the simulation, in virtual time.

Each instance is a real process, in which `guest` replaces the event loop, clocks, randomness and threads. `server`
runs these processes and the cluster in lockstep. `cluster` puts that under the `LiveCluster` of real time, so both
have the same scenarios, checks and verdict.
"""
