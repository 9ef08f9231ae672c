"""An unknown name gets a suggestion. A long list of names is replaced by the command that prints it."""

import pytest

from fencepost.harness.results.checking.models import MODEL_SYNONYMS, model_descriptions
from fencepost.histories.text.suggestions import did_you_mean, nearest
from fencepost.nemesis.core.aliases import KIND_ALIASES, ROLE_ALIASES
from fencepost.nemesis.core.targets import ROLES
from fencepost.nemesis.kinds import KINDS


@pytest.mark.parametrize(
    ("typed", "meant"),
    [
        ("crash", ["kill"]),
        ("GC pause", ["pause"]),
        ("gc_pause", ["pause"]),
        ("disk-full", ["full-disk"]),
        ("network-partition", ["isolate", "halves", "link"]),
        ("reboot", ["power-loss", "shutdown"]),
        ("clock-skw", ["clock-skew"]),
        ("fsync", ["slow-fsync"]),
        ("meteor", []),
        (None, []),
        ([], []),
    ],
)
def test_a_fault_is_suggested_by_synonym_by_substring_and_by_spelling(typed: object, meant: list[str]) -> None:
    assert nearest(typed, KINDS, KIND_ALIASES) == meant


def test_synonyms_lead_to_existing_names() -> None:
    for words, known in (
        (KIND_ALIASES, KINDS),
        (ROLE_ALIASES, ROLES),
        (MODEL_SYNONYMS, [name for name, _ in model_descriptions()]),
    ):
        assert {name for names in words.values() for name in names} <= set(known)
        assert not set(words) & set(known)


def test_a_short_list_is_shown_and_a_long_one_is_not() -> None:
    names = [f"name-{number}" for number in range(100)]
    assert did_you_mean("x", names[:3], listed_by="fencepost names") == "must be one of name-0, name-1, name-2"
    assert did_you_mean("x", names, listed_by="fencepost names") == "`fencepost names` lists them all"
    assert did_you_mean("x", names[:3]) == "must be one of name-0, name-1, name-2"
