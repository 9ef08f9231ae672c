"""Three tools that use the core, which knows none of them.

- `applications`: `exec` and `client`, which test a user's program.
- `advice`: `advise` and `compare`, which assess a cluster's configuration.
- `real_time`: `real` and `conform`, which run real servers in real time.
"""
