"""The catalogue has every bug that a module of `model/bugs` defines."""

import pkgutil
import re
from collections import Counter
from importlib import import_module

from suite.locations import ROOT

from fencepost.model import bugs
from fencepost.model.bugs.catalogue import AREAS, all_entries

MODULES = {each.name: import_module(f"{bugs.__name__}.{each.name}") for each in pkgutil.iter_modules(bugs.__path__)}


def test_every_module_with_bugs_is_in_the_catalogue():
    missing = [name for name, module in MODULES.items() if hasattr(module, "BUGS") and name not in AREAS]
    assert not missing, "add them to AREAS in model/bugs/catalogue.py"


def test_no_two_bugs_have_the_same_id():
    ids = Counter(bug.bug_id for area in AREAS for bug in MODULES[area].BUGS)
    assert [bug_id for bug_id, times in ids.items() if times > 1] == []


#: The tickets that the model cites for something other than the fix of a bug.
NO_FIXES = {
    "KAFKA-14359": "an open report",
    "KAFKA-16431": "a limit of migrations",
    "KAFKA-16534": "a part of KIP-853",
    "KAFKA-16538": "a part of KIP-853",
    "KAFKA-17543": "an error message",
    "KAFKA-19655": "a change of defaults, which the table of settings has",
}


def test_every_ticket_that_the_model_cites_as_a_fix_has_an_entry():
    """A second ticket for one bug is named in the entry of the first."""
    ticket = re.compile(r"(?:KAFKA|ZOOKEEPER)-\d+")
    sources = [path for path in (ROOT / "model").rglob("*.py") if path.parent.name != "bugs"]
    cited = {name for path in sources for name in ticket.findall(path.read_text())}
    entries = " ".join(f"{bug.bug_id} {bug.source} {bug.releases.note}" for bug in all_entries().values())
    assert cited - set(ticket.findall(entries)) == set(NO_FIXES)
