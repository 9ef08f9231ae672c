"""The vocabulary of histories: the name, the meaning and the fields of every event.

It is the contract between the writers of histories (the simulator and the harnesses of real clusters) and the checkers,
which know nothing else. `docs/reference/history-format.md` is generated from it.
"""

from fencepost.histories.vocabulary.marks import MARKS
from fencepost.histories.vocabulary.observations import OBSERVATIONS
from fencepost.histories.vocabulary.operations import APPLICATION_OPERATIONS, ENSEMBLE_OPERATIONS, OPERATIONS

__all__ = ["APPLICATION_OPERATIONS", "ENSEMBLE_OPERATIONS", "MARKS", "OBSERVATIONS", "OPERATIONS"]
