"""The first stage of a run: its spec, the cluster that the seed chooses, and the checks of its parts."""
