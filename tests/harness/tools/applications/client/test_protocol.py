"""The lines of a driver, and the jobs."""

import json
import re

import pytest
from suite.locations import ROOT

from fencepost.checkers.kafka.client_library.rules import Feature
from fencepost.harness.tools.applications.client.jobs import MOST_INSTANCES, describing_job, jobs_of
from fencepost.harness.tools.applications.client.protocol import Line, ProtocolError, Translator
from fencepost.harness.wire.contents import ContentSpec
from fencepost.histories.vocabulary import OBSERVATIONS

PAGE = (ROOT / "docs" / "reference" / "client.md").read_text()
PLACE = {"topic": "fed", "partition": 1, "offset": 4}
LINES = [
    {"name": "startup_complete", "library": "a", "version": "1"},
    {"name": "alive"},
    {"name": "call", "method": "close", "closes": True, "timeout_ms": 1000},
    {"name": "return", "method": "poll"},
    {"name": "error", "message": "m"},
    {"name": "internal_error", "message": "m"},
    {"name": "fatal_error", "message": "m"},
    {"name": "producer_send", "key": "k", "value": "v", "partition": 0},
    {"name": "producer_send_success", "timestamp": 1, "key": "k", "value": "v", **PLACE},
    {"name": "producer_send_error", "key": "k", "exception": "class E", "message": None},
    {"name": "record_data", "key": "k", "value": "v", **PLACE},
    {"name": "offsets_committed", "offsets": [PLACE], "success": True},
    {"name": "partitions_assigned", "partitions": [PLACE]},
    {"name": "partitions_revoked", "partitions": []},
    {"name": "partitions_lost", "partitions": [PLACE]},
    {"name": "transaction_begun", "transaction": "t", "keys": ["k"]},
    {"name": "transaction_committed", "transaction": "t"},
    {"name": "transaction_aborted", "transaction": "t"},
]


def report(line: object):
    raw = line if isinstance(line, bytes) else json.dumps(line).encode()
    return Translator(ContentSpec("salt"), ["hunter2"]).report(raw)


@pytest.mark.parametrize("line", LINES, ids=lambda line: line["name"])
def test_each_line_is_documented_and_has_the_fields_of_its_event(line: dict) -> None:
    f, value, _ = report(line)
    assert f != "app-driver-nonsense"
    optional = set() if line["name"] in ("internal_error", "partitions_lost") else {"is_internal", "is_lost"}
    assert {"instance", *value} == {field.name for field in OBSERVATIONS[f].FIELDS.values()} - optional
    assert f"`{line['name']}`" in PAGE


@pytest.mark.parametrize("line", LINES, ids=lambda line: line["name"])
@pytest.mark.parametrize("wrong", [{}, 1.5, [7], "\ud800" * 300, 2**70])
def test_a_field_of_any_kind_raises_nothing(line: dict, wrong: object) -> None:
    for field in line:
        json.dumps(report({**line, field: wrong}), allow_nan=False)


@pytest.mark.parametrize(
    ("line", "words"),
    [
        (b"INFO connected", "'INFO connected' is not a JSON object"),
        (b"\xff\xfe", "is not a JSON object"),
        (b"[" * 100_000, "is not a JSON object"),
        ({}, "needs the field name"),
        ({"name": "sent"}, "no line with the name 'sent'"),
        ({"name": "producer_send", "key": "k", "value": "v", "partition": True}, "partition, as a whole number"),
        ({"name": "record_data", "key": "k", "value": "v", **PLACE, "offset": "4"}, "offset, as a whole number"),
        ({"name": "offsets_committed", "offsets": [{}], "success": True}, "needs the field topic"),
        ({"name": "transaction_begun", "transaction": "t", "keys": []}, "has no keys"),
    ],
    ids=range(9),
)
def test_a_wrong_line_is_named(line: object, words: str) -> None:
    f, value, _ = report(line)
    assert f == "app-driver-nonsense"
    assert words in value["message"]


def test_blank_lines_and_those_of_kafkas_tools_are_ignored() -> None:
    assert [report(line) for line in (b" \r", {"name": "records_consumed", "count": 0})] == [None, None]


def test_secrets_stay_out_of_the_history() -> None:
    for line in ({"name": "error", "message": "no login with hunter2"}, b"sasl.password=other", b"hunter2"):
        assert not re.search("hunter2|other", str(report(line)))


def test_an_unknown_feature_is_refused() -> None:
    with pytest.raises(ProtocolError, match="'txn' is no feature"):
        Line({**LINES[0], "unsupported": ["txn"]}).library()
    with pytest.raises(ProtocolError, match="'fast' is no way to poll"):
        Line({**LINES[0], "polling": ["fast"]}).library()


def test_the_page_has_every_feature_and_every_field_of_a_job() -> None:
    assert [name for name in (*Feature, *describing_job({})) if f"`{name}`" not in PAGE] == []


def test_seeds_vary_how_the_library_is_used_but_a_plain_job_does_not() -> None:
    def used(is_plain: bool) -> set[str]:
        jobs = [job for seed in range(9) for job in jobs_of(seed, (), {}, is_plain)]
        return {name for job in jobs for part in (job, *job["steps"]) for name, value in part.items() if value}

    habits = {"defaults", "commit_with", "deadline_ms", "cancel_ms"}
    assert habits <= used(False) - used(True)
    assert all(f"`{name}`" in PAGE for name in habits)


def test_every_seed_aborts_a_written_transaction_and_commits_by_hand() -> None:
    for seed in range(20):
        jobs = jobs_of(seed, (), {})
        assert len(jobs) <= MOST_INSTANCES
        assert any(step["wait"] and not step["commit"] for step in jobs[-1]["steps"][:3])
        assert not jobs[1]["consumer"]["enable.auto.commit"]


@pytest.mark.parametrize(
    ("unsupported", "roles"),
    [
        ((), {"producer": 1, "consumer": 2, "pipeline": 2}),
        (["group_metadata"], {"producer": 1, "consumer": 2, "pipeline": 1}),
        (["transactions"], {"producer": 1, "consumer": 2}),
        (["producer"], {"consumer": 2}),
    ],
)
def test_the_roles_follow_the_features(unsupported: list[str], roles: dict[str, int]) -> None:
    runs = [[job["role"] for job in jobs_of(seed, unsupported, {})] for seed in range(12)]
    assert {role: max(run.count(role) for run in runs) for run in runs for role in run} == roles
