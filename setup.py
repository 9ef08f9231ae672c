"""The parts of the build that depend on the checkout: the locations of the packages, and the optional C extensions.

The extensions are the linearizability search and, on Linux, the library that is preloaded into real servers.

Git on Windows and the source distribution lack the symbolic links in src/fencepost. The packages are then taken
from the links' targets, so that such a checkout installs the same files.
"""

import sys
from pathlib import Path

from setuptools import Extension, find_namespace_packages, setup

FOLDERS = ("checkers", "harness", "histories", "model", "nemesis")
SOURCE = Path("src/fencepost")

unlinked = [folder for folder in FOLDERS if not (SOURCE / folder).is_dir()]
below = find_namespace_packages(include=[pattern for folder in unlinked for pattern in (folder, f"{folder}.*")])
native = Path("" if "checkers" in unlinked else SOURCE, "checkers/linearizability/native")
preload = Path("" if "harness" in unlinked else SOURCE, "harness/real/hosts/preload.c")

extensions = [
    Extension(
        "fencepost.checkers.linearizability._search",
        sources=sorted(path.as_posix() for path in native.glob("*.c")),
        depends=sorted(path.as_posix() for path in native.glob("*.h")),
        optional=True,
    )
]
if sys.platform == "linux":
    extensions.append(
        Extension("fencepost.harness.real.hosts._preload", [preload.as_posix()], libraries=["dl"], optional=True)
    )

setup(
    packages=[*find_namespace_packages("src"), *(f"fencepost.{package}" for package in below)],
    package_dir={"": "src", **{f"fencepost.{folder}": folder for folder in unlinked}},
    ext_modules=extensions,
)
