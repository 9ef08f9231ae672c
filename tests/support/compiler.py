"""Whether the C extensions must have been built."""

import json
import shutil
import sysconfig
from importlib import metadata

import pytest
from locations import ROOT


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
