"""Starts a driver without importing Fencepost: `python run.py aiokafka`."""

import importlib
import os
import resource
import sys
import traceback
from pathlib import Path

if __name__ == "__main__":
    library, package = sys.argv[1], Path(__file__).parent
    sys.path.append(str(package.parent))
    try:
        driver = importlib.import_module(f"{package.name}.for_{library.replace('-', '_')}")
    except ImportError as error:
        sys.exit(f"{sys.executable} cannot import {library} ({error}); install it, or choose another with --python")
    resource.setrlimit(resource.RLIMIT_CORE, (0, 0))
    try:
        driver.main()
    except AssertionError:  # the drivers assert nothing, so it is the library's
        traceback.print_exc()
        os.abort()
