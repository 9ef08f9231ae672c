"""Procedures.

A schedule with steps is checked by these rules alone. The others assume fixed voters and one metadata log.
"""
