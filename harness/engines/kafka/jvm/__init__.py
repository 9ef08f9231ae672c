"""Runs unmodified Java programs on many hosts inside one JVM, deterministically and in virtual time.

It knows nothing of Kafka. It replaces what the JDK offers a program: threads, clocks, random numbers, sockets, the
syncing of files, and the life of a process. Whatever else would reach the outside, such as a real socket, ends the run.

- `build` compiles the runtime for JDK 25 into the cache. `aot_cache` lets its JVMs start faster.
- `virtual_jvm` starts such a JVM, and drives it in lockstep through a pipe. `trace` compares two of its runs.
- `threads` has their stacks, and `machine` the words for an error of the real machine.
- `patcher/` writes changed copies of the JDK's classes, which call `core/`: the scheduler, the hosts and the hooks.
- `network/` is TCP in memory, and `launcher/` loads the programs and carries out the driver's commands.

A thread gives way only where it blocks, reads much of a file, or is stalled at a lock. Computing takes no time. So data
races stay invisible. The processes share their classes, and with them their static fields. Only those of a user's
program have their own (`core/Program.java`).
"""
