"""Metadata quorum.

Where voters can change, a majority is counted among the voters that the node has in its log. The logs of observers are
not checked. The time limit for a stale leader has a margin of 0.75 fetch timeouts, starts again after a pause, a slow
disk or a change of voters, and does not apply to a process whose clock was moved.
"""
