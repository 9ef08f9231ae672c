"""The codecs of batches. Decompression has a limit on its result. Each codec's package is imported on first use."""

import struct
import zlib
from collections.abc import Callable

NONE, GZIP, SNAPPY, LZ4, ZSTD = range(5)
#: By the values of a topic's compression.type.
NAMED_CODECS = {"uncompressed": NONE, "gzip": GZIP, "snappy": SNAPPY, "lz4": LZ4, "zstd": ZSTD}

#: The Java client frames Snappy blocks as the library xerial does: this magic, two versions, then each block's length.
_XERIAL, _XERIAL_HEADER_BYTES = b"\x82SNAPPY\x00", 16
_CHUNK_BYTES = 1 << 20


class DecompressionError(Exception):
    """The data is not valid for its codec."""


class TooLargeError(Exception):
    """The decompressed data would exceed the limit."""


def decompress(codec: int, data: bytes, max_bytes: int) -> bytes:
    """Return the decompressed data. Raises DecompressionError and TooLargeError."""
    if codec == NONE:
        return data
    if codec not in _CODECS:
        raise DecompressionError(f"there is no codec {codec}")
    result = _CODECS[codec](data, max_bytes + 1)
    if len(result) > max_bytes:
        raise TooLargeError
    return result


def _gzip(data: bytes, max_bytes: int) -> bytes:
    stream = zlib.decompressobj(wbits=31)
    try:
        result = stream.decompress(data, max_bytes)
    except zlib.error as error:
        raise DecompressionError(str(error)) from None
    if not stream.eof and len(result) < max_bytes:
        raise DecompressionError("the gzip stream is incomplete")
    return result


def _snappy(data: bytes, max_bytes: int) -> bytes:
    import cramjam

    result = bytearray()
    try:
        blocks = _xerial_blocks(data) if data.startswith(_XERIAL) else [data]
        for block in blocks:
            if len(result) + cramjam.snappy.decompress_raw_len(block) > max_bytes:
                raise TooLargeError
            result += bytes(cramjam.snappy.decompress_raw(block))
    except (cramjam.DecompressionError, struct.error) as error:
        raise DecompressionError(str(error)) from None
    return bytes(result)


def _xerial_blocks(data: bytes) -> list[bytes]:
    blocks, position = [], _XERIAL_HEADER_BYTES
    while position < len(data):
        end = position + 4 + struct.unpack_from(">I", data, position)[0]
        blocks.append(data[position + 4 : end])
        position = end
    return blocks


def _lz4(data: bytes, max_bytes: int) -> bytes:
    import lz4.frame

    stream, result = lz4.frame.LZ4FrameDecompressor(), bytearray()
    try:
        while not stream.eof and len(result) < max_bytes and (data or not stream.needs_input):
            result += stream.decompress(data, _CHUNK_BYTES)
            data = b""
    except RuntimeError as error:
        raise DecompressionError(str(error)) from None
    if not stream.eof and len(result) < max_bytes:
        raise DecompressionError("the lz4 frame is incomplete")
    return bytes(result)


def _zstd(data: bytes, max_bytes: int) -> bytes:
    from compression import zstd

    result = bytearray()
    while data and len(result) < max_bytes:  # a batch may have several frames
        frame = zstd.ZstdDecompressor()
        try:
            result += frame.decompress(data, max_bytes - len(result))
        except zstd.ZstdError as error:
            raise DecompressionError(str(error)) from None
        if not frame.eof and len(result) < max_bytes:
            raise DecompressionError("the zstd frame is incomplete")
        data = frame.unused_data
    return bytes(result)


#: Each function stops soon after it has `max_bytes`.
_CODECS: dict[int, Callable[[bytes, int], bytes]] = {GZIP: _gzip, SNAPPY: _snappy, LZ4: _lz4, ZSTD: _zstd}


def compress(codec: int, data: bytes) -> bytes:
    """Return the data as a broker compresses it, at the codec's default level."""
    if codec == GZIP:
        return zlib.compress(data, wbits=31)
    if codec == SNAPPY:
        import cramjam

        block = bytes(cramjam.snappy.compress_raw(data))
        return _XERIAL + struct.pack(">iiI", 1, 1, len(block)) + block
    if codec == LZ4:
        import lz4.frame

        return bytes(lz4.frame.compress(data, block_linked=False, store_size=False))
    if codec == ZSTD:
        from compression import zstd

        return zstd.compress(data)
    return data
