"""The table of fault traits, and its agreement with the kinds."""

import pytest

from fencepost.histories.fault_traits import TRAITS, Trait, has_trait, kinds_with
from fencepost.nemesis.kinds import KINDS
from fencepost.nemesis.kinds.kind import DEFINED, Kind, kind


def test_the_table_has_one_row_for_each_kind() -> None:
    assert set(TRAITS) == set(KINDS), "import the kind's module in nemesis/kinds/__init__.py, or delete its row"


def test_every_trait_is_used() -> None:
    assert [trait for trait in Trait if not kinds_with(trait)] == []


def test_a_kind_without_a_row_is_refused_with_the_row_to_add() -> None:
    class Flood(Kind):
        name = "flood"

    with pytest.raises(LookupError, match=r'"flood": Trait\.NONE.*histories/fault_traits\.py'):
        kind(Flood)
    assert "flood" not in DEFINED


def test_one_of_several_traits_is_enough() -> None:
    assert has_trait("hold", Trait.CUTS_LINKS | Trait.HOLDS_MESSAGES)
    assert not has_trait("hold", Trait.CUTS_LINKS)
    assert not has_trait("heal", ~Trait.NONE)
