"""The composer can count the refusals of fencing checks."""

from collections import Counter

from fencepost.model.kernel.composition import Composer
from fencepost.model.kernel.fencing_checks import fencing_check


class Replica:
    @fencing_check
    def is_stale_epoch(self, epoch: int) -> bool:
        return epoch < 3

    @fencing_check
    def epoch_error(self, epoch: int) -> str | None:
        return "FENCED" if epoch < 3 else None

    def is_leader(self) -> bool:
        return True


class Careless(Replica):
    def is_stale_epoch(self, epoch: int) -> bool:
        return False


def test_only_refusals_are_counted_and_a_check_without_any_is_listed():
    refusals = Counter()
    replica = Composer().counting(refusals).with_variants({})(Replica)()
    assert [replica.epoch_error(epoch) for epoch in (1, 2, 3)] == ["FENCED", "FENCED", None]
    assert replica.is_leader()
    assert dict(refusals) == {f"{__name__}.epoch_error": 2, f"{__name__}.is_stale_epoch": 0}


def test_a_bug_stays_switched_on():
    refusals = Counter()
    assert not Composer([Careless]).counting(refusals)(Replica)().is_stale_epoch(1)
    assert not refusals.total()
