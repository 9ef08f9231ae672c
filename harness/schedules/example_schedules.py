"""The example schedules in the folder `examples`. `--schedule` accepts their names."""

from pathlib import Path

from fencepost.histories.errors import InputError
from fencepost.histories.suggestions import nearest

_FOLDER = Path(__file__).with_name("examples")


def examples() -> dict[str, Path]:
    """Return the file of each example, sorted by name."""
    return {path.stem: path for path in sorted(_FOLDER.glob("*.json"))}


def schedule_file(given: Path) -> Path:
    """Return `given` if it exists, or else the example with that name. Raises InputError if there is neither."""
    known = examples()
    if given.exists():
        return given
    if str(given) in known:
        return known[str(given)]
    near = nearest(given.stem, known)
    hint = f"did you mean {near[0]}?" if near else f"the examples are {', '.join(known)}"
    raise InputError(f"--schedule {given}: there is no such file, and no example of that name; {hint}")
