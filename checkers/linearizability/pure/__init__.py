"""The search engine in plain Python. `native/` has the same algorithms in C.

The *window* has the operations that are pending at one return. An operation's *deadline* is its return. Operations of
one *class* have the same effect in every state.
"""
