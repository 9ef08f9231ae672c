"""Stability.

Preferred elections, reassignments and requested changes are allowed.
"""
