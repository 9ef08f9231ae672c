"""The seeds that are selected for pairs of features have those pairs."""

from collections import Counter

from benchmarks.feature_pairs import pairs_of, select
from fencepost.harness.spec.contents import uses_tiered_topics, uses_transactions
from fencepost.harness.spec.features import Feature
from fencepost.harness.spec.generated_cluster import expires_offsets
from fencepost.harness.spec.run_spec import RunSpec

CANDIDATES = {seed: pairs_of("kraft", seed) for seed in range(1500)}


def test_few_seeds_give_each_pair_its_number() -> None:
    seeds = select(CANDIDATES, 3)
    possible = Counter(pair for pairs in CANDIDATES.values() for pair in pairs)
    selected = Counter(pair for seed in seeds for pair in CANDIDATES[seed])
    assert all(selected[pair] >= min(3, number) for pair, number in possible.items())
    assert len(set(seeds)) == len(seeds) < 100


def test_a_pair_counts_only_if_the_spec_has_both_features() -> None:
    pair = frozenset((Feature.TIERED_STORAGE, Feature.TRANSACTIONS))
    expiring = frozenset((Feature.OFFSET_EXPIRY, Feature.TRANSACTIONS))
    for seed, pairs in CANDIDATES.items():
        spec = RunSpec(seed, "kraft", draws_cluster=True)
        assert (pair in pairs) == (uses_tiered_topics(spec) and uses_transactions(spec))
        assert (expiring in pairs) == (expires_offsets(spec) and uses_transactions(spec))
