"""Consumer groups.

These rules are about both group protocols: what coordinators decide and answer, and what consumers own and read.

Simulated consumers report their partitions only if their protocol, assignor or automatic commits are set. The rules
about what a consumer owns need those reports.
"""
