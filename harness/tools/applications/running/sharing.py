"""Decides from a first run whether further ones could share state, and so must not go on at once."""

import contextlib
import os
import re
import tempfile
from collections.abc import Iterator
from itertools import islice
from pathlib import Path

from fencepost.harness.runtime.process_table import PROC
from fencepost.harness.tools.applications.deployment.description import Deployment
from fencepost.harness.tools.applications.deployment.run_records import LiveClusterRecord
from fencepost.harness.tools.applications.processes.footprint import Footprint, files_written_by
from fencepost.harness.tools.applications.running.fingerprint import command_texts, why_elsewhere

#: So many entries of a folder are looked at, the uppermost first.
_MOST_ENTRIES = 20_000
#: What runtimes keep for themselves, and what is no file.
_NO_DATA = re.compile(
    r"/(?:__pycache__|node_modules|site-packages|\.git|go-build|\.cache/(?:pip|uv)|\.gradle|\.m2|hsperfdata_[^/]*)(?:/|$)"
    r"|^/(?:proc|sys|dev)/|^/memfd:|/:memory:$| \(deleted\)$|/go/telemetry/"
)
_CLIENT = re.compile(r"\b(?:psql|mysql|mariadb|mongosh|redis-cli|valkey-cli|cqlsh|docker)(?= )")
_PATH = re.compile(r"(?<![\w}])(?:~|\.\.)?/[\w./-]+")


def why_shared(run_record: LiveClusterRecord, footprint: Footprint) -> str | None:
    """Return the port, file or server that parallel runs would share, with the remedy; or None."""
    deployment = run_record.deployment
    if why := why_elsewhere(deployment) or _shared_server(run_record, footprint):
        return why
    if port := next(filter(None, _fixed_ports(deployment, footprint)), None):
        return f"each run needs port {port}; leave the choice to Fencepost, as with {{port}}"
    if files := files_outside(deployment, footprint):
        return f"{files[0]} was written during the first run; keep a run's files in FENCEPOST_RUN_DIR"
    return None


def _shared_server(run_record: LiveClusterRecord, footprint: Footprint) -> str | None:
    for dependency in run_record.deployment.dependencies:
        if dependency.command is None:
            return f"all runs use one {dependency.name}; give that dependency a `server` or a `command`"
    client = _CLIENT.search(" ".join(command_texts(run_record.deployment)))
    if client and not run_record.deployment.dependencies:  # its call may be too short to be seen
        return f"a command uses {client[0]}; make its server a dependency with a `server` or a `command`"
    if run_record.deployment.schema_registry is not None:
        return "all runs use one schema registry; leave out --schema-registry"
    if ports := (footprint.called | run_record.clock.called_ports) - footprint.listening:
        where = f"port {max(ports)}" if max(ports) else "a Unix socket"
        return f"the application calls a server on {where}; make that a dependency with a `command`"
    return None


def _fixed_ports(deployment: Deployment, footprint: Footprint) -> Iterator[int]:
    """Yield the ports that are the same in each run. A zero stands for one that is chosen freely."""
    yield deployment.cluster.port
    yield deployment.registry_listener.port
    for dependency in deployment.dependencies:
        yield from (dependency.address.port, dependency.proxy_port)
    if not any(service.command.hosts for service in deployment.services):  # those get free ports
        yield from sorted(footprint.chosen)
    with contextlib.suppress(OSError):
        lowest, highest = map(int, (PROC / "sys/net/ipv4/ip_local_port_range").read_text().split())
        yield from (port for port in sorted(footprint.listening) if not lowest <= port <= highest)


def files_outside(deployment: Deployment, footprint: Footprint) -> list[Path]:
    """Return the files outside FENCEPOST_RUN_DIR that a run has written, or that have changed in its folders."""
    folders = [Path(service.command.directory or "") for service in deployment.services]
    named = [Path(os.path.expanduser(path)) for text in command_texts(deployment) for path in _PATH.findall(text)]
    temporary = os.path.realpath(tempfile.gettempdir())
    tops = {os.path.realpath(path) for path in (*folders, *named)} - {"/", temporary}
    fencepost_folders = (f"{os.path.realpath(deployment.store)}/", f"{temporary}/fencepost-prepared-")
    changed = {os.path.realpath(path) for path in footprint.written}
    for top in tops:
        changed.update(
            path
            for path in islice(_below(top, fencepost_folders), _MOST_ENTRIES)
            if _is_newer(path, footprint.began_ns)
        )
    command_text = " ".join(command_texts(deployment))

    def is_data(path: str) -> bool:
        is_log = path.endswith(".log") and os.path.basename(path) not in command_text
        # A temporary file has a name of its own. Elsewhere, one that is gone may have been a lock.
        is_gone = not os.path.exists(path) and (not path.startswith(f"{temporary}/") or os.path.dirname(path) in tops)
        return (os.path.isfile(path) or is_gone) and not (
            is_log or path.startswith(fencepost_folders) or _NO_DATA.search(path)
        )

    data = set(map(Path, filter(is_data, changed)))
    # The run's processes have ended. A file that is still open is another's, such as that of `tee`.
    others = (path for process in PROC.glob("[0-9]*") for path in files_written_by(int(process.name)))
    return sorted(data.difference(files_written_by(os.getpid()), set(others).difference(footprint.written)))


def _below(top: str, left_out: tuple[str, ...]) -> Iterator[str]:
    yield top
    folders = [top]
    for folder in folders:
        if _NO_DATA.search(f"{folder}/") or f"{folder}/".startswith(left_out):
            continue
        with contextlib.suppress(OSError), os.scandir(folder) as entries:
            for entry in entries:
                folders += [entry.path] if entry.is_dir(follow_symlinks=False) else []
                yield entry.path


def _is_newer(path: str, time_ns: int) -> bool:
    with contextlib.suppress(OSError):
        return os.stat(path).st_mtime_ns >= time_ns
    return False
