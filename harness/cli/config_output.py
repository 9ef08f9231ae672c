"""Print the configuration of the cluster under test, and the user's properties that the model ignores."""

from fencepost.harness.cli.options import RunOptions
from fencepost.harness.runs.cluster_under_test import ClusterUnderTest
from fencepost.harness.terminal.output import print_detail
from fencepost.harness.text.printer import Printer


def unmodelled_warnings(options: RunOptions) -> list[str]:
    """Return a line for each property that is not modelled but could change the verdict."""
    return [f"{name}: {effect}; this may matter, and is not modelled" for name, effect in options.may_decide.items()]


def caveats(options: RunOptions) -> list[str]:
    """Return lines about all the user's properties that have no effect, those that may matter first."""
    harmless = [name for name in options.not_modelled if name not in options.may_decide and name not in options.plugins]
    return [
        *unmodelled_warnings(options),
        *(
            f"{what}: {', '.join(unused)}"
            for what, unused in (
                ("not modelled (accepted, without effect)", harmless),
                ("unknown to Kafka (left to plug-ins)", options.plugins),
            )
            if unused
        ),
    ]


def all_notes(cluster: ClusterUnderTest, options: RunOptions) -> tuple[str, ...]:
    """Return everything that the terminal remarks about the options, for a JUnit report."""
    return (*options.notes, *cluster.surprises, *caveats(options))


def print_cluster(cluster: ClusterUnderTest) -> None:
    """Print the configuration, and its unexpected effects."""
    page = Printer()
    print_detail(page, "config", cluster.lines())
    print_detail(page, "note", cluster.surprises, "yellow")


def print_config(cluster: ClusterUnderTest, options: RunOptions, names: bool = True) -> None:
    """Print the configuration and the warnings about it. names: also list the harmless properties that are ignored."""
    print_cluster(cluster)
    print_detail(Printer(), "warning", caveats(options) if names else unmodelled_warnings(options), "yellow")
