"""ZooKeeper.

- Reads may be stale, even after a `sync`, because a deposed leader can answer it. So only updates must be linearizable.
  An indeterminate update may have taken effect.
- NoAckedUpdateLost uses only reads whose session has written since the faults. Without one, the verdict is UNKNOWN.
- ZkWriteFencing skips a write whose transaction is unknown.
- A wiped disk makes a finding an expected loss only if a majority can then form without the lost data, and only in
  the epochs that existed then.
"""
