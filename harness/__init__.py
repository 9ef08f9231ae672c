"""Workloads, runs, campaigns, replay, reports and the command line.

The packages, from the top down. Each imports only those below it.

    cli, property   the command line; the pytest plugin and strategies for Hypothesis
    tools           `exec` and `client`, `advise` and `compare`, `real` and `conform`. The rest is the core.
    options         turns what the user gave, with the files that describe a cluster, into a spec
    search          runs a spec with many seeds, and shrinks failures
    judging         takes one spec to its verdict, with extra runs and known flaws. Start with `judging/run.py`.
    engines         perform a spec: the model, or whole Kafka in virtual time
    results         stores, explains and prints a result
    wire            Kafka's protocol in front of the model
    simulation      builds the model's cluster, and runs the workload, the faults and the recovery period
    spec            the input of a run, its files, and the generators of what it leaves open
    java            the JDK, Kafka's releases, and the bridges to Kafka's own classes
    runtime         worker processes, signals and text

The harness has no protocol code. The controller's election is in model/zk_controller/controller_election.py, the vote
in model/raft/election.py, and the GC pause in nemesis/kinds/process.py.

All packages use the terms of docs/reference/glossary.md, and each defines those that it adds.

pytest imports it before the plugin can opt out: PYTEST_DONT_REWRITE
"""
