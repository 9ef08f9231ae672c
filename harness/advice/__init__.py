"""`fencepost advise`: which failures lose data or stop a cluster, and which changes help. Every answer is simulated.

From left to right: `subjects` groups the topics, `layout` reduces the cluster by symmetry, `scenarios` enumerates the
failures, `scenario_run` simulates one, `table` folds the outcomes into `rows`, and `changes` tries other settings.
`assessment` runs all of it.
"""
