"""Property testing with Fencepost: Hypothesis strategies, a simulated cluster for tests, and drivers for other systems.

Users import from `fencepost.strategies` and `fencepost.testing`. pytest loads `pytest_plugin` by its entry point.
"""
