"""Whole, unmodified Kafka in one JVM, deterministically and in virtual time: the engine of `--real-kafka`.

The runtime is `jvm`. Python stays in charge: it injects the faults and hands out the operations, and between those
moments it lets the JVM's time pass. The nemesis's side of a cluster is in `engines.servers`.

- `engine` says what it can do, and `run` performs one spec. `setup` has that spec's settings as Kafka takes them.
- `generated_settings` and `generation` complete a spec from its seed. `following` fits it to a simulated failure.
- `jvms` compiles the Java programs and keeps a JVM from one run to the next. `clock` and `hosts` drive it.
- `programs`, `members`, `log_directories` and `cluster` start the servers. `observer` polls them, and `points` lets
  faults wait for their messages.
- `clients`, `client_process` and `lanes` run the operations. `share_groups` ends a run that has such groups.
- `upgrade` takes the servers to another release.
- `evidence/` records what the servers' messages and files show.
- `patch` measures the user's classes, and compares them with their baseline. `exceptions` finds what only they throw.

`java/` has the programs `clients` and `observer`. Its `evidence` taps their connections, `zookeeper` needs a release
with ZooKeeper, `share` one with share groups, and `logging` sends every release's log to its host.
"""
