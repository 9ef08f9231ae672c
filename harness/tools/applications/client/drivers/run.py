"""Starts a driver without importing Fencepost: `python run.py aiokafka`."""

import importlib
import resource
import sys
from pathlib import Path

if __name__ == "__main__":
    library, package = sys.argv[1], Path(__file__).parent
    sys.path.append(str(package.parent))
    try:
        driver = importlib.import_module(f"{package.name}.for_{library.replace('-', '_')}")
    except ImportError as error:
        sys.exit(f"{sys.executable} cannot import {library} ({error}); install it, or choose another with --python")
    resource.setrlimit(resource.RLIMIT_CORE, (0, 0))
    report = importlib.import_module(f"{package.name}.job").say_if_defect
    importlib.import_module(f"{package.name}.defects").watch_background(report)
    try:
        driver.main()
    except Exception as error:
        report(error)
        raise
