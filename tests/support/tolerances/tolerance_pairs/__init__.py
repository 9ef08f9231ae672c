"""For each tolerance of an invariant: a history that it covers, and the same with a mistake just outside its limit."""

from tolerances.tolerance_pairs import metadata, offsets, records, recovery, refusals, tiers
from tolerances.tolerance_pairs.pair import Pair

PAIRS = [
    each
    for module in (metadata, offsets, records, recovery, refusals, tiers)
    for each in vars(module).values()
    if isinstance(each, Pair)
]
