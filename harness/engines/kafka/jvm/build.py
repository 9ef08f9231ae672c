"""Compiles the runtime for one JDK, into the cache. The changed classes of the JDK exist only there."""

import shutil
import zipfile
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path

from fencepost.harness.java.cache import cached
from fencepost.harness.java.jdk import Jdk, find_jdk
from fencepost.harness.java.programs import JVM_OPTIONS, compile_java, run_build_tool

_SOURCES = Path(__file__).parent


@dataclass(frozen=True, slots=True)
class Runtime:
    """The compiled runtime in `folder`, and the JDK for which it was made."""

    jdk: Jdk
    folder: Path

    @property
    def classes(self) -> Path:
        """The class path of the network and the launcher."""
        return self.folder / "classes.jar"

    @property
    def patcher(self) -> Path:
        """The class path of the programs that change the JDK."""
        return self.folder / "patcher"

    @property
    def patch(self) -> Path:
        """The changed and the added classes of java.base."""
        return self.folder / "java.base.jar"

    @property
    def hosts_file(self) -> Path:
        """The only source of host names, so that no real resolver is asked."""
        return self.folder / "hosts"

    @property
    def module_options(self) -> tuple[str, ...]:
        """The options with which java and javac see the changed JDK."""
        return ("--patch-module", f"java.base={self.patch}", "--add-exports", "java.base/fencepost.core=ALL-UNNAMED")

    def compile_program(self, name: str, sources: Sequence[Path], class_path: str, failure: str) -> Path:
        """Return the cached classes of a program that uses the runtime. Raises InputError, beginning with `failure`."""
        key = b"\0".join([self.folder.name.encode(), class_path.encode(), *map(Path.read_bytes, sources)])

        def fill(folder: Path) -> None:
            whole = f"{self.classes}:{class_path}"
            compile_java(sources, whole, folder, failure, javac=self.jdk.javac, options=self.module_options)

        return cached(name, key, fill)


def built_runtime(jdk: Jdk | None = None) -> Runtime:
    """Return the runtime, which is compiled at its first use. Raises InputError, also if it does not fit the JDK."""
    chosen = jdk or find_jdk()
    sources = map(Path.read_bytes, sorted(_SOURCES.glob("*/*.java")))
    key = b"\0".join([chosen.description.encode(), *sources])
    return Runtime(chosen, cached("virtual-jvm", key, lambda folder: _build(Runtime(chosen, folder))))


def _build(runtime: Runtime) -> None:
    jdk, patcher, base = runtime.jdk, runtime.patcher, runtime.patch.with_suffix("")
    unfit = f"{jdk.home}: virtual time does not work with this JDK; set JAVA_HOME to another build of its release"

    def compile_folders(names: Sequence[str], folder: Path, *options: str) -> None:
        sources = [file for name in names for file in sorted((_SOURCES / name).glob("*.java"))]
        compile_java(sources, str(folder), folder, unfit, javac=jdk.javac, options=options)

    compile_folders(["patcher"], patcher)
    run_build_tool([str(jdk.java), *JVM_OPTIONS, "-cp", str(patcher), "fencepost.patcher.JdkPatcher", str(base)], unfit)
    compile_folders(["core"], base, "--patch-module", f"java.base={_SOURCES / 'core'}:{base}")
    _pack(base)
    compile_folders(["network", "launcher"], classes := runtime.classes.with_suffix(""), *runtime.module_options)
    _pack(classes)
    runtime.hosts_file.write_text("127.0.0.1 localhost\n", encoding="ascii")


def _pack(folder: Path) -> None:
    """Replace a folder with a jar. That stays open, so the runtime still works when the JVM can open no more files."""
    with zipfile.ZipFile(f"{folder}.jar", "w") as jar:
        for file in sorted(folder.rglob("*.class")):
            jar.write(file, file.relative_to(folder))
    shutil.rmtree(folder)
