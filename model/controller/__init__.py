"""The KRaft controller: it decides metadata changes and writes them to the Raft log.

An *operation* reads the metadata and returns records and a response (`result`). It reads the *optimistic image*, which
includes the records that are appended but not committed yet (`optimistic_state`). No operation records anything in the
history; `witness` does that.
"""
