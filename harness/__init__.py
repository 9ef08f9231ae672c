"""Workloads, runs, campaigns, replay, reports and the command line.

Start with `results/runs/run.py`, which takes one spec to its verdict. `fencepost campaign` goes this way:

    cli/commands/campaigns.py   options become a `RunSpec` (simulation/spec.py)
    search/campaign.py          the loop gives each seed to a worker
    search/seed.py              the worker runs the spec with that seed
    simulation/execution.py     builds the cluster, and runs the workload, the faults and the recovery period
    results/runs/result.py      `finish` gives the history to the checkers
    results/terminal/           prints the verdict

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
