"""Reads a stored run in virtual time."""

from pathlib import Path
from typing import Any, NamedTuple

from fencepost.harness.engines.kafka.setup import VirtualSetup
from fencepost.harness.real.run.spec import VIRTUAL_TIME, RealRunSpec
from fencepost.harness.simulation.spec_validation import check_faults
from fencepost.histories.store import SPEC, read_json
from fencepost.histories.values import FieldReader, whole


class StoredVirtualRun(NamedTuple):
    """All that decides a run, apart from the code of Kafka and of Fencepost, which `code` identifies."""

    setup: VirtualSetup
    spec: RealRunSpec
    code: str


def stored_run(run: Path) -> StoredVirtualRun | None:
    """Read a run's directory or its spec. Return None for anything but a run in virtual time. Raises InputError."""
    file = run / SPEC if run.is_dir() else run
    data = read_json(file) if file.is_file() else None
    if not isinstance(data, dict) or "target" not in data or VIRTUAL_TIME not in data:
        return None
    return read_stored(data, str(file))


def read_stored(data: dict[str, Any], where: str) -> StoredVirtualRun:
    """Read the content of such a run's `spec.json`. Raises InputError."""
    setup, reader = VirtualSetup.from_data(data[VIRTUAL_TIME], where), FieldReader(data, where, "a spec")
    seed, duration_us = reader.take("seed", whole(0)), reader.take("duration_us", whole(1))
    options = data["setup"] if isinstance(data.get("setup"), dict) else {}
    faults = check_faults(data.get("faults"), where)
    return StoredVirtualRun(
        setup,
        RealRunSpec("kafka", setup.mode, "", seed, duration_us, faults, options),
        data[VIRTUAL_TIME].get("code", ""),
    )
