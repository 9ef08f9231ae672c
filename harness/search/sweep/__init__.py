"""`campaign --sweep`: every single fault at every step of a failover.

`failovers.py` builds a small run around each failover of a mode, and `tracing.py` finds the steps in such a run, or in
the user's schedule. `plan.py` makes a case of each step and fault, `performing.py` runs one in a worker, and
`subject.py` gives them to the campaign's loop.
"""
