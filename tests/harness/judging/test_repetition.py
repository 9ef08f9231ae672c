"""Which runs of whole Kafka are repeated in a fresh JVM. No JVM starts."""

from unittest.mock import Mock

import pytest

from fencepost.checkers.core.findings import Result, Violation
from fencepost.checkers.suite.damage import Account
from fencepost.harness.engines.engine import Repetition
from fencepost.harness.judging.questions import determinism
from fencepost.harness.spec.run_spec import RunSpec
from fencepost.histories.header import Header

KNOWN, NEW = "TxnAtomicity", "NoAckedRecordLost"


@pytest.mark.parametrize(
    ("is_warm", "seed", "broken", "confirmed", "is_repeated"),
    [
        (True, 1, [], [], False),
        (True, 20, [], [], True),
        (False, 20, [NEW], [], False),
        (True, 1, [KNOWN], [], False),
        (True, 1, [KNOWN, NEW], [], True),
        (True, 1, [KNOWN, NEW], [NEW], False),
        (True, 1, [NEW], [KNOWN], True),
    ],
)
def test_a_warm_run_is_repeated_in_the_sample_and_for_a_new_rule(
    is_warm: bool,
    seed: int,
    broken: list[str],
    confirmed: list[str],
    is_repeated: bool,
) -> None:
    results = [Result("checker", violations=[Violation(rule, "", (), 1, None, "t-0") for rule in broken])]
    run = Mock(spec=["is_finished"], performed=Mock(is_warm=is_warm), results=results, header=Header(), events=())
    run.account = Account(flaws_by_subject={(KNOWN, "t-0"): ("KAFKA-20734",)})
    run.spec = RunSpec(seed).on_whole_kafka("4.4.0")
    extra_runs = Mock(repeat=Mock(return_value=(Mock(index=7), Repetition(()))))
    determinism.ask_about_determinism(run, extra_runs, 0, confirmed)
    doubt = "the run is not deterministic: in a fresh JVM, it differs from event 7 on"
    assert list(run.header.doubts) == [doubt] * is_repeated
