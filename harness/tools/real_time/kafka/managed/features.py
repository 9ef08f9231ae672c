"""Reads and raises the feature levels of a KRaft cluster, as `kafka-features.sh upgrade` does (KIP-584, KIP-778)."""

from datetime import timedelta

from kio.schema.errors import ErrorCode

from fencepost.harness.engines.servers.connection.wire import Connection, schema

METADATA_VERSION = "metadata.version"
#: Raising it makes the quorum dynamic, which needs other settings (KIP-853).
_KRAFT_VERSION = "kraft.version"
_UPGRADE = 1


def levels_to_raise(broker: Connection) -> dict[str, int]:
    """Return the highest supported level of each feature that can still be raised. Raises OSError.

    The other features depend on the first one.
    """
    request = schema("api_versions", 3).ApiVersionsRequest
    answer = broker.ask(request(client_software_name="fencepost", client_software_version="1"))
    # Version 3 leaves out the features that can be off (KAFKA-17011).
    if any(api.api_key == request.__api_key__ and api.max_version >= 4 for api in answer.api_keys):
        request = schema("api_versions", 4).ApiVersionsRequest
        answer = broker.ask(request(client_software_name="fencepost", client_software_version="1"))
    current = {feature.name: feature.max_version_level for feature in answer.finalized_features}
    return {
        feature.name: feature.max_version
        for feature in sorted(
            answer.supported_features, key=lambda feature: (feature.name != METADATA_VERSION, feature.name)
        )
        if feature.name != _KRAFT_VERSION and current.get(feature.name, 0) < feature.max_version
    }


def raise_level(broker: Connection, feature: str, level: int) -> str | None:
    """Ask for a higher level. Return Kafka's refusal, or None. Raises OSError."""
    api = schema("update_features", 1)
    update = api.FeatureUpdateKey(feature=feature, max_version_level=level, upgrade_type=_UPGRADE)
    answer = broker.ask(api.UpdateFeaturesRequest(timeout=timedelta(seconds=5), feature_updates=(update,)))
    for part in (answer, *answer.results):
        if part.error_code:
            return str(part.error_message or ErrorCode(part.error_code).name.upper())
    return None
