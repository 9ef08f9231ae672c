"""The catalogue has every bug that a module of `model/bugs` defines."""

import pkgutil
from collections import Counter
from importlib import import_module

from fencepost.model import bugs
from fencepost.model.bugs.catalogue import AREAS

MODULES = {each.name: import_module(f"{bugs.__name__}.{each.name}") for each in pkgutil.iter_modules(bugs.__path__)}


def test_every_module_with_bugs_is_in_the_catalogue():
    missing = [name for name, module in MODULES.items() if hasattr(module, "BUGS") and name not in AREAS]
    assert not missing, "add them to AREAS in model/bugs/catalogue.py"


def test_no_two_bugs_have_the_same_id():
    ids = Counter(bug.bug_id for area in AREAS for bug in MODULES[area].BUGS)
    assert [bug_id for bug_id, times in ids.items() if times > 1] == []
