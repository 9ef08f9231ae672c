"""Finds installed programs, also those that packages put outside the PATH."""

import glob
import os
import shutil

#: Replaces the folders that are searched after the PATH. If it is empty, there are none.
FOLDERS_VARIABLE = "FENCEPOST_PROGRAM_FOLDERS"
_SYSTEM_FOLDERS = ("/usr/sbin", "/sbin")


def other_folders(*patterns: str) -> list[str]:
    """Return the folders to search after the PATH: those that match a pattern, the newest release first."""
    if FOLDERS_VARIABLE in os.environ:
        return [folder for folder in os.environ[FOLDERS_VARIABLE].split(os.pathsep) if folder]
    found = (folder for pattern in patterns for folder in glob.glob(pattern))
    return sorted(found, key=lambda folder: (len(folder), folder), reverse=True)


def installed_program(name: str, *patterns: str) -> str | None:
    """Return a program's path: from the PATH, or from a folder that matches a pattern. The default is `sbin`."""
    return shutil.which(name) or shutil.which(name, path=os.pathsep.join(other_folders(*patterns or _SYSTEM_FOLDERS)))
