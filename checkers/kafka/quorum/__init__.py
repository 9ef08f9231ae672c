"""Metadata quorum.

- Where voters can change, a majority is counted among the voters the node has in its log.
- The logs of observers are not checked.
- StaleLeaderBoundedTime has a margin of 0.75 fetch timeouts. Its limit restarts after a pause, a delayed fsync or
  timer, or a change of voters. A sole voter is exempt, and so is a process whose clock was moved, because Raft's timers
  use that clock.
- In a static quorum, a voter with a wiped disk may forget its epoch and vote. A second leader is then an expected loss
  only if the voters that remember their vote could not have prevented it.
"""
