"""Each codec reads what it has written, keeps to its limit, and refuses half of a frame."""

import pytest

from fencepost.harness.wire.codec.compression import (
    GZIP,
    LZ4,
    SNAPPY,
    ZSTD,
    DecompressionError,
    TooLargeError,
    compress,
    decompress,
)

DATA = b"".join(b"record %d" % number for number in range(5_000))
each_codec = pytest.mark.parametrize("codec", [GZIP, SNAPPY, LZ4, ZSTD], ids=["gzip", "snappy", "lz4", "zstd"])


@each_codec
def test_data_of_exactly_the_limit_is_read(codec: int) -> None:
    assert decompress(codec, compress(codec, DATA), len(DATA)) == DATA


@each_codec
def test_data_beyond_the_limit_is_refused(codec: int) -> None:
    with pytest.raises(TooLargeError):
        decompress(codec, compress(codec, DATA), len(DATA) - 1)


@each_codec
def test_half_of_a_frame_is_an_error(codec: int) -> None:
    frame = compress(codec, DATA)
    with pytest.raises(DecompressionError):
        decompress(codec, frame[: len(frame) // 2], len(DATA))


def test_zstd_reads_all_frames() -> None:
    assert decompress(ZSTD, compress(ZSTD, DATA) + compress(ZSTD, b"more"), 2 * len(DATA)) == DATA + b"more"
