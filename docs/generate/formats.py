"""Generates `formats.md`."""

from importlib import import_module

from docs.generate.markdown import body, page
from fencepost.histories import formats, pairing


def render() -> str:
    """The page about the formats of others' histories, from the modules that read them."""
    titles = {
        "formats.edn_history": "EDN", "formats.edn": "EDN's values", "formats.json_lines": "JSON Lines",
        "formats.json_keywords": "Keywords in JSON", "formats.intervals": "Intervals",
        "formats.outputs": "Outputs of intervals", "formats.log_lines": "Log lines",
        "formats.run_history": "Runs of Fencepost", "formats.in_order": "Converted histories",
        "foreign.names": "Other names", "interpretation.unread_fields": "Fields that are not read",
        "interpretation.completions": "Completions",
        "interpretation.invocations": "Histories without invocations"}
    sections = [import_module(f"fencepost.histories.{name}").__doc__ or "" for name in titles]
    return page(
        "Formats of histories", body(formats.__doc__).partition("    >>>")[0].strip(),
        *(f"## {title}\n\n{words.strip()}" for title, words in zip(titles.values(), sections, strict=True)),
        f"## Operations from lines\n\n{(pairing.__doc__ or '').strip()}")
