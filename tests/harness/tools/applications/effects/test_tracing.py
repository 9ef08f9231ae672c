"""Tokens, places and the rules about them, on written dumps."""

import base64
import gzip
import json
import sqlite3
import uuid
from collections.abc import Iterable
from contextlib import closing
from pathlib import Path

import pytest

from fencepost.harness.tools.applications.cluster.fed_input import fed_record
from fencepost.harness.tools.applications.cluster.feed_tokens import with_tokens
from fencepost.harness.tools.applications.deployment.feeds import WHOLE_SAMPLE, Feed
from fencepost.harness.tools.applications.deployment.samples import Sample, Samples
from fencepost.harness.tools.applications.discovery.sample import read_input
from fencepost.harness.tools.applications.effects import files
from fencepost.harness.tools.applications.effects.comparing import EffectComparison
from fencepost.harness.tools.applications.effects.databases import names_of
from fencepost.harness.tools.applications.effects.expected import ServiceInput, effects_from_json
from fencepost.harness.tools.applications.effects.items import Item, fields_of
from fencepost.harness.tools.applications.effects.learning import Control, Stage, learn
from fencepost.harness.tools.applications.effects.places import Demand, Demands
from fencepost.harness.tools.applications.effects.reading import read_dump
from fencepost.harness.tools.applications.effects.sensitivity import with_sensitivity
from fencepost.harness.tools.applications.effects.traces import REQUESTS, Input, Traces

IDS = list(range(100_000_000, 100_000_008))
UUID = uuid.UUID(int=7 << 100 | 12345, version=4)
CONSUMER = ServiceInput("", "in")
Places = dict[str, Iterable[object]]


def traces_of(places: Places) -> Traces:
    inputs = [Input(number, "in", Item({"id": str(number), "odd": str(number % 2)})) for number in IDS]
    dump = {place: [Item(fields_of(row), writer="") for row in rows] for place, rows in places.items()}
    return Traces(inputs, {"topic:in": [fed.item for fed in inputs], **dump}, {})


def compared(usual: Places, run: Places) -> EffectComparison:
    control = Control(traces_of(usual), [CONSUMER], stages=[Stage(CONSUMER, traces_of({}), traces_of(usual))])
    expected = effects_from_json(json.loads(json.dumps(learn(control, control, Demands()))))
    return EffectComparison(expected, traces_of(run), Demands(), frozenset({"in", "in.retry"}))


@pytest.mark.parametrize(
    "datum",
    [
        "order100000003",
        "id%3D%22100000003",
        100000003.0,
        {"100000003": "paid"},
        (100000003).to_bytes(8),
        b"\x80\x04\x95\xc8100000003\x94",
        gzip.compress(b"order 100000003", mtime=0),
        base64.b64encode(b'{"id": 100000003}'),
        "\\x" + b'{"id": 100000003}'.hex(),
        str(UUID).upper(),
        UUID.bytes,
    ],
)
def test_a_token_is_found_in_any_form(datum: object) -> None:
    assert Item(fields_of(datum)).tokens & {"100000003", UUID.hex}


def test_an_alias_stands_beside_just_one_input() -> None:
    rows = [[IDS[0], "parcel0001", "truck0001", 1800000000123], [IDS[1], "truck0001"]]
    traces = traces_of(
        {"table:a": rows, "table:b": ["parcel0001"], "table:c": ["truck0001", 1800000000123, "9100000003"]}
    )
    assert (list(traces.at("table:b")), traces.at("table:c")) == ([IDS[0]], {})


def test_a_row_number_in_a_response_is_followed_into_whole_fields() -> None:
    inputs = [Input(number, REQUESTS, Item({}), Item({"id": str(row)})) for row, number in enumerate(IDS)]
    traces = Traces(inputs, {"topic:a": [Item({"value.order_id": "2"})], "table:b": [Item({"id": "2"})]}, {})
    assert (traces.places, list(traces.at("topic:a"))) == (["topic:a"], [IDS[2]])


@pytest.mark.parametrize(
    ("place", "is_lost", "asks"),
    [
        ("topic:for-review", False, False),
        ("table:parked", False, False),
        ("redis:failed", False, True),
        *(
            (place, True, False)
            for place in ("topic:in.retry", "table:outbox", "file:errors.txt", "log:app.log", "cache:*")
        ),
    ],
)
def test_where_an_input_can_be_set_aside(place: str, is_lost: bool, asks: bool) -> None:
    comparison = compared({"table:a": IDS}, {"table:a": IDS[1:], place: IDS[:1]})
    assert (bool(comparison.missing(comparison.expected.effects[0])), any(comparison.differences())) == (is_lost, asks)


@pytest.mark.parametrize(
    ("places", "severity"),
    [(["calls:mail"], "violation"), (["calls:mail", "table:a"], "question"), (["cache:*", "table:a"], "note")],
)
def test_what_a_missing_effect_means(places: list[str], severity: str) -> None:
    assert next(compared(dict.fromkeys(places, IDS), {}).pipelines(str)).missing == severity


@pytest.mark.parametrize(
    ("usual", "run", "words"),
    [
        ([{"id": n, "sum": 1} for n in IDS], [{"id": n, "sum": 1 + n % 2} for n in IDS], "#sum has another value"),
        ([*IDS, *(f"{n} b" for n in IDS)], [*IDS, *(f"{n} b" for n in IDS[1:])], "fewer items"),
        (IDS[::2], IDS, "does not get without faults"),
    ],
)
def test_other_differences_are_questions(usual: list[object], run: list[object], words: str) -> None:
    assert not any(compared({"table:a": usual}, {"table:a": usual}).differences())
    [difference] = compared({"table:a": usual}, {"table:a": run}).differences()
    assert (difference.severity, words in difference.what) == ("question", True)


def test_a_sum_with_the_headers_of_some_inputs_is_state() -> None:
    def flushed(*sums: int) -> Traces:
        empty = traces_of({})
        records = [Item({"key": "ada", "value": str(total)}, str(IDS[total - 1]), writer="") for total in sums]
        return Traces(empty.inputs, empty.dump | {"topic:sums": records}, {})

    second = Control(flushed(8), [CONSUMER], stages=[Stage(CONSUMER, flushed(), flushed(8))])
    expected = learn(Control(flushed(3, 8), [CONSUMER]), second, Demands())
    [state] = expected.states
    assert (expected.questions, state.holds_in(flushed(5, 8)), state.holds_in(flushed(7))) == ([], True, False)


@pytest.mark.parametrize("is_sum", [True, False])
def test_only_the_first_sum_of_a_key_may_equal_an_input(is_sum: bool) -> None:
    def flushed(*ends: int) -> Traces:
        empty, values = traces_of({}), {end: sum(IDS[:end]) if is_sum else IDS[end - 1] for end in ends}
        records = [Item({"key": "ada", "value": str(values[end])}, str(IDS[end - 1]), writer="") for end in ends]
        return Traces(empty.inputs, empty.dump | {"topic:sums": records}, {})

    second = Control(flushed(8), [CONSUMER], stages=[Stage(CONSUMER, flushed(), flushed(8))])
    assert bool(learn(Control(flushed(1, 3, 8), [CONSUMER]), second, Demands()).states) == is_sum


def test_a_batch_counts_each_of_its_inputs() -> None:
    [pipeline] = compared({"file:a": [IDS]}, {"file:a": [IDS[1:2], [*IDS[2:], IDS[2]]]}).pipelines(str)
    assert [len(pipeline.outputs.get(str(number), ())) for number in IDS[:3]] == [0, 1, 2]


@pytest.mark.parametrize(
    ("text", "place"),
    [
        ("1\r\n2\r\n", "dump:db"),
        ('[{"a": 1},\n{"a": 2}]', "dump:db"),
        ('t\t{"a": 1}\nt\t{"a": 2}', "table:t"),
        ('customer_order_history\t{"a": 1}\ncustomer_order_history\t{"a": 2}', "table:customer_order_history"),
        ("-- a dump\nCOPY public.t (a) FROM stdin;\n1\n2\n\\.\nSELECT setval(2);", "table:t"),
        ("INSERT INTO `t` VALUES (1),(2);", "table:t"),
    ],
)
def test_the_forms_of_a_dump(text: str, place: str) -> None:
    [(location, items)] = read_dump(text, "db").items()
    assert names_of([location], {}, Demands()).get(location, location) == place
    assert [list(item.fields.values()) for item in items] == [["1"], ["2"]]


def test_a_file_that_cannot_be_read_is_named(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(files, "MOST_BYTES", 100)
    (tmp_path / "large.gz").write_bytes(gzip.compress(bytes(101)))
    (tmp_path / "broken.db").write_bytes(b"SQLite format 3\0 and no more")
    (tmp_path / "link").symlink_to(tmp_path / "large.gz")
    assert list(files.RunFiles(tmp_path, Demands()).unread) == ["file:broken.db", "file:large.gz"]
    assert not files.RunFiles(tmp_path, Demands((("file:**", Demand.IGNORED),))).unread


@pytest.mark.parametrize("name", ["order_id", "order_uid", "orderUuid", "guid", "OrderUID"])
def test_the_first_field_that_is_named_like_an_id_gets_the_token(name: str) -> None:
    feed = read_input(json.dumps({"liquid": "no", name: "b5", "track_number": "T1"}), None).feed
    assert json.loads(feed.value.text) == {"liquid": "no", name: "${id}", "track_number": "T1"}


@pytest.mark.parametrize(("own_id", "copy"), [("b563feb7-", "b563feb7-100000001"), ("1", "1")])
def test_a_field_that_repeats_a_long_id_changes_with_it(own_id: str, copy: str) -> None:
    sample = Sample(json.dumps({"id": own_id, "payment": {"for": own_id}}))
    feed = with_tokens(Feed("in", value=WHOLE_SAMPLE, samples=Samples((sample,))))
    value = json.loads(fed_record(feed, IDS[1], 0).value)
    assert (value["id"].endswith(str(IDS[1])), value["payment"]) == (True, {"for": copy})


@pytest.mark.parametrize(("inputs", "total", "questions"), [(4, 8, 1), (4, 4, 0), (8, 8, 0)])
def test_a_state_must_differ_after_less_input(inputs: int, total: int, questions: int) -> None:
    def after(inputs: int, total: int) -> Traces:
        fed = [Input(number, "in", Item({"id": str(number)})) for number in IDS[:inputs]]
        return Traces(fed, {"topic:in": [each.item for each in fed], "table:t": [Item({"n": str(total)})]}, {})

    control = Control(after(8, 8), [CONSUMER], stages=[Stage(CONSUMER, after(0, 0), after(8, 8))])
    expected = learn(control, control, Demands())
    assert len(with_sensitivity(expected, after(inputs, total), Demands()).questions) == questions


@pytest.mark.parametrize("journal", ["DELETE", "WAL"])
@pytest.mark.parametrize("secure_delete", ["ON", "OFF"])
def test_an_sqlite_table_is_empty_only_if_it_was_never_written(
    tmp_path: Path, journal: str, secure_delete: str
) -> None:
    with closing(sqlite3.connect(tmp_path / "shop.db")) as database:
        database.executescript(f"""PRAGMA journal_mode = {journal}; PRAGMA secure_delete = {secure_delete};
            CREATE TABLE unused (n); CREATE TABLE outbox (n); CREATE TABLE orders AS SELECT 1;
            INSERT INTO outbox VALUES (1); DELETE FROM outbox WHERE n = 1""")
        places = files.RunFiles(tmp_path, Demands()).places
    assert sorted(names_of(places, {}, Demands()).values()) == ["table:orders", "table:unused"]
