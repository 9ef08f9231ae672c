"""Derived state.

What a node keeps in memory must equal a replay of its source. Nodes report that state after loads, truncations and
changes of role, before they stop, and at the end of the run.
"""
