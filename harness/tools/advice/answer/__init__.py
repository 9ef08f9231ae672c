"""Builds the answer of `advise`: the recommended changes, the first screen, and the JSON data."""
