"""The vocabulary of histories: a class for every event, with its name, its meaning and its fields.

It is the contract between the writers of histories (the simulator and the harnesses of real clusters) and the checkers,
which know nothing else. `docs/reference/history-format.md` is generated from it. `declaration` explains the notation.
"""

# ruff: noqa: F403, F405
from fencepost.histories.vocabulary.brokers import *
from fencepost.histories.vocabulary.controllers import *
from fencepost.histories.vocabulary.declaration import *
from fencepost.histories.vocabulary.dependencies import *
from fencepost.histories.vocabulary.drivers import *
from fencepost.histories.vocabulary.faults import *
from fencepost.histories.vocabulary.groups import *
from fencepost.histories.vocabulary.logins import *
from fencepost.histories.vocabulary.nodes import *
from fencepost.histories.vocabulary.operations import *
from fencepost.histories.vocabulary.procedures import *
from fencepost.histories.vocabulary.real_operations import *
from fencepost.histories.vocabulary.share_groups import *
from fencepost.histories.vocabulary.tiered_storage import *
from fencepost.histories.vocabulary.zookeeper import *

#: Each of these has classes by their `f`.
OPERATIONS = declared_in(Section.OPERATIONS)
APPLICATION_OPERATIONS = declared_in(Section.APPLICATION_OPERATIONS)
ENSEMBLE_OPERATIONS = declared_in(Section.ENSEMBLE_OPERATIONS)
MARKS = declared_in(Section.MARKS)
#: The observations by the part of the cluster that records them.
SECTIONS = {section.value: declared_in(section) for section in Section if isinstance(section.value, str)}
OBSERVATIONS: dict[str, type[Declared]] = {
    f: event_class for section in SECTIONS.values() for f, event_class in section.items()
}
