"""`--skip-waits`: one clock for a cluster and its programs, which jumps whenever all of them sleep.

The library in `native` is loaded into the programs, never into Fencepost. The two share the memory of `page`.
`threads` finds the run's threads, `blocking` says whether their waits are understood, and `clock` moves the time.

The library is loaded with LD_PRELOAD, and replaces libc's functions that read the time or wait. Such a program is *on
the clock*. The library *books* each wait by writing its deadline to the page. A wait is *understood* if it is booked,
or if it has no timeout and only a thread of the run can end it. The deadlines of Fencepost's own threads are *alarms*.
"""
