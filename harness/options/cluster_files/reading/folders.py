"""Chooses the files of a folder that describe the cluster.

A folder is read with its subfolders, up to 20,000 files. Hidden folders, `node_modules` and stored runs are skipped.

- The nodes come from the files nearest to the top. Brokers' `*.properties` win over other forms there.
- Topics, node pools, manifests and the output of Kafka's tools come from any depth.
- Compose's files are those that `docker compose up` takes there. Other variants, such as `values-prod.yaml`, pass no
  gate until you name the files in their order.
- ZooKeeper's own file counts only if you name it.
"""

import re
from collections.abc import Iterator, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from itertools import islice
from pathlib import Path

from fencepost.harness.options.cluster_files.amazon.callers import CLUSTER, called_folders, reaches
from fencepost.harness.options.cluster_files.amazon.shown import is_shown
from fencepost.harness.options.cluster_files.amazon.terraform import is_left_out
from fencepost.harness.options.cluster_files.described.facts import PIPE_HELM
from fencepost.harness.options.cluster_files.docker.compose_services import containers_of
from fencepost.harness.options.cluster_files.docker.containers import is_node
from fencepost.harness.options.cluster_files.manifests.kubernetes import resources
from fencepost.harness.options.cluster_files.manifests.kustomize import patch_files
from fencepost.harness.options.cluster_files.manifests.stateful_sets import has_kafka
from fencepost.harness.options.cluster_files.reading.forms import File, Form, recognize
from fencepost.harness.options.cluster_files.syntax.relevance import is_backup, is_never_deployed, may_change_cluster
from fencepost.harness.options.formats.compose.project import default_files, read_project, sources_of
from fencepost.histories.store import SPEC
from fencepost.model.configuration.properties_file import PropertyError, read_text

MOST_FILES = 20_000
_MOST_GLANCED_AT, _LARGEST_GLANCED_AT_BYTES = 200, 200_000
_SUFFIXES = (".properties", ".yaml", ".yml", ".json", ".txt", ".env", ".tf")
_SKIPPED = ("node_modules", "__pycache__", "site-packages")
_OF_OPERATORS = (Form.STRIMZI, Form.CONFLUENT_OPERATOR)
#: Files of these forms in different folders are different deployments.
_OF_ONE_FOLDER = (Form.COMPOSE, Form.HELM, Form.CONFLUENT_HELM, Form.TERRAFORM)


@dataclass(frozen=True, slots=True)
class Folder:
    """The files under a folder: those for the readers in their order, and the others."""

    path: Path
    taken: list[File]
    left: list[File]


def folder_files(path: Path) -> list[File]:
    """All text files under a folder. Raises PropertyError if there are too many, or one cannot be read."""
    try:
        paths = list(islice(_walk(path, set()), MOST_FILES + 1))
        if len(paths) > MOST_FILES:
            raise PropertyError(f"{path}: this folder has more than {MOST_FILES:,} files; give the cluster's subfolder")
        return [_file(path) for path in paths if not is_never_deployed(path) and not _is_binary(path)]
    except OSError as error:
        raise PropertyError(f"{error.filename or path}: cannot be read: {error.strerror or error}") from None


def deployable_files(folder: Path) -> dict[str, Path]:
    """Return the files under a folder that a deployment may use, binary ones too, by their relative paths."""
    paths = (path for path in _walk(folder, set()) if not is_never_deployed(path) and not is_backup(path))
    return {str(path.relative_to(folder)): path for path in paths}


def _walk(folder: Path, seen: set[Path]) -> Iterator[Path]:
    """Yield each file once, however many links lead to it. A link to a missing configuration counts as a file."""
    seen.add(folder.resolve())
    for path in sorted(folder.iterdir(), key=lambda path: (path.is_dir(), path)):
        if not path.exists():
            yield from [path] if path.suffix in _SUFFIXES else []
        elif path.resolve() in seen:
            continue
        elif path.is_file():
            seen.add(path.resolve())
            yield path
        elif path.is_dir() and not (path.name.startswith(".") or path.name in _SKIPPED or _is_stored_run(path)):
            yield from _walk(path, seen)


def _is_stored_run(folder: Path) -> bool:
    return (folder / SPEC).exists() and (folder / "results.json").exists()


def _is_binary(path: Path) -> bool:
    with path.open("rb") as file:
        start = file.read(1024)
    return b"\0" in start and not start.startswith((b"\xff\xfe", b"\xfe\xff"))


def _file(path: Path) -> File:
    if is_backup(path):
        return File(path, Form.OTHER, "")
    if path.suffix.lower() in _SUFFIXES:
        try:
            return recognize(path)
        except PropertyError:
            # A syntax error in another program's file is no reason to refuse the folder.
            if may_change_cluster(read_text(path)):
                raise
    return File(path, Form.OTHER, read_text(path))


def describes_nodes(file: File) -> bool:
    """Whether a file says which nodes a cluster has."""
    match file.form:
        case Form.STRIMZI | Form.CONFLUENT_OPERATOR:
            return bool(resources(file.documents, ("kafka",))) or has_kafka(file.documents)
        case Form.KUBERNETES:
            return has_kafka(file.documents)
        case Form.COMPOSE:
            return bool(re.search(r"image:.*(?:kafka|cp-server|confluent-local)|KAFKA_\w*(?:_ID|LISTENERS)", file.text))
        case Form.TERRAFORM:
            return is_shown(file.text) or reaches(CLUSTER, file.path, file.text)
        case Form.ENVIRONMENT:
            return may_change_cluster(file.text)
    return file.form in (Form.SERVER, Form.HELM, Form.CONFLUENT_HELM)


def files_of_nodes(folder: Path) -> Iterator[Path]:
    """Yield the files in a folder, and one level below, that describe nodes. It is for a hint, so it stops early."""
    paths = (path for pattern in ("*", "[!.]*/*") for path in sorted(folder.glob(pattern)) if path.suffix in _SUFFIXES)
    for path in islice(paths, _MOST_GLANCED_AT):
        with suppress(OSError, PropertyError):
            if path.is_file() and path.stat().st_size < _LARGEST_GLANCED_AT_BYTES and describes_nodes(_file(path)):
                yield path


def chosen(path: Path, files: Sequence[File], usable: set[Form]) -> Folder:
    """Divide a folder's files into those to read and the others.

    Raises PropertyError if it has no cluster, or several side by side.
    """
    patches = patch_files([document for file in files for document in file.documents])
    candidates = [
        file
        for file in files
        if file.form in usable - {Form.ZOOKEEPER} and not is_left_out(file.path) and file.path.resolve() not in patches
    ]
    of_nodes = [file for file in candidates if describes_nodes(file)]
    # A module describes a cluster only with the arguments of its caller.
    called = {
        folder for file in of_nodes if file.form is Form.TERRAFORM for folder in called_folders(file.path, file.text)
    }
    of_nodes = [file for file in of_nodes if file.path.parent.resolve() not in called] or of_nodes
    project = _compose_files(path, of_nodes)
    nearest = project or _nearest(path, of_nodes)
    homes, forms = {file.path.parent for file in nearest} or {path}, {file.form for file in nearest}
    others = {file.path for file in of_nodes} - {file.path for file in nearest}

    def is_taken(file: File) -> bool:
        if file.form is Form.KUBERNETES:  # brokers, controllers and ZooKeeper often have a folder each
            return not forms or Form.KUBERNETES in forms or any(has_kafka(nearby.documents) for nearby in nearest)
        if file.form in (Form.DESCRIBED, *_OF_OPERATORS):
            return file.path not in others
        fits = (file.form in forms and not project) or (not forms and file.form is not Form.TERRAFORM)
        return fits and file.path.parent in homes and file.path not in others

    taken = project + sorted(filter(is_taken, candidates), key=_precedence)
    if not taken and (path / "Chart.yaml").is_file():
        raise PropertyError(f"{path}: the templates of this chart are not read; {PIPE_HELM}")
    if not taken:
        templates = [file.path for file in files if ".properties." in file.path.name and may_change_cluster(file.text)]
        raise PropertyError(
            f"{path}: this folder has no file *.properties of a broker, and no other file that describes a cluster"
            + (f"; render {templates[0]}, and give the result" if templates else "")
        )
    paths = {file.path for file in taken}
    return Folder(path, taken, [file for file in files if file.path not in paths])


def _compose_files(path: Path, of_nodes: Sequence[File]) -> list[File]:
    """Return the files that `docker compose up` takes nearest to the top, if they have the cluster."""
    composed = [file.path for file in of_nodes if file.form is Form.COMPOSE]
    if not composed:
        return []
    home = path if default_files(path) else _nearest(path, of_nodes)[0].path.parent
    files = [replace(recognize(file), form=Form.COMPOSE, home=home) for file in default_files(home)]
    sources = [source for file in files for source in sources_of(file.path, file.text)]
    rivals = [file for file in of_nodes if file.form not in (Form.COMPOSE, Form.ENVIRONMENT)]
    if not sources or any(file.path.parent == home for file in rivals):
        return []
    return files if any(map(is_node, containers_of(read_project(sources, home=home)))) else []


def _nearest(path: Path, files: Sequence[File]) -> list[File]:
    depth = min((len(file.path.parts) for file in files), default=0)
    nearest = [file for file in files if len(file.path.parts) == depth]
    nearest = [file for file in nearest if file.form is Form.SERVER and file.path.suffix == ".properties"] or nearest
    homes = sorted({file.path.parent for file in nearest if file.form in _OF_ONE_FOLDER})
    if len(homes) > 1:
        raise PropertyError(f"{path}: {homes[0]} and {homes[1]} each describe a cluster; give one of them")
    return nearest


def _precedence(file: File) -> tuple[bool, bool]:
    return ".override." in file.path.name, file.path.stem not in ("values", "compose", "docker-compose")
