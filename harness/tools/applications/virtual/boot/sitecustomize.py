"""Python imports this module before it runs the user's program. It puts the process into the simulation.

The application may have another environment than Fencepost, so the package `guest` is loaded by its path.
"""

import importlib
import importlib.util
import os
import sys

_GUEST = "_fencepost_guest"


def _boot() -> None:
    here = os.path.dirname(__file__)
    sys.path[:] = [folder for folder in sys.path if folder != here]
    this = sys.modules.pop(__name__)
    if importlib.util.find_spec(__name__) is not None:  # the one that this module hides
        importlib.import_module(__name__)
    sys.modules.setdefault(__name__, this)
    spec = importlib.util.spec_from_file_location(_GUEST, os.path.join(os.path.dirname(here), "guest", "__init__.py"))
    assert spec is not None
    sys.modules[_GUEST] = importlib.util.module_from_spec(spec)
    importlib.import_module(f"{_GUEST}.start").boot()


if __name__ == "sitecustomize":
    try:
        _boot()
    except Exception:
        # Python would print a warning, and run the program outside the simulation.
        sys.excepthook(*sys.exc_info())
        os._exit(1)
