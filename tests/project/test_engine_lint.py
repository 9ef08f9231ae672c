"""The lint finds questions for a spec's engine outside of `engines/`."""

import pytest
from engine_lint import lint


@pytest.mark.parametrize("source", ["if spec.whole_kafka: pass", "if isinstance(run, CheckedExecution): pass"])
def test_a_question_for_the_engine_is_found_outside_of_engines(source: str) -> None:
    assert [line.split(": ")[0] for line in lint(source, "search/seed.py")] == ["harness/search/seed.py:1"]
    assert lint(source, "engines/choice.py") == []


def test_abilities_may_be_read() -> None:
    assert lint("if spec.abilities.stops_early: spec.on_whole_kafka('4.4.0')", "search/seed.py") == []
