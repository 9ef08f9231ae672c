"""Workloads, runs, campaigns, replay, reports and the command line.

Start with `checked_run/run.py`, which takes one spec to its verdict. The folders are the stages of a run:

    simulation/spec         the input of a run, and the cluster that its seed chooses
    simulation/workload     generates the clients' operations and the faults
    simulation/execution    builds the cluster, and runs the workload, the faults and the recovery period
    checked_run             gives the history to the checkers
    results                 stores, explains and prints the result

`cli` turns options into a spec, and `search` runs it with many seeds.

The harness has no protocol code. The controller's election is in model/zk_controller/controller_election.py, the vote
in model/raft/election.py, and the GC pause in nemesis/kinds/process.py.

The other packages serve other commands:

    wire, application           `exec` and `client`: a user's program against the model, through Kafka's protocol
    real                        `real` and `conform`: real Kafka and ZooKeeper under faults
    formats, cluster_files      readers of Compose files, Helm values and other descriptions of a cluster
    advice                      `advise` and `compare`
    property                    the pytest plugin, and strategies for Hypothesis
    runtime                     worker processes, signals and text, for all of them

All packages below use the terms of docs/reference/glossary.md, and each defines those that it adds.

pytest imports it before the plugin can opt out: PYTEST_DONT_REWRITE
"""
