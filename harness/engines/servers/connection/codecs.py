"""Checks for compression codecs. kafka-python has gzip built in; the others come with the extra `real`."""

from fencepost.harness.runtime.extras import install_hint
from fencepost.histories.errors import InputError

_PACKAGES = {"lz4": "lz4", "snappy": "python-snappy", "zstd": "zstandard"}


def installed_codecs() -> list[str]:
    """Return the values of `compression.type` that the consumers can read."""
    from kafka import codec  # a run in virtual time does not need the library

    return ["none", "gzip", *(name for name in _PACKAGES if getattr(codec, f"has_{name}")())]


def require_codec(compression_type: str | None, where: str) -> None:
    """Raise InputError if the codec of this `compression.type` is not installed.

    where: the origin of the setting, for the message.
    """
    name = (compression_type or "").strip().lower()
    if name in _PACKAGES and name not in installed_codecs():
        raise InputError(
            f"{where}: compression.type={name} needs the package {_PACKAGES[name]}, which is not "
            f"installed; {install_hint('real')}"
        )
