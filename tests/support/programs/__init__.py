"""Programs under test, and their dependencies, for `exec` and `client`."""
