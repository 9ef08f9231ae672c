"""Brings back what a test's coroutine has changed in the test's objects, although it ran in a fork.

Before the run, `inventory` lists the objects that the test can reach. A fork has them at the same addresses. Just
before a fork ends, `recording` compares their `parts` with what they were, and sends the differences by `transfer`.
After the run, `merging` applies those of all forks to the originals. What cannot be applied becomes `Unavailable`,
which fails the test if it is used. No fork sees another's changes, so a run is the same with and without this.
"""
