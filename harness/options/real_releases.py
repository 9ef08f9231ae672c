"""The releases that `fencepost real kafka` starts by default."""

import re

RELEASES = {"kraft": "4.4.0", "zk": "3.9.1"}


def with_patch(version: str) -> str:
    """Complete a release such as 4.1, which is how the model names it."""
    if not re.fullmatch(r"\d+\.\d+", version):
        return version
    return next((release for release in RELEASES.values() if release.startswith(f"{version}.")), f"{version}.0")
