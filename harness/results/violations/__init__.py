"""Violations as the harness shows and stores them.

A checker reports a `Violation`. The harness makes it a `ReportedViolation` (`reported.py`), and adds its `Explanation`
(`explanation.py`). `order.py` decides which of a run's violations is shown first.
"""
