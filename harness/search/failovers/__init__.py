"""The steps of failovers, and the single faults that can hit them. A sweep tries all of these, and branches a few.

`catalogue.py` builds a small run around each failover of a mode, with the clients of `load.py`. `tracing.py` finds the
steps in such a run, or in any other. `plan.py` makes a case of each step and fault, and orders the cases.
"""
