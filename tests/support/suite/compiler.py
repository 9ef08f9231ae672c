"""Whether the C extensions must have been built, and their builds with sanitizers."""

import json
import os
import shutil
import subprocess
import sys
import sysconfig
from importlib import metadata
from pathlib import Path

import pytest

from suite.locations import ROOT


def _is_installed_from_here() -> bool:
    try:
        origin = metadata.distribution("fencepost").read_text("direct_url.json")
    except metadata.PackageNotFoundError:
        return False
    return origin is not None and json.loads(origin).get("url") == ROOT.as_uri()


#: The extensions are optional, so a build that fails is silent. A test with this mark notices it.
installed_with_compiler = pytest.mark.skipif(
    shutil.which((sysconfig.get_config_var("CC") or "cc").split()[0]) is None or not _is_installed_from_here(),
    reason="there is no C compiler, or this tree is not the one installed",
)


def run_with_sanitizers(folder: str, library: Path, script: str, seeds: int) -> None:
    """Build the extension in a folder with sanitizers, and give it to a script with a number of seeds."""
    runtime = subprocess.check_output(["cc", "-print-file-name=libasan.so"], text=True).strip()
    if not os.path.isabs(runtime):
        pytest.skip("the compiler has no AddressSanitizer")
    flags = (
        "-shared -fPIC -std=gnu23 -g -O1 -Wall -Wextra -Werror -fsanitize=address,undefined -fno-sanitize-recover=all"
    )
    sources = (ROOT / folder).glob("*.c")
    subprocess.run(["cc", *flags.split(), f"-I{sysconfig.get_path('include')}", *sources, "-o", library], check=True)
    variables = os.environ | {"LD_PRELOAD": runtime, "ASAN_OPTIONS": "detect_leaks=0", "PYTHONMALLOC": "malloc"}
    subprocess.run([sys.executable, script, library, str(seeds)], env=variables, check=True)
