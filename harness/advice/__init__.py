"""`fencepost advise`: which failures lose data or stop a cluster, and which changes help. Every answer is simulated.

`subjects` groups the topics, `layout` reduces the cluster by symmetry, `scenarios` enumerates the failures,
`scenario_run` finds the worst of one's `scripted_run`s, `table` combines the outcomes into `rows`, and `changes`
tries other settings.
`problems` adds what no simulation shows, `assessment` runs these steps, and `summary` and `screen` say what to do.
`deployment` collects the facts, and `reliance` applies them to the rows. `remedies` turns the `proposals` into a
`patch` and a `reassignment`.
"""
