"""The third stage of a run: builds the cluster, and runs it. Start with `execution.py`."""
