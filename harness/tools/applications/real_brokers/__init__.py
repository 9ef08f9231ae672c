"""Runs the user's programs against real brokers: `exec --real-kafka` and `client --real-kafka`.

The programs, their hosts, the nemesis and the history are those of any other run with real clients. Only the servers
differ: each node of the simulation stands in for a real one, and passes its requests and its faults on to it.

    program -> WireServer -> simulated network -> `relay` -> real broker, in the process of `keeper`

- `keeper`, `servers`: the process that has the real servers in its namespaces, and the handle to it.
- `stand_ins`: the nodes, with the faults that they support.
- `relay`, `responses`: a request's way to the real broker, and what the history needs of its response.
- `survey`, `batch_names`: the leaders and logs of the real cluster, as Fencepost's own client reads them.
- `execution`, `plan`: one run, and its place in an `ApplicationPlan`.
"""
