"""The result of one run: making, storing, loading and replaying it."""
