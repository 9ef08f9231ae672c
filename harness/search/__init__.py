"""Searches for failures with many runs, and shrinks them.

Start with `campaign.py`, the loop. A `SystemUnderTest` (`results.py`), here called the subject, yields the cases
(`cases.py`); `simulated_seeds.py` is the subject of `fencepost campaign`. `branching/` searches near one run, and
`shrinking/` makes a failing run small.
"""
