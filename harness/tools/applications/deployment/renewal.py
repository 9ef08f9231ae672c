"""Gives a sample new tokens when its feed begins again, so that the service does not take it for a duplicate.

A token is a long id, such as a UUID. A field is renewed if it has a different token in each sample. A token that
repeats belongs to a customer or a product, and with a new one the service would take another path.

A new token has the form of the old one, and replaces it in the whole record, so equal values stay equal.
"""

import re
import uuid
from collections import Counter, defaultdict
from collections.abc import Mapping
from dataclasses import dataclass, replace
from hashlib import sha256
from typing import Self

from fencepost.harness.tools.applications.deployment.samples import COMPARED_SAMPLES, Sample, Samples
from fencepost.harness.tools.applications.effects.items import DATE, ID_NAME, fields_of, tokens_in
from fencepost.harness.tools.applications.effects.places import UUID

#: A UUID, the first 8 digits of a long fraction, or a long word.
_WORD = re.compile(rf"{UUID}|(?<=\d)\.\d{{8}}|(?<![A-Za-z0-9])[A-Za-z0-9]{{8,64}}(?![A-Za-z0-9])")
_TIME_NAME = re.compile(r"(?i:time|stamp|(?<!up)date|(?:^|[._])(?:ts|at)$)|[a-z]At$")
#: Such as 20240131T120000Z, or seconds since 1970 with a fraction.
_COMPACT_TIME = re.compile(r"(?:19|20)\d\d(?:0[1-9]|1[0-2])[0-3]\d(?:T?\d{4,}Z?)?|1\d{9}\.\d+")
#: A change would damage the data that Base64 holds.
_BASE64 = re.compile(r"eyJ.*|[\w+/-]+=+")
_LIST_INDEX = re.compile(r"\.\d+(?=\.|$)")
_SERIAL_DIGITS = 7
_SERIALS_OF_FEED = 1_000_000


@dataclass(frozen=True, slots=True)
class Renewal:
    """Which tokens of one feed's samples are renewed.

    fields: their paths, such as `key` or `value.items.*.id`.
    repeated: the tokens that stay, because such a field has them in several samples.
    taken: all tokens of the samples. A new one must differ from them.
    most_tokens: the largest number of renewed tokens in one sample.
    """

    fields: frozenset[str] = frozenset()
    repeated: frozenset[str] = frozenset()
    taken: frozenset[str] = frozenset()
    most_tokens: int = 0

    @classmethod
    def of(cls, samples: Samples) -> Self:
        """Compare the first samples of a feed. A single sample does not show which fields differ."""
        # A tombstone has no fields, and a record that was sent twice says nothing new.
        distinct = dict.fromkeys(sample for sample in samples.first(COMPARED_SAMPLES) if sample.value is not None)
        if len(distinct) < 2:
            return cls()
        compared = [_tokens_by_field(sample.filled(0, 0)) for sample in distinct]
        uses = Counter((field, token) for sample in compared for field in sample for token in sample[field])
        fields = {
            field
            for field in compared[0]
            if all(any(uses[field, token] == 1 for token in sample.get(field, ())) for sample in compared)
        }
        return cls(
            frozenset(fields),
            frozenset(token for (field, token), times in uses.items() if field in fields and times > 1),
            frozenset(token for _, token in uses),
            max(sum(len(sample[field]) for field in fields) for sample in compared),
        )

    def new_tokens(self, sample: Sample, feed_number: int, record_number: int) -> dict[str, str]:
        """Return the new text for each renewed token of a sample. It is the same in every run."""
        if not self.fields:
            return {}
        by_field = _tokens_by_field(sample.filled(0, 0))
        tokens = sorted({token for field in self.fields for token in by_field.get(field, ())} - self.repeated)
        first_serial = feed_number * _SERIALS_OF_FEED + record_number * self.most_tokens
        new_tokens = {}
        for serial, old in enumerate(tokens, first_serial):
            new = _token_like(old, serial)
            new_tokens[old] = _token_like(old, serial + 5 * _SERIALS_OF_FEED) if new in self.taken else new
        return new_tokens


def with_new_tokens(sample: Sample, new_tokens: Mapping[str, str]) -> Sample:
    """Return a sample with these tokens replaced in its key, value and headers."""
    if not new_tokens:
        return sample
    pattern = re.compile("|".join(map(_as_whole_word, sorted(new_tokens, key=len, reverse=True))))

    def renewed(text: str | None) -> str | None:
        return text and pattern.sub(lambda old: new_tokens[old[0]], text)

    value = sample.value
    if isinstance(value, bytes):
        for old, new in new_tokens.items():
            if len(old) == len(new):  # Avro and Protobuf store the length of a string
                value = value.replace(old.encode(errors="replace"), new.encode(errors="replace"))
    else:
        value = renewed(value)
    headers = tuple((name, renewed(text)) for name, text in sample.headers)
    return replace(sample, key=renewed(sample.key), value=value, headers=headers)


def _as_whole_word(token: str) -> str:
    return re.escape(token) if token[0] == "." else rf"(?<![A-Za-z0-9]){re.escape(token)}(?![A-Za-z0-9])"


def _tokens_by_field(sample: Sample) -> Mapping[str, set[str]]:
    """Return the tokens of each field as they are written. Times have none."""
    value = sample.value
    if isinstance(value, bytes):
        value = " ".join(re.findall(UUID, value.decode("latin-1")))
    tokens = defaultdict[str, set[str]](set)
    for path, text in fields_of({"key": sample.key, "value": value, "headers": dict(sample.headers)}).items():
        name = path.rpartition(".")[2]
        is_time = _COMPACT_TIME.fullmatch(text) or (_TIME_NAME.search(name) and not re.search("[A-Za-z]", text))
        if (ID_NAME.search(name) or not is_time) and not _BASE64.fullmatch(text):
            tokens[_LIST_INDEX.sub(".*", path)].update(filter(tokens_in, _WORD.findall(DATE.sub(" ", text))))
    return tokens


def _token_like(old: str, serial: int) -> str:
    """Return a token with the form of another. Short random ones would collide, so they end with a serial number."""
    if re.fullmatch(UUID, old):
        new = str(uuid.UUID(bytes=sha256(f"{old}{serial}".encode()).digest()[:16], version=4))
        return new.upper() if old.isupper() else new
    if old[0] == ".":  # a measurement keeps three decimals
        return f"{old[:4]}{serial % 100_000:05}"
    start = old[:-_SERIAL_DIGITS]
    if not re.fullmatch("[0-9a-fA-F]+", old) and (prefixed := re.fullmatch(r"([A-Za-z]+)\d+", old)):
        start = max(start, prefixed[1], key=len)  # the service may check a prefix, as in ORDER123
    return f"{start}{serial}"
