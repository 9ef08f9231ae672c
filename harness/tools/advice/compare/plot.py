"""Plots a comparison with matplotlib (the extra `fencepost[report]`)."""

import re
import struct
from importlib.util import find_spec
from pathlib import Path

from fencepost.harness.runtime.extras import install_hint
from fencepost.harness.runtime.output_files import OutputKind, check_output, output_file
from fencepost.harness.tools.advice.compare.benchmark import modes_of
from fencepost.harness.tools.advice.compare.comparison import ClusterComparison
from fencepost.harness.tools.advice.compare.tables import MODE_NAMES, TABLES
from fencepost.histories.errors import InputError

SUFFIXES = (".png", ".svg")
_COLOURS = {"zk": "tab:orange", "kraft": "tab:blue", "migration": "tab:green"}
_INCHES_EACH = (4.8, 3.4)
#: Stored in the metadata of each plot, so that it is recognised later.
_TITLE = "fencepost compare"
_PNG_MARK = b"tEXtTitle\0" + _TITLE.encode()
_PLOT = OutputKind(
    "a plot",
    # The length of a PNG chunk comes before its type, and excludes a longer title.
    rb"\x89PNG\r\n\x1a\n.{4}IHDR.{0,400}%s" % re.escape(struct.pack(">I", len(_PNG_MARK) - 4) + _PNG_MARK)
    + rb"|<\?xml [^>]*>\s*<!DOCTYPE svg.{0,1000}<title>%s</title>" % _TITLE.encode(),
)


def check_plot(path: Path) -> None:
    """Raise InputError if the plot cannot be written. Call this before measuring."""
    if path.suffix.lower() not in SUFFIXES:
        raise InputError(f"--plot {path}: the file's name must end with {' or '.join(SUFFIXES)}")
    if not path.absolute().parent.is_dir():
        raise InputError(f"--plot {path}: the directory does not exist")
    check_output(path, _PLOT, "--plot")
    if find_spec("matplotlib") is None:
        raise InputError(f"--plot: matplotlib is missing; install it with: {install_hint('report')}")


def draw(comparison: ClusterComparison, path: Path) -> None:
    """Plot each measurement's main figure against the number of partitions. Raises InputError or StoreError."""
    from matplotlib.figure import Figure

    what = comparison.config.what
    columns = min(2, len(what))
    rows = -(-len(what) // columns)
    figure = Figure(figsize=(columns * _INCHES_EACH[0], rows * _INCHES_EACH[1]), layout="constrained")
    for number, name in enumerate(what, start=1):
        table, panel = TABLES[name], figure.add_subplot(rows, columns, number)
        for mode in modes_of(name):
            seconds = [
                comparison.figures(name, mode, partitions)[table.headline] / 1_000_000
                for partitions in comparison.config.partitions
            ]
            panel.plot(comparison.config.partitions, seconds, marker="o", color=_COLOURS[mode], label=MODE_NAMES[mode])
        words = next(column.words for column in table.columns if column.figure == table.headline)
        panel.set_title(f"{name}: {words}", fontsize="medium")
        panel.set_xlabel("partitions")
        panel.set_ylabel("virtual seconds")
        panel.set_ylim(bottom=0)
        panel.legend()
    with output_file(path, _PLOT, "--plot", binary=True) as file:
        figure.savefig(file, format=path.suffix[1:].lower(), metadata={"Title": _TITLE})
