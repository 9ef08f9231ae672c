"""Metadata quorum.

In KRaft mode, the controllers keep the metadata in one log, which they replicate with Raft.

Where voters can change, a majority is counted among the voters that the node has in its log. The logs of observers are
not checked.
"""
