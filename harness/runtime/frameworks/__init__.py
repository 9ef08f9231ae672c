"""One adapter for each test library. Nothing else uses the private attributes of these libraries.

Each adapter's `changed` names those that its library no longer has. Our fixtures then refuse to run, because a test
could pass by mistake. What runs for every test, also for one without our fixtures, gets by without them.

PYTEST_DONT_REWRITE
"""
