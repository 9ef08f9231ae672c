"""The cycle collector's threshold is restored, whatever happens in a run."""

import gc

import pytest

from fencepost.harness.runtime.gc_tuning import infrequent_gc


def test_the_threshold_is_raised_only_inside_the_block() -> None:
    before = gc.get_threshold()
    with infrequent_gc():
        assert gc.get_threshold()[0] > before[0]
    assert gc.get_threshold() == before


def test_the_threshold_is_restored_after_an_error() -> None:
    before = gc.get_threshold()
    with pytest.raises(KeyError), infrequent_gc():
        raise KeyError
    assert gc.get_threshold() == before


def test_a_higher_threshold_is_kept() -> None:
    before = gc.get_threshold()
    gc.set_threshold(1_000_000)
    try:
        with infrequent_gc():
            assert gc.get_threshold()[0] == 1_000_000
    finally:
        gc.set_threshold(*before)
