"""The rows of the answer, the outcomes of their runs, and their verdicts."""
