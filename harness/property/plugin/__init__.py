"""The parts of the pytest plugin. Every project loads them, so they import the simulator only when a test uses it."""
