"""What every command needs, and what knows nothing of Kafka: workers, budgets, progress and output files.

`text` formats and prints for people. `frameworks` has the adapters for pytest and other test libraries.

pytest imports it before the plugin can opt out: PYTEST_DONT_REWRITE
"""
