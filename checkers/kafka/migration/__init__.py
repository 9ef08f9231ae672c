"""Migration.

The other rules are checked too: on each side separately, or on the metadata of the side in control. After the
takeover, time limits need healthy majorities of both the quorum and the ensemble. These are exempt:

- a broker that gets no updates because it is in the wrong mode for the current step;
- topics being deleted;
- a topic that a ZooKeeper-mode broker creates during the takeover, without acknowledging it.
"""
