"""`campaign --sweep`: every single fault at every step of a failover.

The package `failovers` plans the cases. `performing.py` runs one in a worker, and `subject.py` gives them to the
campaign's loop.
"""
