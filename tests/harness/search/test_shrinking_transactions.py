"""Shrinking removes the workers, ids and steps that a failure does not need."""

from dataclasses import replace

import pytest
from small_runs.transactional_run import TO_0, TO_1, WORKER, spec_with, txn

from fencepost.harness.cli.commands.common.shrink_output import print_shrunk
from fencepost.harness.search.shrinking import shrink_spec
from fencepost.model.configuration.shape import Shape


@pytest.mark.soak
def test_a_commit_without_its_failed_send_shrinks_to_that_send(tmp_path, capsys):
    wrong = txn(1500, TO_1, ["pause", 12_345], ["send-too-large", "orders", 0], ["flush"], timeout_us=2_000_000)
    spec = spec_with(txn(1000, TO_0, key="other"), txn(1000, client=1, **WORKER), wrong, bugs=("KAFKA-9279",))
    spec = replace(
        spec,
        shape=Shape(1, 1, 3),
        workload=[{**each, "replication_factor": 1} if each["f"] == "create-topic" else each for each in spec.workload],
    )
    shrunk = shrink_spec(spec, "TxnAtomicity", "run", tmp_path, 600, lambda _: None)
    (left,) = [each for each in shrunk.result.spec.workload if each["f"] == "txn"]
    assert ([step[1:] for step in left["steps"]], "timeout_us" in left) == ([["orders", 0]], False)
    print_shrunk(shrunk, verbose=True)
    assert "to orders-0, commit" in capsys.readouterr().out
