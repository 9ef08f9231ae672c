import pytest

from fencepost.checkers.core.story import Act, StoryStep
from fencepost.checkers.kafka.application.story import without_cycles


@pytest.mark.parametrize(
    ("steps", "told"),
    [
        ("fxrgxrgxrgxe", ["f", "x", "r", "g", "(the last 3 steps came 2 more times)", "e"]),
        ("fxrxre", [*"fxrxre"]),
    ],
)
def test_a_loop_is_told_once(steps: str, told: list[str]) -> None:
    story = [StoryStep(index, index, Act.OTHER, words) for index, words in enumerate(steps)]
    assert [step.words for step in without_cycles(story)] == told
