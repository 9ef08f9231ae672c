"""Checkers for histories that need no search, because their values reveal the order of the operations.

A version, an offset or a unique value links each read to the write that it saw. The order is then known, or nearly, and
only real time is left to check. That takes linear time after sorting.

Each checker takes the operations of one part. It returns a valid `PartOutcome` if it constructed an order, and an
invalid one with the operations that contradict each other. It returns None if it cannot decide, for example because two
operations wrote the same value. The search then decides.
"""
