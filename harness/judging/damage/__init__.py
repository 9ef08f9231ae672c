"""Makes a run's account of damage (`checkers.suite.damage`).

A finder in `triggers` yields a `Sign`: what a flaw predicts. `spreading` turns a sign into entries, and `healing` says
when each ends. `account` keeps the entries of the signs that a violation confirms, and `share` measures them.
"""
