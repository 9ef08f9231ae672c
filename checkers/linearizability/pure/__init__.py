"""The search engine in plain Python. `native/` has the same algorithms in C."""
