"""Property testing with Fencepost: Hypothesis strategies, a simulated cluster for tests, and drivers for other systems.

Users import from `fencepost.strategies` and `fencepost.testing`. pytest loads `pytest_plugin` by its entry point.

pytest imports it before the plugin can opt out: PYTEST_DONT_REWRITE
"""
