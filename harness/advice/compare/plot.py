"""Plots a comparison with matplotlib (the extra `fencepost[report]`)."""

import re
import struct
from importlib.util import find_spec
from pathlib import Path

from fencepost.harness.advice.compare.benchmark import modes_of
from fencepost.harness.advice.compare.comparison import Comparison
from fencepost.harness.advice.compare.tables import MODE_NAMES, TABLES
from fencepost.harness.runtime.extras import install_hint
from fencepost.harness.runtime.output_files import OutputKind, check_output, output_file
from fencepost.histories.errors import InputError

SUFFIXES = (".png", ".svg")
_COLOURS = {"zk": "tab:orange", "kraft": "tab:blue", "migration": "tab:green"}
_INCHES_EACH = (4.8, 3.4)
#: Stored in the metadata of each plot, so that it is recognised later.
_TITLE = "fencepost compare"
_PNG = rb"\x89PNG\r\n\x1a\n.{4}IHDR"
_SVG = rb"<\?xml [^>]*>\s*<!DOCTYPE svg"
#: Plots of version 0.1.0 may lack the title. Such an SVG is recognised by the labels of its axes. Such a PNG has no
#: text to read, and is recognised by Matplotlib's name together with the size of one to five panels, in pixels.
_UNTITLED_SIZES = b"|".join(
    re.escape(struct.pack(">II", *size)) for size in ((480, 340), (960, 340), (960, 680), (960, 1020))
)
_PLOT = OutputKind(
    "a plot",
    b"|".join(
        (
            rb"%s.{0,400}tEXtTitle\0%s" % (_PNG, _TITLE.encode()),
            rb"%s.{0,1000}<title>%s</title>" % (_SVG, _TITLE.encode()),
            rb"%s(?:%s).{17}Software\0Matplotlib" % (_PNG, _UNTITLED_SIZES),
            rb"%s(?=.*Matplotlib v)(?=.*<!-- partitions -->).*<!-- virtual seconds -->" % _SVG,
        )
    ),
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


def draw(comparison: Comparison, path: Path) -> None:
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
