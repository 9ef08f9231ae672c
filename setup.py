"""The parts of the build that depend on the checkout: the locations of the packages, and the optional C extensions.

The extensions are the reader of histories, the linearizability search, the kernel for weak isolation levels and, on
Linux, the libraries for real servers, --skip-waits and `hosts`.

Git on Windows and the source distribution lack the symbolic links in src/fencepost. The packages are then taken
from the links' targets, so that such a checkout installs the same files.
"""

import sys
from pathlib import Path

from setuptools import Extension, find_namespace_packages, setup

FOLDERS = ("checkers", "harness", "histories", "model", "nemesis")
SOURCE = Path("src/fencepost")
#: The preloaded libraries use statement expressions, which are a GNU extension.
FLAGS = ["-std=gnu23", "-Wall", "-Wextra"]

unlinked = [folder for folder in FOLDERS if not (SOURCE / folder).is_dir()]
below = find_namespace_packages(include=[pattern for folder in unlinked for pattern in (folder, f"{folder}.*")])


def extension(name: str, folder: str, libraries: list[str]) -> Extension:
    """Return an optional extension with the C files of a folder."""
    path = Path("" if folder.split("/")[0] in unlinked else SOURCE, folder)
    sources, headers = (sorted(file.as_posix() for file in path.glob(pattern)) for pattern in ("*.c", "*.h"))
    return Extension(
        f"fencepost.{name}", sources, depends=headers, libraries=libraries, extra_compile_args=FLAGS, optional=True
    )


extensions = [
    extension("histories._reader", "histories/native", []),
    extension("checkers.linearizability._search", "checkers/linearizability/native", []),
    extension("checkers.anomalies.transactions._kernel", "checkers/anomalies/transactions/native", []),
]
if sys.platform == "linux":
    extensions.append(extension("harness.tools.real_time.hosts._preload", "harness/tools/real_time/hosts", ["dl"]))
    extensions.append(
        extension("harness.tools.applications.processes._hosts", "harness/tools/applications/processes/native", ["dl"])
    )
    extensions.append(
        extension(
            "harness.tools.applications.skipping._clock",
            "harness/tools/applications/skipping/native",
            ["dl", "pthread", "rt"],
        )
    )

setup(
    packages=[*find_namespace_packages("src"), *(f"fencepost.{package}" for package in below)],
    package_dir={"": "src", **{f"fencepost.{folder}": folder for folder in unlinked}},
    ext_modules=extensions,
)
