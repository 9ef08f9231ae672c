"""The marker `sample(N)`, which leaves most seeds of a test to `make soak`."""

import pytest

from suite.examples_budget import evenly


def surplus_seeds(items: list[pytest.Item]) -> list[pytest.Item]:
    """Return the cases that the marker leaves out. Any other parameter than `seed` keeps all its values.

    Raises pytest.UsageError for a test without seeds, because each of its cases may guard against another wrong VALID.
    """
    repetitions: dict[tuple[int, str, str], list[pytest.Item]] = {}
    for item in items:
        if (sample := item.get_closest_marker("sample")) is None:
            continue
        test = item.nodeid.partition("[")[0]
        parameters = item.callspec.params if hasattr(item, "callspec") else {}
        if "seed" not in parameters:
            raise pytest.UsageError(f"{test}: sample(N) needs a parameter `seed`; give slow cases the marker soak")
        others = repr([value for name, value in parameters.items() if name != "seed"])
        repetitions.setdefault((sample.args[0], test, others), []).append(item)
    return [case for (number, *_), cases in repetitions.items() for case in cases if case not in evenly(number, cases)]
