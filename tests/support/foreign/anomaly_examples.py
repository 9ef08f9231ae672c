"""Reads the example history of each anomaly from `tests/checkers/anomalies/examples`."""

from suite.locations import ROOT


def example_texts(model: str) -> dict[str, str]:
    """Return the examples of a model by anomaly name. The first line of each names the options that it needs."""
    text = (ROOT / "tests" / "checkers" / "anomalies" / "examples" / f"{model}.txt").read_text(encoding="utf-8")
    return {block.split()[0]: block for block in text.split("\n== ")[1:]}
