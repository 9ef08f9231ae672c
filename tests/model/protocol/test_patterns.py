"""Regular expressions from clients."""

import re

import pytest
from hypothesis import given, seed, settings
from hypothesis import strategies as st

from fencepost.model.protocol.patterns import is_valid, matches

ATOMS = st.sampled_from(["a", "b", "A", ".", r"\.", "[ab]", "[^a]", "[]a]", r"\w", r"\x61", "^", "$", r"\b", ""])
QUANTIFIERS = st.sampled_from(["*", "+", "?", "*?", "{2}", "{0}", "{1,}", "{0,2}"])
PATTERNS = st.recursive(
    ATOMS,
    lambda inner: st.one_of(
        st.builds("{}{}".format, inner, inner),
        st.builds("{}|{}".format, inner, inner),
        st.builds("({}{}){}".format, st.sampled_from(["", "?:", "?i:"]), inner, QUANTIFIERS),
    ),
    max_leaves=6,
)


@seed(45)
@settings(max_examples=300, deadline=None, database=None)
@given(PATTERNS)
def test_it_agrees_with_the_standard_library(pattern: str) -> None:
    assert is_valid(pattern)
    for text in ("", "a", "b", "A", ".", "aa", "ab", "ba", "a.b", "aab", "abab"):
        assert matches(pattern, text) == bool(re.fullmatch(pattern, text)), text


@pytest.mark.parametrize(
    ("pattern", "text"), [(r"(^orders-.*)|(^x)", "orders-1"), ("(?i)OR.+", "orders"), (r"(?<name>\d{2,3})\z", "123")]
)
def test_patterns_of_clients_match(pattern: str, text: str) -> None:
    assert matches(pattern, text)
    assert not matches(pattern, "-" + text)


@pytest.mark.parametrize("pattern", ["(.*)*x", "(a|a)+x", ".*" * 40 + "x"])
def test_a_pattern_that_backtracks_ends(pattern: str) -> None:
    assert (matches(pattern, "a" * 249), matches(pattern, "a" * 248 + "x")) == (False, True)


def test_what_a_broker_refuses_is_not_valid() -> None:
    wrong = ["(", "a)", "[a", "[]", "*", "a**", "a{2,1}", "\\", r"\q", r"(a)\1", "(?!a).*", "(?<=a)", "a++"]
    too_large = ["(" * 5000, "(a{1000}){1000}", "(){999999999}", "a" * 10_001]
    assert not [pattern for pattern in wrong + too_large if is_valid(pattern) or matches(pattern, "a")]
