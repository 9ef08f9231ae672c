"""Campaigns on real servers. `search` runs the seeds and `kafka` performs each run; neither knows the other.

- `one_run`: a run in a process of its own, because a process can enter namespaces only once.
- `subject`: what `search` needs to know of such runs.
- `shrinking`: repeats a failure, and removes the faults that it does not need.
"""
