"""Searches for failures with many runs, and shrinks them.

Start with `campaign.py`, the loop. A `SystemUnderTest` (`results.py`), here called the subject, yields the cases
(`cases.py`); `simulated_seeds.py` is the subject of `fencepost campaign`. `failovers/` plans the cases of `sweep/` and
of `branching/`, and `shrinking/` makes a failing run small.
"""
