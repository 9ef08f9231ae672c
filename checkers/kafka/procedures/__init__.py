"""Procedures.

A schedule with steps is checked by all other rules too. These add what an operator asks, and name the step to blame.
"""
