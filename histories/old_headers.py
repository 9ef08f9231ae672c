"""Upgrades the header of an earlier release once, when its history is read, so that checkers need no case for it.

No upgrade can add evidence. Where an old history lacks some, checkers ask its header what it offers, as for any engine.
"""

from fencepost.histories.header import Header

#: An item of `Header.plugin_gaps`.
_NOT_COMPARED = ["not-checked", "the run was stored without a comparison with Kafka; run it again"]


def upgraded(header: Header) -> Header:
    """Return a header that says in today's fields what an old one left implicit."""
    added = Header()
    if header.claims is None and header.mode:  # such a run announced no final read, so none is demanded
        added.final_reads, added.final_offsets = [], {}
    if header.calls_of_changes and header.different_answers is None and _NOT_COMPARED not in header.plugin_gaps:
        added.plugin_gaps = [*header.plugin_gaps, _NOT_COMPARED]
    return header.updated(added)
