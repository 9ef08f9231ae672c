"""The JDK's AOT cache (JEP 483 and 515) for one class path. With it, a JVM finds its classes loaded and linked.

The JDK caches only the classes of its own loaders, and nothing under `--patch-module`. So three folders are made, each
from the ones before: a JDK with the runtime linked in, a jar of the programs' rewritten classes, and the cache itself.
A run has the same history with and without them.
"""

import os
import shutil
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from pathlib import Path

from fencepost.harness.engines.kafka.jvm.build import Runtime
from fencepost.harness.engines.kafka.jvm.virtual_jvm import Prepared, StaticParts, VirtualJvm, java_command
from fencepost.harness.java.cache import cached, evict, found
from fencepost.harness.java.class_paths import entries_of
from fencepost.harness.java.programs import JVM_OPTIONS, run_build_tool

_JDK, _CLASSES, _CACHE = "virtual-jdk", "virtual-classes", "virtual-aot"
#: Together, the three folders take about 300 MB. Of each kind, only so many of the last used are kept.
_KEPT = 6
#: The JDK's files that its copy does not need, or that linking writes again.
_NOT_COPIED = shutil.ignore_patterns("modules", "*.jsa", "src.zip", "ct.sym", "*.debuginfo")
_FAILURE = "the AOT cache cannot be made"


@dataclass(frozen=True, slots=True)
class AotCache:
    """The cache for the JVMs with these arguments."""

    runtime: Runtime
    class_path: str
    static_parts: StaticParts

    @property
    def key(self) -> bytes:
        """Everything on which the rewritten classes depend."""
        return repr((self.runtime.folder, self.static_parts, _stamps(entries_of(self.class_path)))).encode()

    def find(self) -> Prepared | None:
        """Return what starts a JVM with the cache, or None if a part is missing or damaged."""
        if not (jdk := found(_JDK, bytes(self.runtime.folder))) or not (classes := found(_CLASSES, self.key)):
            return None
        if not (cache := found(_CACHE, self._key_with(jdk, classes))):
            return None
        return _prepared(jdk, classes, f"-XX:AOTCache={cache / 'cache.aot'}")

    def make(self, train: Callable[[VirtualJvm], None]) -> None:
        """Make the missing parts, which takes about a minute. `train` performs typical runs. Raises InputError."""
        jdk = cached(_JDK, bytes(self.runtime.folder), self._link_jdk)
        classes = cached(_CLASSES, self.key, self._rewrite_classes)

        def fill(folder: Path) -> None:
            record = folder / "training"
            recording = _prepared(jdk, classes, "-XX:AOTMode=record", f"-XX:AOTConfiguration={record}")
            with VirtualJvm(self.runtime, self.class_path, self.static_parts, prepared=recording) as jvm:
                train(jvm)
                jvm.exit()
            options = "-XX:AOTMode=create", f"-XX:AOTConfiguration={record}", f"-XX:AOTCache={folder / 'cache.aot'}"
            run_build_tool(java_command(self.runtime, self.class_path, _prepared(jdk, classes, *options)), _FAILURE)
            record.unlink()

        cached(_CACHE, self._key_with(jdk, classes), fill)
        for name in (_JDK, _CLASSES, _CACHE):
            evict(name, _KEPT)

    def _key_with(self, jdk: Path, classes: Path) -> bytes:
        """Return the cache's key. The JVM ignores a cache if one of its jars was rewritten, or its options differ."""
        command = java_command(self.runtime, self.class_path, _prepared(jdk, classes))
        return repr((command, _stamps([self.runtime.classes, jdk / "lib/modules", classes / "classes.jar"]))).encode()

    def _link_jdk(self, folder: Path) -> None:
        home, work = self.runtime.jdk.home, folder / "work"
        linker = "-cp", str(self.runtime.patcher), "fencepost.patcher.JdkLinker", str(self.runtime.patch), str(work)
        run_build_tool([str(self.runtime.jdk.java), *JVM_OPTIONS, *linker], _FAILURE)
        # A JVM finds its modules beside its own files, and follows symbolic links to those.
        for name in ("bin", "conf", "lib"):
            shutil.copytree(home / name, folder / name, ignore=_NOT_COPIED, ignore_dangling_symlinks=True)
        work.joinpath("image/lib/modules").rename(folder / "lib/modules")
        shutil.rmtree(work)

    def _rewrite_classes(self, folder: Path) -> None:
        runtime, parts = self.runtime, self.static_parts
        java = str(runtime.jdk.java), *JVM_OPTIONS, "-cp", str(runtime.classes), "fencepost.launcher.RewrittenJar"
        entries = os.pathsep.join(map(str, entries_of(self.class_path)))
        changes = ",".join(parts.skipped_methods), ",".join(parts.learning_classes)
        run_build_tool([*java, str(folder / "classes.jar"), entries, *changes], _FAILURE)


def _prepared(jdk: Path, classes: Path, *options: str) -> Prepared:
    return Prepared(jdk / "bin" / "java", classes / "classes.jar", options)


def _stamps(files: Sequence[Path]) -> list[tuple[str, int, int]]:
    """Return each file's path, size and time. A folder needs only its path, which identifies its content."""
    statuses = ((file, file.stat()) for file in files)
    return [(str(file), 0, 0) if file.is_dir() else (str(file), s.st_size, s.st_mtime_ns) for file, s in statuses]
