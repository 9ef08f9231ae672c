"""Migration.

These rules are about the migration from ZooKeeper to KRaft, and its rollback. The other rules are checked too: on each
side separately, or on the metadata of the side in control.

After the takeover, time limits need healthy majorities of both the quorum and the ensemble. A broker that gets no
updates, because it is in the wrong mode for the current step, has no time limits.
"""
