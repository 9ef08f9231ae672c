"""The parts of the search that both engines share: its interface, its scheduling and its counterexamples."""
