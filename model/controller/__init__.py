"""The KRaft controller: it decides metadata changes and writes them to the Raft log."""
