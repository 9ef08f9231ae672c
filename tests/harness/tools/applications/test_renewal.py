"""A feed of several samples gives them new tokens when it begins again."""

import json
import re

import pytest

from fencepost.harness.tools.applications.cluster.fed_input import ID_STEP, fed_record
from fencepost.harness.tools.applications.cluster.feed_tokens import with_renewal, with_tokens
from fencepost.harness.tools.applications.deployment.feeds import WHOLE_SAMPLE, Feed
from fencepost.harness.tools.applications.deployment.samples import Sample, Samples
from fencepost.harness.tools.applications.deployment.templates import uuid_of
from fencepost.harness.wire.payloads.ids import IdPlace
from fencepost.histories.errors import InputError

SAMPLES, RECORDS = 3, 12


def sent(samples, **keys):
    feed = with_tokens(with_renewal(Feed("in", value=WHOLE_SAMPLE, samples=Samples(tuple(samples)), **keys)))
    return [fed_record(feed, ID_STEP + number, 0) for number in range(RECORDS)]


def values_of(field, written):
    samples = [Sample(f'{{"{field}": {written.replace("#", str(number))}}}') for number in range(1, SAMPLES + 1)]
    return [str(json.loads(record.value)[field]) for record in sent(samples)]


@pytest.mark.parametrize(
    ("written", "form"),
    [
        ('"507f1f77bcf86cd79943901#"', "[0-9a-f]{24}"),
        ('"ORD-20240101-a1b2c3d#"', "ORD-20240101-[0-9a-f]{8}"),
        ('"customer12#@example.com"', r"customer\d+@example\.com"),
        ("1100000#", r"1\d{7}"),
        ("52.1234567#9", r"52\.123\d+"),
    ],
)
def test_a_token_is_renewed_in_its_own_form(written, form):
    values = values_of("payment", written)
    assert len(set(values)) == RECORDS
    assert all(re.fullmatch(form, value) for value in values)


@pytest.mark.parametrize(
    ("field", "written"),
    [
        ("when", '"2024-01-01T10:00:00.12345678#Z"'),
        ("when", "170000000000#"),
        ("when", '"2024010#T120000Z"'),
        ("born_at", "63115200#"),
        ("customer", '"customer1234"'),
        ("cents", "25#"),
    ],
)
def test_times_and_other_values_stay(field, written):
    values = values_of(field, written)
    assert values == values[:SAMPLES] * (RECORDS // SAMPLES)


@pytest.mark.parametrize("id_places", [(), (IdPlace("key"),)], ids=["found effects", "pipeline"])
def test_equal_values_stay_equal_and_others_stay_different(id_places):
    def order(number):
        lines = [{"of": uuid_of(number), "line": uuid_of(10 * number + line)} for line in range(number)]
        return Sample(json.dumps({"lines": lines}), uuid_of(number), has_key=True)

    tokens = []
    for record in sent(map(order, (1, 2, 3)), id_places=id_places):
        lines = json.loads(record.value)["lines"]
        assert {line["of"] for line in lines} == {record.key.decode()}
        tokens += [record.key.decode(), *(line["line"] for line in lines)]
    assert len(set(tokens)) == len(tokens)


def test_a_uuid_in_bytes_is_renewed():
    records = sent(Sample(b"H%b\xff" % uuid_of(number).encode()) for number in range(SAMPLES))
    assert len({record.value for record in records}) == RECORDS
    assert {len(record.value) for record in records} == {38}


def test_unique_names_the_fields_that_change_in_every_record():
    samples = [Sample(json.dumps({"id": number, "user": "u-1"})) for number in range(SAMPLES)]
    assert json.loads(sent(samples, unique=("user",))[0].value) == {"id": 0, "user": f"u-{ID_STEP}"}
    with pytest.raises(InputError, match="did you mean user"):
        sent(samples, unique=("usr",))
