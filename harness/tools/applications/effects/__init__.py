"""Finds where the input of a service ends, without a declared pipeline. It is pure, apart from reading files.

A *place* is a topic, a table, a pattern of Redis keys or of file names, or the calls to a dependency. `places` names
them, and `reading` and `files` turn their contents into *items*. `traces` finds the inputs' unique tokens in those.
`learning` derives from two runs without faults, the *controls*, which places each input must reach: the `expected`
effects. `comparing` then hands each of those to the checker as a pipeline.

An item is one record, row, line or call. A *token* is a long id in it, such as a UUID. A *question* is a doubt that
only the user can settle; no run is VALID while one is open.
"""
