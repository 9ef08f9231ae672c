"""`fencepost client`: a campaign against a Kafka client library, through a driver that speaks JSON lines.

Each instance of the driver gets a *job*. That has its role (producer, consumer or transactional pipeline), its topics
and settings, and a list of *steps* that it repeats: what to send, whether to wait or to commit, and how long to pause.
A case of the sweep fails one step of one role in one way. `checkers.kafka` defines the guarantees.
"""
