"""Simulates failures. `scenarios` enumerates them, and `scenario_run` finds the worst outcome of each."""
