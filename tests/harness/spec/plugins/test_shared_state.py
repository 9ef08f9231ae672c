"""State in the standard library's objects is shared by all nodes too."""

from types import ModuleType

import pytest

from fencepost.harness.spec.plugins.shared_state import SharedState


@pytest.mark.parametrize(
    ("source", "use", "changed"),
    [
        ("@functools.cache\ndef board(name): return {}", "board('a')['leader'] = 1", "board"),
        ("@functools.lru_cache(8)\ndef board(name): return {}", "board('a')['leader'] = 1", "board"),
        ("@functools.cache\ndef half(n): return (n // 2,)", "half(5)", None),
        ("@functools.lru_cache(8)\ndef half(n): return n // 2", "half(5)", None),
        ("dice = random.Random(1)", "dice.random()", "dice"),
        ("dice = random.Random(1)", "pass", None),
    ],
)
def test_caches_and_random_generators(source: str, use: str, changed: str | None) -> None:
    module, state = ModuleType("plugin"), SharedState()
    exec(f"import functools, random\n{source}", vars(module))
    state.add(module)
    exec(use, vars(module))
    assert state.check() == changed
