"""The branching search: copy a run at a handover, and try short continuations with further faults."""
