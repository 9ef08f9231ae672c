"""What the options and the project's files tell `--init` before it watches."""

from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path

from fencepost.harness.tools.applications.deployment.description import Service
from fencepost.harness.tools.applications.discovery.containers import Container
from fencepost.harness.tools.applications.discovery.project import Project
from fencepost.harness.tools.applications.discovery.sample import GivenInput


@dataclass(frozen=True, slots=True)
class Hints:
    """What is known about an application before it runs, apart from its deployment.

    folder: that of `fencepost.toml`.
    given: the values of `--sample` and `--url`.
    producer: the command of `--producer`.
    project: the Compose project in that folder.
    databases: its containers that the variables of the command name.
    """

    folder: Path
    given: GivenInput
    producer: Service | None = None
    project: Project | None = None
    databases: Sequence[Container] = ()
