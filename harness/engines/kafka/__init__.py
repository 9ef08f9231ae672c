"""Whole, unmodified Kafka in one JVM, deterministically and in virtual time: `fencepost real kafka --virtual-time`.

It is a second way to run the servers of a real run, with the same nemesis, history, checkers and store. The runtime is
`fencepost.harness.jvm`. Python stays in charge: it injects the faults and hands out the operations, and between those
moments it lets the JVM's time pass.

- `setup` is all that a run needs beside its seed and its faults, and `operations` generates its workload.
- `jvms` compiles the Java programs and keeps a JVM from one run to the next. `clock` and `hosts` drive it.
- `cluster` starts the servers, `observer` polls them, and `clients` and `lanes` run the operations.
- `evidence/` records what the servers' messages and files show.
- `target` puts one run together. `patched` does so with the user's classes, and compares the run with their baseline.
  `exceptions` finds what only those classes throw.

`java/` has the programs `clients` and `observer`. Its `evidence` taps their connections, `zookeeper` needs a release
with ZooKeeper, and `logging` sends every release's log to its host.
"""
