"""From a history to what the user sees. From the bottom up:

- `analysis`: what a history shows, such as causes, outages and coverage.
- `checking`: the check of any system's history, for `fencepost check`.
- `runs`: a run with its verdict, its directory and its replay.
- `terminal`, `debugger` and `report`: the three ways to look at a run.

pytest imports it before the plugin can opt out: PYTEST_DONT_REWRITE
"""
