"""Turns the messages and files of whole Kafka into the events that the simulation has, so that its rules apply.

Nothing looks into a server. A role is recorded when a node first acts in it, and a high watermark when it is sent. So
an event can be later than the step that it shows, but never earlier. Two consequences recur:

- A response may leave after its node has moved on. So it is compared only with what that node had shown before it
  *read the request*.
- What a node has shown is a lower bound of what it knows.

`collector` passes each report of the JVM to the parts. `messages` and `log_files` read those reports, and `journal`
records events. `quorum` and `controllers` follow KRaft, and `zookeeper` and `control_requests` the other mode.
`replica_logs` and `replica_roles` follow partitions. `groups` and `transactions` follow the `coordinators`.
"""
