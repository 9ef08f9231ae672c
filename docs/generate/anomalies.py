"""Generates `anomalies.md`."""

from docs.generate.markdown import page, table
from fencepost.checkers.anomaly_models import ANOMALY_MODELS


def render() -> str:
    """The page about the anomalies that `fencepost check` can report, from the functions that find them."""
    sections: list[str] = []
    for name, model in ANOMALY_MODELS.items():
        sections += [f"## {name}", f"`--model {name}`: {model.description}."]
        if model.functions:
            sections.append(model.functions.words())
        if model.options:
            sections.append(table(("option", "meaning"), [
                ("`--initial`" if option == "initial" else f"`--option {option}`", says)
                for option, says in model.options.items()]))
        sections += [f"### {kind}\n\n{words}" for kind, words in model.kinds.items()]
    return page(
        "Anomalies",
        "Each entry defines an anomaly, shows a small history that has it, and says how indeterminate "
        "operations (`info`) count. The operations of an example overlap; in those of logs, "
        "and of variants called process and realtime, they follow each other, but for those said to be open all the "
        "time. Anomalies that the contract in question permits are reported as allowed and do not decide the "
        "verdict.", *sections)
