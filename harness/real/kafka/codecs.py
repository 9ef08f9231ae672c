"""Compression codecs. kafka-python has gzip by itself, and the others only with the packages of the extra `real`."""

from kafka import codec

from fencepost.histories.errors import InputError

_PACKAGES = {"lz4": "lz4", "snappy": "python-snappy", "zstd": "zstandard"}


def require_codec(compression_type: str | None, where: str) -> None:
    """Raise InputError if records with this `compression.type` can be neither written nor read.

    where: who has the setting, for the message.
    """
    name = (compression_type or "").strip().lower()
    if name in _PACKAGES and not getattr(codec, f"has_{name}")():
        raise InputError(f"{where}: compression.type={name} needs the package {_PACKAGES[name]}, which is not "
                         "installed; pip install 'fencepost[real]'")
