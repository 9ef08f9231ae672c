"""Share groups (KIP-932): each record is delivered until a member finishes it, or until it has used up its attempts.

A *share-partition* is one group's state of one partition. A record is *finished* once it is accepted or archived, and
the *start offset* is that of the first record that is not.
"""
