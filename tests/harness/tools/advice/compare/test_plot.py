"""A plot replaces an earlier plot, and no other picture."""

import pytest

from fencepost.harness.tools.advice.compare.comparison import ComparisonConfig, compare
from fencepost.harness.tools.advice.compare.plot import check_plot, draw
from fencepost.histories.errors import InputError

Figure = pytest.importorskip("matplotlib.figure").Figure
pytestmark = pytest.mark.parametrize("name", ["plot.png", "plot.svg"])


@pytest.mark.parametrize("metadata", [{}, {"Title": "fencepost compare, edited"}])
def test_a_picture_that_only_resembles_a_plot_is_refused(tmp_path, name, metadata):
    figure = Figure(figsize=(4.8, 3.4))
    figure.add_subplot(xlabel="partitions", ylabel="virtual seconds")
    figure.savefig(tmp_path / name, metadata=metadata)
    with pytest.raises(InputError, match="is not a plot that Fencepost wrote"):
        check_plot(tmp_path / name)


@pytest.mark.soak
def test_a_plot_is_recognised_by_its_title(tmp_path, name):
    comparison = compare(ComparisonConfig((5,), ("broker-crash",), 1, 1), lambda _: None)
    with pytest.importorskip("matplotlib").rc_context({"savefig.dpi": 50, "svg.fonttype": "none"}):
        draw(comparison, tmp_path / name)
    assert b"fencepost compare" in (tmp_path / name).read_bytes()
    check_plot(tmp_path / name)
