"""Metadata entries.

Each entry that a client can change is a register. Requests must explain its changes, and reads must return its values.

`committed` replays the records into the versions of each entry. `effects` says which versions a request can create,
`attempts` how often, and `duties` which need no request. At the end, the linearizability engine searches for an order.
`records` demands a request or a duty for every other record and znode.
"""
