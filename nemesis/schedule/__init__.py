"""A schedule of faults: how it is validated, and how it is injected."""
