"""`fencepost advise` and `compare`: which failures lose data or stop a cluster, and which changes help.

`cluster_files` reads the user's input, and `cluster` groups its topics. `failures` simulates each group, and `results`
combines the outcomes into rows. `retention` calculates what time alone does. `assessing` runs these steps and tries
other settings, `fixes` puts those into the user's files, and `wording` and `answer` say what to do. `compare` measures
ZooKeeper against KRaft.

Beside the glossary's row, case and gate, the terms are:

- A *subject*, or group, is the topics that have the same settings, with their cluster. Its *table* has the result of
  each row. A row's cases are scripted *scenarios*, or seeds for random faults.
- A *fact* is something about the deployment on which rows rely, such as that a broker's disk survives a restart.
- A *problem* is wrong without any failure, such as a minimum ISR above the number of replicas. An *improvement* is a
  change that has prevented a loss in the simulation. Both lead to a *proposal*, a change that `advise` recommends.
- A *slot* is the place where a file takes a new setting.

Only the row of random faults is an ordinary run with all checkers. The others are scripted with the `Stepper` of
`simulation/stepping.py`, and are read only by the checkers of client guarantees and of committed records.
"""
