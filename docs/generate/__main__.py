"""`python -m docs.generate docs/reference` writes the pages. With `--check` it only lists those that are outdated."""

import sys
from collections.abc import Callable, Sequence
from pathlib import Path

from docs.generate import (
    advise_rows,
    anomalies,
    bugs,
    cluster_files,
    command_line,
    configuration,
    control_port,
    flaws,
    formats,
    history_format,
    isolation_levels,
    models,
    operations,
    plugin_api,
    precedence,
    python_api,
    releases,
    requests,
    rules,
    scenarios,
    schedules,
    sweep,
)

PAGES: dict[str, Callable[[], str]] = {
    "advise-rows.md": advise_rows.render,
    "anomalies.md": anomalies.render,
    "bugs.md": bugs.render,
    "cluster-files.md": cluster_files.render,
    "command-line.md": command_line.render,
    "configuration.md": configuration.render,
    "control-port.md": control_port.render,
    "formats.md": formats.render,
    "history-format.md": history_format.render,
    "isolation-levels.md": isolation_levels.render,
    "models.md": models.render,
    "operations.md": operations.render,
    "plugin-api.md": plugin_api.render,
    "python-api.md": python_api.render,
    "releases.md": releases.render,
    "requests.md": requests.render,
    "rules.md": rules.render,
    "scenarios.md": scenarios.render,
    "schedules.md": schedules.render,
    "sweep.md": sweep.render,
    "which-value-applies.md": precedence.render,
}


def _pages(directory: Path) -> dict[Path, Callable[[], str]]:
    """The pages to write. The README has the first rows of the table of flaws."""
    return {**{directory / name: render for name, render in PAGES.items()}, flaws.README: flaws.render}


def stale_pages(directory: Path) -> list[Path]:
    """The pages that differ from what the code generates."""
    return [
        path
        for path, render in _pages(directory).items()
        if not path.is_file() or path.read_text(encoding="utf-8") != render()
    ]


def main(arguments: Sequence[str]) -> int:
    """Write or check the pages, and return the exit code."""
    check = "--check" in arguments
    directory = Path(next(argument for argument in arguments if argument != "--check"))
    if check:
        stale = stale_pages(directory)
        for path in stale:
            print(f"{path} is outdated; run `make docs`", file=sys.stderr)
        return 1 if stale else 0
    directory.mkdir(parents=True, exist_ok=True)
    for path, render in _pages(directory).items():
        text = render()
        if not path.is_file() or path.read_text(encoding="utf-8") != text:
            path.write_text(text, encoding="utf-8")
    return 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
