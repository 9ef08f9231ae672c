"""Runs a user's Java program beside whole Kafka, in one JVM and in virtual time: `exec --virtual-time -- java ...`.

It joins `virtual`, `real_brokers` and `engines.kafka`. The programs' requests take the same way as with `--real-kafka`,
so the scenarios, the history and the verdict are those of any application:

    program (JVM) -> `server` -> simulated network -> `execution`'s relay -> broker (JVM)

- `servers` has the JVM with whole Kafka, and checks Kafka's own rules.
- `execution` moves the JVM's clock and that of the simulated network together.
- `server` and `supervisor` have the programs' connections and processes.
- `java_time` gives the runs of a plan such clusters.
"""
