"""The generated workload of transactions, the options that choose it, and the application that runs it."""

from dataclasses import replace

import pytest
from small_runs.transactional_run import TO_0, TO_1, WORKER, spec_with, txn
from suite.command_line import spec_of

from fencepost.harness.judging.run import run
from fencepost.harness.simulation.execution import complete
from fencepost.harness.spec.configuration import config_of
from fencepost.harness.spec.contents import uses_transactions
from fencepost.harness.spec.generated_cluster import with_generated_cluster
from fencepost.harness.spec.operations.reading import read_operations
from fencepost.harness.spec.run_spec import RunSpec
from fencepost.harness.spec.timing import phases
from fencepost.harness.spec.validation import check_spec
from fencepost.histories.errors import InputError
from fencepost.model.configuration.shape import Shape


def workload_of(seed: int = 0, **fields) -> list[dict]:
    spec = RunSpec(seed, faults=[], duration_us=15_000_000, **fields)
    config = config_of(spec)
    return complete(spec, config, phases(spec.mode, spec.duration_us, config)).workload


def test_about_two_in_five_generated_kraft_clusters_have_transactions():
    def share(**fields) -> int:
        return sum(uses_transactions(RunSpec(seed, **fields)) for seed in range(500))

    # Seeds with the producer's theme, and some with role episodes, come on top of two in five, or one in five.
    assert share(draws_cluster=True) == 230
    assert share(draws_cluster=True, mode="zk") == 151
    assert share() == share(draws_cluster=True, workload_kind="plain") == 0
    assert share(mode="zk", workload_kind="transactions") == 500
    assert share(workload=[], workload_kind="transactions") == 0


@pytest.mark.parametrize("clients", [1, 2, 6, 9])
def test_the_operations_are_valid_for_any_number_of_clients(clients):
    for seed in range(3):
        workload = workload_of(seed, shape=Shape(clients=clients), workload_kind="transactions")
        assert read_operations(workload, "workload", clients) == workload
        assert [each["at_us"] for each in workload] == sorted(each["at_us"] for each in workload)


def test_seeds_together_have_every_step_and_every_end():
    found = [each for seed in range(8) for each in workload_of(seed, workload_kind="transactions") if "steps" in each]
    assert {step[0] for each in found for step in each["steps"]} == {
        "send",
        "send-too-large",
        "poll",
        "flush",
        "pause",
        "offsets",
        "lose-group",
    }
    assert {each.get("end", "commit") for each in found if "output" in each} == {"commit", "abort", "crash"}


def test_the_properties_of_clients_choose_the_ids_and_the_isolation_level():
    workload = workload_of(
        producer_properties={"transactional.id": "pay"}, consumer_properties={"isolation.level": "read_uncommitted"}
    )
    assert {each["key"].partition("-")[0] for each in workload if each["f"] == "txn"} == {"pay"}
    assert {each["f"] for each in workload if each.get("isolation_level") == "read_committed"} == {"final-read"}


@pytest.mark.parametrize(
    ("operation", "words"),
    [
        (txn(0, ["send", "orders"]), "the step"),
        (txn(0, key=""), "key is"),
        (txn(0, end="rollback"), "end is"),
        (txn(0, ["poll"]), "needs a group"),
        (txn(0, ["pause", -1]), "the step"),
        (txn(0, timeout_us=0), "timeout_us"),
    ],
)
def test_an_invalid_transaction_is_refused(operation, words):
    with pytest.raises(InputError, match=f"spec: operation 0: .*{words}"):
        check_spec(replace(spec_with(), workload=[operation]), "spec")


def outcomes(*workload: dict) -> list[tuple[str, str | None]]:
    result = run(spec_with(*workload))
    assert result.verdict == "valid"
    return [
        (each.type, each.error)
        for each in result.events
        if each.f == "txn" and each.type != "invoke" and each.time_us < 5_000_000
    ]


def test_a_failed_send_aborts_and_a_rival_fences():
    assert outcomes(
        txn(1000, TO_0, ["send-too-large", "orders", 0]),
        txn(1500),
        txn(2000, TO_0, ["pause", 500_000]),
        txn(2100, TO_1, client=1),
        txn(3000, TO_0),
    ) == [("fail", "RECORD_TOO_LARGE"), ("ok", None), ("ok", None), ("info", "PRODUCER_FENCED"), ("ok", None)]


def test_a_zombie_worker_cannot_commit_and_its_input_is_processed_once():
    assert outcomes(
        txn(1000, TO_0),
        txn(1500, ["lose-group", "leave"], ["pause", 1_500_000], **WORKER),
        txn(2200, client=1, **{**WORKER, "key": "successor"}),
    ) == [("ok", None), ("ok", None), ("fail", "UNKNOWN_MEMBER_ID")]


def test_the_options_choose_the_workload():
    assert uses_transactions(spec_of("--workload", "transactions", "--mode", "zk").spec)
    assert uses_transactions(spec_of("--producer-property", "transactional.id=pay").spec)
    with pytest.raises(InputError, match=r"did you mean transactional\.id"):
        spec_of("--producer-property", "transaction.id=pay")


def test_the_options_choose_the_protocol(tmp_path):
    old = with_generated_cluster(spec_of("--transaction-version", "1").spec)
    assert (uses_transactions(old), config_of(old).kafka.transaction_version) == (True, 1)
    file = tmp_path / "server.properties"
    file.write_text("transaction.version=1")
    for options, versions in (
        (("--producer-property", "fencepost.client.transaction.version=1"), (2, 1)),
        (("--mode", "zk"), (1, 2)),
        (("--server-properties", file), (1, 2)),
    ):
        config = config_of(spec_of(*options).spec)
        assert (config.kafka.transaction_version, config.producer.max_transaction_version) == versions
    with pytest.raises(InputError, match=r"needs Kafka 4\.0"):
        spec_of("--mode", "zk", "--transaction-version", "2")
