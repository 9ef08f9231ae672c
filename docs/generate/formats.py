"""Generates `formats.md` from the docstrings of the readers."""

from docs.generate.markdown import module_texts, names_in_code, page
from fencepost.histories.formats import FORMATS

_SECTIONS = {
    "Limits": ("formats.source",),
    "Speed": ("compiled",),
    "edn": ("formats.edn_history",),
    "jsonl": ("formats.json_lines", "formats.renamed"),
    "intervals": ("formats.intervals", "formats.outputs"),
    "Reports of etcd": ("formats.etcd_reports",),
    "log": ("formats.log_lines",),
    "Formats of isolation checkers": ("formats.transactions",),
    "plume": ("formats.transactions.plume",),
    "dbcop": ("formats.transactions.dbcop",),
    "dbcop-bincode and cobra": ("formats.transactions.binary",),
    "s2": ("formats.s2_events",),
    "fencepost": ("formats.run_history",),
    "Several files": ("formats.several_files",),
    "Recordings": ("foreign.recordings",),
    "Lines that are not operations": ("formats.markers",),
    "Times": (
        "foreign.time_values",
        "foreign.time_names",
        "formats.times",
        "formats.interval_times",
        "foreign.time_units",
    ),
    "Times that are not used": ("interpretation.order_fields",),
    "Order of events": ("pairing", "interpretation.invocations"),
    "Completions": ("interpretation.completions",),
    "Answers of commands": ("interpretation.answers",),
    "Initial values": ("interpretation.initial",),
    "Negative answers": ("interpretation.negative_answers", "interpretation.zero_values"),
    "Other names": ("foreign.names",),
    "Fields that are not read": ("interpretation.unread_fields",),
    "Converted histories": ("formats.in_order", "formats.json_keywords"),
}


def render() -> str:
    return page(
        "Formats of histories",
        f"[`fencepost check`](../histories/check.md) and `convert` read {names_in_code(FORMATS)}. "
        "The format is detected from the first lines, unless you give `--format`. In Python, "
        "`fencepost.histories.formats` has `read_operations`, `write_edn` and `write_json_lines`.",
        *(f"## {title}\n\n{module_texts('fencepost.histories', *modules)}" for title, modules in _SECTIONS.items()),
    )
