"""`--skip-waits`: one clock for a cluster and its programs, which jumps whenever all of them sleep.

The library in `native` is loaded into the programs, never into Fencepost. The two share the memory of `page`.
`threads` finds the run's threads, `blocking` says whether their waits are understood, and `clock` moves the time.
"""
