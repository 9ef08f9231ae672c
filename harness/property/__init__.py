"""Property testing with Fencepost: Hypothesis strategies, a simulated cluster for tests, and drivers for other systems.

Users import from `fencepost.strategies` and `fencepost.testing`. pytest loads `pytest_plugin` by its entry point.

pytest imports this package before the plugin can turn the rewriting of assertions off: PYTEST_DONT_REWRITE
"""
