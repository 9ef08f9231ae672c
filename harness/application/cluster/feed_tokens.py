"""Makes sure that each input of a feed without a pipeline has a token: a long id that no other input has."""

import re
from dataclasses import replace

from fencepost.harness.application.deployment.feeds import WHOLE_SAMPLE, Feed
from fencepost.harness.application.deployment.templates import Template
from fencepost.harness.application.effects.items import ID_NAME, fields_of, tokens_in
from fencepost.harness.wire.payloads.ids import IdPlace
from fencepost.harness.wire.payloads.schemas import Format

_OWN_ID = re.compile(r"\$\{\s*(?:id|uuid)\s*\}")
_HEADER = ("fencepost-id", Template("${id}"))
_COMPARED_SAMPLES = 1_000


def with_tokens(feed: Feed) -> Feed:
    """Return the feed with new ids in its samples, or at least with a header that has one."""
    texts = [feed.samples[index].text for index in range(min(len(feed.samples), _COMPARED_SAMPLES))]
    if _OWN_ID.search(feed.value.text) or (texts and feed.value == WHOLE_SAMPLE and all(map(_OWN_ID.search, texts))):
        return feed
    samples = list(map(fields_of, texts))
    names = [name for sample in samples[:1] for name in sample if ID_NAME.search(name)]
    # A field that repeats is a customer or a product. With new values, the program would take another path.
    unique = [name for name in names if len({sample[name] for sample in samples if name in sample}) == len(samples)]
    if unique and not any(map(_OWN_ID.search, texts)):
        name = min(unique, key=lambda name: (name.count("."), name != "id"))
        tokens = {frozenset(tokens_in(sample[name])) for sample in samples}
        places = feed.id_places or feed.samples.with_copies(IdPlace("value", Format.JSON, name))
        is_short = len(tokens) < len(samples) or not all(tokens)
        if not is_short:  # a copy that kept its value would give the sample's own token to each later round
            copies = [other for other in samples[0] if all(sample.get(other) == sample[name] for sample in samples)]
            places += tuple(IdPlace("value", Format.JSON, other) for other in copies if other != name)
        feed = replace(feed, id_places=places, renews_at_once=is_short)
    if feed.endpoint is not None:
        return replace(feed, endpoint=replace(feed.endpoint, headers=(*feed.endpoint.headers, _HEADER)))
    if any(_OWN_ID.search(template.text) for template in feed.templates):
        return feed
    return replace(feed, headers=(*feed.headers, _HEADER))
