"""The events of type `fault` that mark a phase of the run. In all other such events, `f` is a kind of fault."""

#: The meaning of each mark.
MARKS: dict[str, str] = {
    "heal": (
        "All faults end, except those that remain. `quiet_us` is the recovery period; `outside` lists any permanently "
        "removed nodes."
    ),
    "ended-early": "The fault with the index `ended` has reached its `until`.",
    "recovered": "All servers run and agree, so the remaining operations start early. May be missing.",
    "quiet-end": "The end of the run. `nodes` has each node's final state.",
}
