"""Benchmarks of the simulation and the checkers. `python -m benchmarks` runs the main ones."""
