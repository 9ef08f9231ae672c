"""The account of each input over all its places, on written dumps."""

import base64
import gzip
import json
from collections.abc import Iterable

import pytest

from fencepost.checkers.kafka.application.effects import FoundEffects
from fencepost.harness.tools.applications.effects.comparing import EffectComparison
from fencepost.harness.tools.applications.effects.databases import location_of, names_of
from fencepost.harness.tools.applications.effects.expected import ExpectedEffects, ServiceInput, effects_from_json
from fencepost.harness.tools.applications.effects.items import GARBAGE, Item, fields_of
from fencepost.harness.tools.applications.effects.learning import Control, Stage, Surroundings, learn
from fencepost.harness.tools.applications.effects.places import Demand, Demands, read_demands, read_numbers
from fencepost.harness.tools.applications.effects.reading import read_dump
from fencepost.harness.tools.applications.effects.rejections import Probed, with_rejections
from fencepost.harness.tools.applications.effects.traces import REQUESTS, Delivery, Input, Traces

IDS = list(range(100_000_000, 100_000_024))
FAILED = 100_000_099
Places = dict[str, Iterable[object]]


def traces_of(places: Places, source: str = "in") -> Traces:
    """The inputs have 8 keys in 2 partitions. Of the requests, one more has failed."""
    dump = {
        place: [Item(fields_of(row), writer="", is_long_lived="year" in place) for row in rows]
        for place, rows in places.items()
    }
    records = {number: Item({"id": str(number), "key": str(number % 8)}, position=f"{number}#0") for number in IDS}
    if source == REQUESTS:
        accepted = [Input(number, source, record, Item({})) for number, record in records.items()]
        return Traces([*accepted, Input(FAILED, source, Item({"id": str(FAILED)}))], dump, {})
    deliveries = {str(number): [Delivery(f"in-{number % 2}", "", 1)] for number in IDS}
    inputs = [Input(number, source, record) for number, record in records.items()]
    return Traces(inputs, {"topic:in": list(records.values()), **dump}, {}, deliveries)


def demands_of(*texts: str) -> Demands:
    numbers = [text for text in texts if text[-1].isdecimal()]
    given = read_demands(text for text in texts if text not in numbers)
    return Demands(tuple(given.items()), numbers=tuple(read_numbers(numbers).items()))


def learnt(first: Places, second: Places, *demands: str, source: str = "in") -> ExpectedEffects:
    consumer = ServiceInput("", source)
    stage = Stage(consumer, traces_of({}, source), traces_of(second, source))
    controls = Control(traces_of(first, source), [consumer]), Control(stage.after, [consumer], stages=[stage])
    return effects_from_json(json.loads(json.dumps(learn(*controls, demands_of(*demands)))))


def compared(usual: Places, changed: Places, *demands: str, source: str = "in") -> EffectComparison:
    expected = learnt(usual, usual, *demands, source=source)
    return EffectComparison(expected, traces_of(usual | changed, source), demands_of(*demands))


@pytest.mark.parametrize(
    ("reached", "demands", "are_violations"),
    [
        ([], [], []),
        (["table:a", "topic:b"], [], []),
        (["table:a"], [], [False]),
        (["topic:b"], ["topic:b=required"], [False]),
        (["topic:b"], ["topic:b=required", "table:a=required"], [True]),
        (["table:a"], ["table:a=optional"], []),
        (["table:a", "topic:dlq"], [], []),
    ],
)
def test_a_failed_request_has_all_effects_or_none(
    reached: list[str], demands: list[str], are_violations: list[bool]
) -> None:
    usual: Places = {"table:a": IDS, "topic:b": IDS}
    comparison = compared(
        usual, {place: [*usual.get(place, ()), FAILED] for place in reached}, *demands, source=REQUESTS
    )
    assert [request.is_violation for request in comparison.partial_requests(str)] == are_violations
    assert any(map(comparison.missing, comparison.awaited())) == bool(are_violations)


def test_an_event_that_only_its_missing_row_could_identify_is_a_question() -> None:
    events = [f"event{number % 100:04}" for number in IDS]
    usual: Places = {"table:a": [list(row) for row in zip(IDS, events, strict=True)], "topic:b": events}
    assert not any(compared(usual, {}, source=REQUESTS).differences())
    assert any(compared(usual, {"topic:b": [*events, "event0099"]}, source=REQUESTS).differences())


@pytest.mark.parametrize(
    ("usual", "changed", "severity"),
    [
        ({"table:a": IDS, "table:b": IDS}, {"table:a": IDS[5:]}, "question"),
        ({"table:a": IDS, "table:b": IDS}, {"table:a": [IDS[1], *IDS[3:]]}, "question"),
        ({"table:a": IDS, "table:b": IDS}, {"table:a": [IDS[0], *IDS[3:]]}, "violation"),
        ({"table:a": IDS, "table:b": IDS}, {"table:a": IDS[5:], "table:b": IDS[1:]}, "violation"),
        ({"topic:a": IDS, "topic:b": IDS}, {"topic:a": IDS[5:]}, "violation"),
        ({"cache:year": IDS, "table:b": IDS}, {"cache:year": IDS[:-1]}, "question"),
        ({"cache:hour": IDS, "table:b": IDS}, {"cache:hour": IDS[:-1]}, "note"),
        ({"topic:dlq": IDS[::8], "topic:kept": IDS[::8]}, {"topic:dlq": []}, "question"),
        ({"topic:dlq": IDS[::8], "topic:kept": IDS[::8]}, {"topic:dlq": [], "topic:kept": []}, "violation"),
        ({"topic:dlq": IDS[::8], "topic:marks": IDS}, {"topic:dlq": []}, "violation"),
        ({"topic:alerts": IDS[::8], "topic:kept": IDS[::8]}, {"topic:alerts": []}, "violation"),
    ],
)
def test_the_other_places_decide_what_a_missing_input_means(usual: Places, changed: Places, severity: str) -> None:
    assert next(compared(usual, changed).pipelines(str)).missing == severity


@pytest.mark.parametrize(
    ("other", "demands", "is_offered"), [(IDS, [], True), (IDS[:-1], [], False), (IDS, ["table:a=required"], False)]
)
def test_optional_is_offered_only_if_it_hides_no_loss(other: list[int], demands: list[str], is_offered: bool) -> None:
    comparison = compared({"table:a": IDS, "table:b": IDS}, {"table:a": IDS[:-1], "table:b": other}, *demands)
    assert next(comparison.pipelines(str)).may_be_optional == is_offered


def test_places_that_together_get_each_input_once_are_one_output() -> None:
    first: Places = {"topic:a": IDS[:9], "topic:b": IDS[9:]}
    expected = learnt(first, {"topic:a": IDS[14:], "topic:b": IDS[:14]})
    [effect] = expected.effects
    lossy = EffectComparison(expected, traces_of({"topic:a": IDS[:3], "topic:b": IDS[4:]}), Demands())
    assert (expected.questions, lossy.missing(effect)) == ([], {IDS[3]})
    for second in (IDS[:13], IDS[:15]):
        assert "9 of 24, then 10 of 24" in learnt(first, {"topic:a": IDS[14:], "topic:b": second}).questions[0]


@pytest.mark.parametrize("second", ["ab", "ba"])
def test_a_place_that_the_partition_decides_is_a_question(second: str) -> None:
    runs = ({f"topic:{even}": IDS[::2], f"topic:{odd}": IDS[1::2]} for even, odd in ("ab", second))
    assert "their partition or its reader decides" in learnt(*runs).questions[0]


def test_a_place_with_the_last_input_of_each_key_must_have_that() -> None:
    stale: Places = {"table:a": [*IDS[-8:-1], IDS[-9]]}
    expected = learnt({"table:a": IDS[-8:]}, stale)
    assert EffectComparison(expected, traces_of(stale), Demands()).missing(expected.effects[0]) == {IDS[-1]}
    assert expected.questions == expected.states == []
    assert not any(effect.keeps_last for effect in learnt({"table:a": IDS[:8]}, {"table:a": IDS[:8]}).effects)


def test_a_sum_beside_the_last_input_is_still_compared() -> None:
    usual, short = ({"table:a": [{"last": number, "sum": total} for number in IDS[-8:]]} for total in (30, 20))
    assert [any(compared(usual, run).differences()) for run in (usual, short)] == [False, True]


@pytest.mark.parametrize(
    ("place", "homes", "names"),
    [
        ("table:t", [("db", "shop")], ["table:t"]),
        ("table:t", [("db", "shop"), ("db", "staging")], ["table:shop/t", "table:staging/t"]),
        ("table:t", [("", "a.db"), ("db", "shop")], ["table:a.db/t", "table:db/t"]),
        ("redis:a/*", [("r", "0"), ("r", "1")], ["redis:0/a/*", "redis:1/a/*"]),
        ("redis:a/*", [("r", "0"), ("s", "0")], ["redis:r/0/a/*", "redis:s/0/a/*"]),
    ],
)
def test_only_an_ambiguous_name_gets_its_database(place: str, homes: list[tuple[str, str]], names: list[str]) -> None:
    assert list(names_of([location_of(place, *home) for home in homes], {}, Demands()).values()) == names
    assert {demands_of("redis:*=optional", f"{place}=required").of(name) for name in names} == {Demand.REQUIRED}


def test_a_place_keeps_the_name_of_the_controls_or_of_the_file() -> None:
    usual, later = (location_of("table:t", "db", database) for database in "ab")
    assert names_of([later], {usual: "table:t"}, Demands()) == {usual: "table:t", later: "table:b/t"}
    assert names_of([usual], {}, demands_of("table:db/t=required")) == {usual: "table:db/t"}
    comparison = compared({"table:t": IDS}, {"table:t": IDS[1:], "table:b/t": IDS[:1]})
    assert comparison.missing(comparison.expected.effects[0]) == {IDS[0]}


def test_a_binary_value_of_redis_is_searched() -> None:
    row = json.dumps({"key": "k", "value": "\\x" + gzip.compress(b'{"id": 100000003}').hex()})
    [[item]] = read_dump(f"(database)\t0\n(key)\t{row}", "cache").values()
    assert item.fields["value.id"] == "100000003"


@pytest.mark.parametrize(
    ("probes", "more", "is_rejected"),
    [
        ([[b"{}"], [GARBAGE]], {}, False),
        ([[b"{}"], [GARBAGE]], {"table:b": []}, True),
        ([[b"{}"], [GARBAGE]], {"table:b": IDS}, False),
        ([[b"{}"], []], {}, True),
        ([["no customer"], ["not JSON"]], {}, True),
        ([[], []], {}, False),
    ],
)
def test_input_is_rejected_if_it_goes_only_where_a_parser_puts_bad_records(
    probes: list[list[object]], more: Places, is_rejected: bool
) -> None:
    usual = {"table:a": IDS} | more
    expected = learnt(usual, usual)
    first = Control(traces_of(usual), expected.consumers, {"": Surroundings(error="ERROR retrying")})
    stages = [Stage(expected.consumers[0], traces_of({}), traces_of({"table:a": rows})) for rows in probes]
    expected = with_rejections(expected, expected.consumers, first, Probed(stages, frozenset(), (), ()), Demands())
    assert bool(expected.questions) == is_rejected


def is_suspected(usual: Places, stages: list[Stage]) -> bool:
    expected = learnt(usual, usual)
    first = Control(traces_of(usual), expected.consumers)
    return bool(
        with_rejections(expected, expected.consumers, first, Probed(stages, frozenset(), (), ()), Demands()).questions
    )


def test_an_encoder_does_not_parse_its_input() -> None:
    def encoded(number: int, value: bytes) -> dict[str, str]:
        return {"key": base64.b64encode(b"%d" % number).decode(), "value": base64.b64encode(value).decode()}

    probes = [encoded(IDS[0], b"{}"), encoded(IDS[1], GARBAGE)]
    stages = [Stage(ServiceInput("", "in"), traces_of({}), traces_of({"table:a": [row]})) for row in probes]
    assert not is_suspected({"table:a": [encoded(number, b'{"id": %d}' % number) for number in IDS]}, stages)


@pytest.mark.parametrize("is_fetched", [False, True])
def test_a_bad_record_that_nobody_fetches_shows_no_parser(is_fetched: bool) -> None:
    empty, consumer = Traces((), {}, {}), ServiceInput("", "in")
    records = [Item({}, position=f"{batch}#0") for batch in "ab"]
    deliveries = {batch: [Delivery("in-0", "", 1)] for batch in ("ab" if is_fetched else "a")}
    middle = Traces((), {"topic:in": records[:1], "table:a": [Item({"": "{}"})]}, {})
    end = Traces((), {**middle.dump, "topic:in": records}, {}, deliveries)
    assert is_suspected({"table:a": IDS}, [Stage(consumer, empty, middle), Stage(consumer, middle, end)]) == is_fetched


def test_the_effects_of_an_earlier_version_are_read() -> None:
    stored = {"pipelines": [["", "in", "table:a", None, {}, 1, [], [], {}, "violation", "note"]]}
    assert FoundEffects.from_data(stored).pipelines[0].places == ["table:a"]


LINES = [{"id": number, "line": line, "total": number % 7 + 9} for number in IDS for line in range(1 + number % 2 * 2)]


@pytest.mark.parametrize(
    "stated", [[], ["table:a=required"], *(["table:a=required", f"table:a={number}"] for number in ("1-3", "0-9"))]
)
@pytest.mark.parametrize(
    "rows",
    [
        LINES,
        [*LINES, LINES[0]],
        [*LINES, LINES[-1]],
        LINES[1:],
        LINES[:-1],
        [*LINES[:-1], LINES[-1] | {"total": 0}],
        [*LINES[:-1], LINES[-1] | {"is_estimate": True}],
    ],
)
def test_a_true_statement_never_hides_a_difference_from_the_reference(stated: list[str], rows: list[dict]) -> None:
    comparison = compared({"table:a": LINES}, {"table:a": rows}, *stated)
    [pipeline], [effect] = comparison.pipelines(str), comparison.expected.effects
    has_extra = any(
        len(items) > pipeline.most_by_input.get(name, pipeline.most) for name, items in pipeline.outputs.items()
    )
    assert bool(has_extra or comparison.missing(effect) or list(comparison.differences())) == (rows != LINES)
    assert not list(comparison.left_out())


def test_only_a_field_that_differs_without_faults_is_left_out() -> None:
    first, second, third = ({"table:a": [row | {"pid": pid} for row in LINES]} for pid in range(3))
    comparison = EffectComparison(learnt(first, second), traces_of(third), demands_of())
    assert not list(comparison.differences())
    assert list(comparison.left_out()) == ["the values of pid in table:a, which differ between runs without faults"]


def test_stored_effects_of_format_3_keep_their_range() -> None:
    consumer = ["", "in", False]
    effect = [consumer, "table:a", [""], 0, {}, None, None, 1, 3, {}, True, [], False, False, "", []]
    expected = effects_from_json(
        [[consumer], [effect], [], [], ["table:a"], {"in": IDS}, None, [], [], [], {}, [], [], []]
    )
    comparison = EffectComparison(expected, traces_of({"table:a": LINES}), demands_of())
    [pipeline] = comparison.pipelines(str)
    assert (pipeline.most, pipeline.most_by_input, list(comparison.differences())) == (3, {}, [])
