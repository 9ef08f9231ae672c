"""Generate a schedule of faults from a seed. Start with `selection`.

The terms of this package:

- A *group* is not a consumer group, but the nodes that run one protocol, such as the quorum or the replicas of a
  partition (`groups`). "Leader" and "follower" mean those of the group.
- A *step* generates one fault or a few (`steps`), and an *episode* is a chain of steps against one group (`generator`).
- A *general* episode works on any group, and aims at no particular bug. A *sequence* is a scripted episode that aims at
  one weakness (`nemesis.sequences`).
- An *entry* is a named, weighted generator of episodes (`registry`).
- The *effect* of a kind of fault is its category: crash, silence, lag, disconnect, an operator's request, or other.
- A *swarm* is the subset of entries, groups and kinds from which a schedule draws (`swarm`).
"""
