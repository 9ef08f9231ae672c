"""Derived state.

Nodes report it after loads, truncations and changes of role, before they stop, and at the end.
"""
