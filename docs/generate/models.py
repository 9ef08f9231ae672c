"""Generates `models.md`."""

from importlib import import_module

from docs.generate.markdown import page, table
from fencepost.checkers.anomalies.model_aliases import MODEL_ALIASES
from fencepost.checkers.linearizability import models as objects


def render() -> str:
    """The page about the objects that linearizability is judged by, from their modules."""
    rows = [(f"`{kind.name}`", kind.summary, kind.initial or "always empty") for kind in objects.MODELS.values()]
    sections = []
    for module in dict.fromkeys(kind.make.__module__ for kind in objects.MODELS.values()):
        words = import_module(module).__doc__ or ""
        names = ", ".join(kind.name for kind in objects.MODELS.values() if kind.make.__module__ == module)
        sections.append(f"## {names}\n\n{words.strip()}")
    return page(
        "Models", "`fencepost check FILE --model NAME` asks whether the history is linearizable with respect to one of "
        "these objects, each key on its own. Anomalies and the contracts that ask less are on "
        "[a page of their own](anomalies.md); [a model of your own](../how-to/own-model.md) takes ten lines.",
        table(("name", "the object", "`--initial`"), rows), "## Names of other tools",
        "What users of other checkers know, and what judges the same history here. `--model` takes their names too, "
        "where they mean nothing else here. That is all that Knossos' models, Jepsen's `jepsen.tests` and "
        "`jepsen.checker`, elle-cli and Maelstrom's workloads judge histories by.",
        table(("tool", "name there", "`--model`", "difference"), [
            (theirs.tool, f"`{theirs.name}`", f"`{theirs.ours}`" if theirs.ours else "none", theirs.remark)
            for theirs in MODEL_ALIASES]), *sections)
