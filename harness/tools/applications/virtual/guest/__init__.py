"""The part of the simulation that runs in the application's process. It needs only the standard library.

The process runs in lockstep with the *host*, which is Fencepost's process: it works while virtual time stands still,
and then tells the host how long it waits. `start` puts the parts together.
"""
