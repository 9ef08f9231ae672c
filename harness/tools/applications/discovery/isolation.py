"""Puts the services of `--init` under a `ConnectionGuard`, and says where that is not possible."""

import os
import re
from collections.abc import Iterable
from dataclasses import replace

from fencepost.harness.tools.applications.deployment.addresses import read_address
from fencepost.harness.tools.applications.deployment.description import Deployment, Service
from fencepost.harness.tools.applications.deployment.file_values import inside
from fencepost.harness.tools.applications.processes.connection_guard import ConnectionGuard
from fencepost.harness.tools.applications.processes.socket_trap import can_trap

#: The value of `--allow-address` that switches the guard off.
ALL = "all"
#: These leave the work to a process that does not descend from ours, or need rights that the guard takes away.
_LAUNCHER = re.compile(
    r"(?:^|[;&|(]|\bexec )\s*(?:\w+=\S* )*(?:\S*/)?((?:docker|podman)(?:-compose)?|nerdctl|kubectl|sudo|ssh) "
)


def named_addresses(allowed: Iterable[str], deployment: Deployment) -> list[str]:
    """Return the values of `--allow-address`, and the addresses of dependencies and the registry. Raises InputError."""
    servers = [deployment.schema_registry, *(dependency.address for dependency in deployment.dependencies)]
    named = [str(address) for address in servers if address is not None and address.port]
    with inside("--allow-address"):
        return named + [
            text if text == ALL or text.startswith(("/", ".", "@")) else str(read_address(text)) for text in allowed
        ]


def why_unguarded(service: Service) -> str | None:
    """Return why `--init` cannot keep a service from connecting to the user's own servers, or None if it can."""
    words = service.command.words_with({})
    is_script = words[1:2] == ["-c"] and os.path.basename(words[0]) in ("sh", "bash")
    if launcher := _LAUNCHER.search(" ".join(words[2:] if is_script else words)):
        return f"{service.name or 'the command'} runs through {launcher[1]}"
    if any(service.command.controls):
        return f"{service.name} has its own kill or pause, as a container does"
    return None if can_trap() else "that needs Linux 5.8 with seccomp"


def guarded(service: Service, guard: ConnectionGuard | None) -> Service:
    """Return a service under the guard, if that is possible."""
    if guard is None or why_unguarded(service):
        return service
    return replace(service, command=service.command._replace(connections=guard))
