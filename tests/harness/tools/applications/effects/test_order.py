"""Values that depend on the order of the input, and required fields, on written dumps."""

import json
from collections.abc import Callable, Sequence
from dataclasses import replace
from typing import Any

import pytest

from fencepost.harness.tools.applications.effects.comparing import EffectComparison
from fencepost.harness.tools.applications.effects.expected import ExpectedEffects, ServiceInput, effects_from_json
from fencepost.harness.tools.applications.effects.items import Item, fields_of
from fencepost.harness.tools.applications.effects.learning import Control, Stage, learn
from fencepost.harness.tools.applications.effects.places import Demands, read_demands
from fencepost.harness.tools.applications.effects.reading import read_dump
from fencepost.harness.tools.applications.effects.required_fields import uncompared_fields
from fencepost.harness.tools.applications.effects.traces import Delivery, Input, Traces
from fencepost.harness.tools.applications.effects.values import with_later_values

IDS = list(range(100_000_000, 100_000_024))
#: The order of one partition after the other, as when all input comes at once.
BY_PARTITION = [*IDS[::2], *IDS[1::2]]
CONSUMER = ServiceInput("", "in")
REQUIRED = "table:t#balance=required"
#: Returns the rows of each place, given the order in which the inputs are processed.
Service = Callable[[Sequence[int]], dict[str, list[Item]]]


def row(generated: Sequence[str] | None = (), **fields: Any) -> Item:
    return Item(fields_of(fields), generated=None if generated is None else frozenset(generated))


def ledger(order: Sequence[int]) -> dict[str, list[Item]]:
    return {"table:t": [row(payment=number, balance=5 * count) for count, number in enumerate(order, 1)]}


def ledger_of_each_partition(order: Sequence[int]) -> dict[str, list[Item]]:
    shares = ([number for number in order if number % 2 == partition] for partition in (0, 1))
    return {"table:t": [item for share in shares for item in ledger(share)["table:t"]]}


def restarted(service: Service) -> Service:
    return lambda order: {place: items + service(order[4:])[place] for place, items in service(order[:4]).items()}


def run(service: Service, order: Sequence[int], partitions: int = 1, skipped: Sequence[int] = ()) -> Traces:
    records = {number: Item({"id": str(number)}, position=f"{number}#0") for number in order}
    deliveries = {str(number): [Delivery(f"in-{number % partitions}", "", 1, at)] for at, number in enumerate(order)}
    inputs = [Input(number, "in", records[number]) for number in sorted(order)]
    dump = service([number for number in order if number not in skipped])
    if skipped:
        dump["table:failed"] = [row(payment=number) for number in skipped]
    return Traces(inputs, {"topic:in": list(records.values()), **dump}, {}, deliveries)


def demands_of(*texts: str) -> Demands:
    return Demands(tuple(read_demands(texts).items()))


def learnt(service: Service, *demands: str, partitions: int = 1, again: Traces | None = None) -> ExpectedEffects:
    first, second = (run(service, order, partitions) for order in (IDS, IDS[::-1]))
    stage = Stage(CONSUMER, run(lambda _: {}, IDS[::-1]), second)
    repeated = again or run(service, IDS if partitions == 1 else BY_PARTITION, partitions)
    controls = Control(first, [CONSUMER]), Control(second, [CONSUMER], stages=[stage])
    return effects_from_json(json.loads(json.dumps(learn(*controls, demands_of(*demands), lambda: repeated))))


def severities(comparison: EffectComparison) -> list[str]:
    return [found.severity for found in (*comparison.differences(), *uncompared_fields(comparison))]


@pytest.mark.parametrize(("demands", "severity"), [([], "question"), ([REQUIRED], "violation")])
@pytest.mark.parametrize(("service", "partitions"), [(ledger, 1), (ledger_of_each_partition, 2)])
def test_a_value_is_compared_where_its_order_is_fixed(
    service: Service, partitions: int, demands: list[str], severity: str
) -> None:
    expected = learnt(service, *demands, partitions=partitions)
    right, wrong = (
        EffectComparison(expected, run(own, IDS, partitions), demands_of(*demands))
        for own in (service, restarted(service))
    )
    assert (severities(right), list(right.left_out()), severities(wrong)) == ([], [], [severity])


def with_noise(order: Sequence[int]) -> dict[str, list[Item]]:
    return {"table:t": [row(payment=number, balance=7 * count) for count, number in enumerate(order)]}


def numbered(name: str, generated: Sequence[str] | None, place: str = "table:t") -> Service:
    return lambda order: {place: [row(generated, payment=one, **{name: at}) for at, one in enumerate(order, 1)]}


def with_copy(order: Sequence[int]) -> dict[str, list[Item]]:
    copies = [row(payment=number, balance=f"receipt {count}") for count, number in enumerate(order, 1)]
    return {"table:t": copies, **numbered("n", ["n"], "table:other")(order)}


@pytest.mark.parametrize(
    ("service", "partitions", "again"),
    [
        pytest.param(ledger, 1, run(with_noise, IDS), id="noise"),
        pytest.param(ledger, 2, None, id="between-partitions"),
        pytest.param(ledger, 2, run(ledger, IDS, 2), id="mixed-alike-by-accident"),
        pytest.param(ledger_of_each_partition, 2, run(ledger_of_each_partition, IDS), id="other-partitions"),
        pytest.param(numbered("balance", ["balance"]), 1, None, id="generated"),
        pytest.param(numbered("balance", None), 1, None, id="counts-up-without-a-definition"),
        pytest.param(with_copy, 1, None, id="copy-of-a-generated-value"),
    ],
)
@pytest.mark.parametrize("demands", [[], [REQUIRED]])
def test_any_other_value_is_noted_and_unknown_if_it_is_required(
    service: Service, partitions: int, again: Traces | None, demands: list[str]
) -> None:
    expected = learnt(service, *demands, partitions=partitions, again=again)
    comparison = EffectComparison(expected, run(restarted(service), IDS, partitions), demands_of(*demands))
    assert severities(comparison) == ["question"] * len(demands)
    assert any("the values of balance in table:t" in phrase for phrase in comparison.left_out())


@pytest.mark.parametrize(
    ("service", "is_compared"),
    [
        (numbered("invoice_number", ()), True),
        (numbered("position", None, "file:t"), True),
        (numbered("row_id", None, "file:t"), False),
    ],
)
def test_a_counter_of_the_service_is_compared(service: Service, is_compared: bool) -> None:
    assert bool(severities(EffectComparison(learnt(service), run(restarted(service), IDS), Demands()))) == is_compared


@pytest.mark.parametrize(("service", "demands"), [(numbered("n", ["n"]), []), (ledger, ["table:t#balance=ignored"])])
def test_no_run_is_repeated_for_a_value_that_is_not_compared_anyway(service: Service, demands: list[str]) -> None:
    first, second = run(service, IDS), run(service, IDS[::-1])
    stages = [Stage(CONSUMER, run(lambda _: {}, IDS), second)]
    controls = Control(first, [CONSUMER]), Control(second, [CONSUMER], stages=stages)
    assert learn(*controls, demands_of(*demands), lambda: pytest.fail("it was repeated")).effects


@pytest.mark.parametrize("changed", [run(ledger, [*IDS[:9], *IDS[:8:-1]]), run(ledger, IDS, skipped=[IDS[9]])])
@pytest.mark.parametrize("demands", [[], [REQUIRED]])
def test_input_after_a_change_of_the_order_is_not_blamed(changed: Traces, demands: list[str]) -> None:
    comparison = EffectComparison(learnt(ledger, *demands), changed, demands_of(*demands))
    assert severities(comparison) == ["question"] * len(demands)
    assert any(comparison.left_out())


def test_input_before_a_change_of_the_order_is_compared() -> None:
    comparison = EffectComparison(learnt(ledger), run(restarted(ledger), IDS, skipped=[IDS[9]]), Demands())
    assert "for 5 inputs" in next(comparison.differences()).what


@pytest.mark.parametrize(
    ("service", "spoilt", "found"), [(ledger, 9, []), (ledger, 0, ["question"]), (restarted(ledger), 9, ["question"])]
)
def test_beside_unusual_input_a_required_field_needs_the_input_before_it(
    service: Service, spoilt: int, found: list[str]
) -> None:
    comparison = EffectComparison(
        learnt(ledger, REQUIRED), run(service, IDS, skipped=[IDS[spoilt]]), demands_of(REQUIRED)
    )
    assert severities(replace(comparison, has_odd_input=True, spoilt=frozenset({IDS[spoilt]}))) == found


@pytest.mark.parametrize(
    ("demands", "words"),
    [
        (["table:t#balanse=required"], "no checked output has such a field"),
        ([REQUIRED, "table:t=optional"], "its place is not checked"),
    ],
)
def test_a_required_field_that_nothing_checks_is_a_question(demands: list[str], words: str) -> None:
    [question] = uncompared_fields(EffectComparison(learnt(ledger, *demands), run(ledger, IDS), demands_of(*demands)))
    assert words in question.what


def test_a_longer_run_extends_the_order() -> None:
    longer = [*IDS, IDS[-1] + 1]
    expected = learnt(ledger, REQUIRED)
    extended = expected._replace(effects=[with_later_values(expected.effects[0], run(ledger, longer), IDS)])
    found = [
        severities(EffectComparison(own, run(ledger, longer), demands_of(REQUIRED))) for own in (expected, extended)
    ]
    assert found == [["question"], []]


def average(order: Sequence[int], factor: int = 2) -> dict[str, list[Item]]:
    """A final value without tokens, in which later input weighs more."""
    return {"table:t": [row(seen=len(order), balance=sum(factor * at * (one % 100) for at, one in enumerate(order)))]}


@pytest.mark.parametrize(
    ("changed", "demands", "found"),
    [
        (run(average, IDS), [REQUIRED], []),
        (run(lambda order: average(order, 3), IDS), [], ["question"]),
        (run(lambda order: average(order, 3), IDS), ["table:t=required"], ["violation"]),
        (run(average, IDS[::-1]), ["table:t=required"], ["note"]),
        (run(average, IDS[::-1]), [REQUIRED], ["note", "question"]),
    ],
)
def test_a_final_state_is_compared_for_the_same_order(changed: Traces, demands: list[str], found: list[str]) -> None:
    assert severities(EffectComparison(learnt(average, *demands), changed, demands_of(*demands))) == found


def test_a_dump_says_which_columns_are_generated() -> None:
    text = '(written table)\tt\n(generated)\tn\nt\t{"n": 1}\n(table)\tu\nu\t{"n": 1}\nv\t{"n": 1}'
    assert [items[0].generated for items in read_dump(text, "db").values()] == [{"n"}, set(), None]
