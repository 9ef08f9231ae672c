"""History in, verdict out: each checker in its own file, fed one event at a time.

`linearizable` judges any history by a model of the object; see `fencepost.checkers.linearizability`.

The packages below use the terms of docs/reference/glossary.md, above all claim, gap, finding and heal. The heal's
`outside` lists the nodes with permanent faults. Further terms are:

- The *shared state* has the logs, metadata and faults that the events have shown. Its *ledger* is the checkers' own
  copy of each replica's log.
- The *policy* tolerates a finding whose `Cause` is a documented limit of Kafka.
- A *final read* reads a partition, or a group's offsets, at the end of the run.
"""

from fencepost.checkers.linearizability.check import linearizable

__all__ = ["linearizable"]
