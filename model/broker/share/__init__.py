"""Share groups (KIP-932), whose members read the same partitions and acknowledge single records.

Three roles of a broker take part:

- The group coordinator has the members and their assignments (`membership`, `administration`).
- A partition's leader lends out records under a timed lock (`sessions`, `fetches`, `partition`). Locks are only in its
  memory.
- The share coordinator stores which records are finished, in __share_group_state (`coordinator`, `state_log`). The
  other two reach it through the `persister`.
"""
