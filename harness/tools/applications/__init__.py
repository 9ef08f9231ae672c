"""Tests a user's own application against a simulated cluster that speaks Kafka's wire protocol.

`deployment` says what is asked. `running` performs it with a `cluster` and the application's `processes`.
`results` gives the verdict, and `shrinking` makes a failure smaller. `sweep` tries every error at every request.

`virtual` and `skipping` are the two clocks beside real time. `real_brokers` puts real Kafka behind the cluster's nodes,
`java` joins that with virtual time for Java programs, and `client` tests a client library instead of an application.

The steps of the application are failpoints, such as `application:committed`. A scenario's *aim* narrows its point to
one service, consumer group or dependency. The *profile* of an application is what it did in a run without faults. A
feed fills *templates*, texts with placeholders such as `${id}`, and may take *samples*, the user's own records, as
models.

Options, `fencepost.toml` and the pytest markers all become one `Deployment`. A run takes it in a `LiveClusterPlan`, and
gives a `LiveClusterRecord`. `cli/commands/application/flow.py` is the one way through `exec` and `client`: a run
without faults, the cases, the verdict, shrinking, and the writers. Scenarios, seeds and a sweep are its `CaseKind`s.
Code in this package must wait only through its `ClusterServer`, because virtual time replaces that.
"""
