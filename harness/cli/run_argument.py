"""The RUN_DIR argument: a stored run, by default the latest."""

from pathlib import Path

import click

from fencepost.harness.cli import completion
from fencepost.harness.cli.values import FileOrName
from fencepost.harness.text.plain import say

DEFAULT_STORE = Path("store")

run_argument = click.argument(
    "run_dir", metavar="[RUN_DIR]", type=FileOrName(completion.run_directories), required=False
)
store_to_look_in = click.option(
    "--store",
    type=click.Path(path_type=Path),
    default=DEFAULT_STORE,
    show_default=True,
    help="Where to look for the latest run if RUN_DIR is not given.",
)


def chosen_run(given: Path | None, store: Path) -> Path:
    """Return the given run, or else the store's latest, whose name is printed on stderr. Raises InputError."""
    if given is not None:
        return given
    from fencepost.harness.runs.latest_run import latest_run

    run = latest_run(store)
    say(f"fencepost: the latest run is {run}", err=True)
    return run
