"""Fencepost's Java sources, which are compiled into the cache at their first use."""

from pathlib import Path


def java_files(*packages: Path) -> list[Path]:
    """Return the Java files of these packages."""
    return sorted(file for package in packages for file in package.glob("*.java"))


def source_of(*packages: Path) -> bytes:
    """Return the contents of these packages' Java files."""
    return b"".join(file.read_bytes() for file in java_files(*packages))
