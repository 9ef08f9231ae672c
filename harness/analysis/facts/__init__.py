"""What was true in a cluster at any event, and how an event compares with that.

`past` and `logs` rebuild the state from the history alone. The other modules make remarks about one event: what its
node knew, or could not know. They describe kinds of event. None of them knows a rule or a bug.
"""
