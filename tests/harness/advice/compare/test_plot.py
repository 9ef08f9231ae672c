"""A plot replaces an earlier plot, and no other picture."""

import pytest

from fencepost.harness.advice.compare.comparison import ComparisonConfig, compare
from fencepost.harness.advice.compare.plot import check_plot, draw
from fencepost.histories.errors import InputError

Figure = pytest.importorskip("matplotlib.figure").Figure
pytestmark = pytest.mark.parametrize("name", ["plot.png", "plot.svg"])


def save_untitled(path, inches, label):
    figure = Figure(figsize=inches)
    figure.add_subplot(xlabel="partitions", ylabel=label)
    figure.savefig(path)


def test_another_picture_of_matplotlib_is_refused(tmp_path, name):
    save_untitled(tmp_path / name, (6.4, 4.8), "throughput")
    with pytest.raises(InputError, match="is not a plot that Fencepost wrote"):
        check_plot(tmp_path / name)


@pytest.mark.soak
def test_a_plot_without_a_title_is_replaced_and_then_recognised_by_its_title(tmp_path, name):
    save_untitled(tmp_path / name, (4.8, 3.4), "virtual seconds")
    comparison = compare(ComparisonConfig((5,), ("broker-crash",), 1, 1), lambda _: None)
    with pytest.importorskip("matplotlib").rc_context({"savefig.dpi": 50, "svg.fonttype": "none"}):
        draw(comparison, tmp_path / name)
    assert b"fencepost compare" in (tmp_path / name).read_bytes()
    check_plot(tmp_path / name)
