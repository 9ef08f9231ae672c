"""ApiVersions (18).

Like Kafka, a broker closes the connection after any other request or version, except for a newer ApiVersions.
"""

from fencepost.harness.wire.broker.api import APIS, Api, api, request_frames
from fencepost.harness.wire.broker.call import Call
from fencepost.harness.wire.broker.shared import SharedContext
from fencepost.model.protocol import errors

API_VERSIONS = 18

#: The level of the feature metadata.version in Kafka 4.0.
_METADATA_VERSION = 25
#: Before this version of ApiVersions, clients fail on a feature whose lowest level is 0 (KAFKA-17011).
_LEVEL_0_VERSION = 4


@api(API_VERSIONS, "ApiVersions", versions=(0, 4), records=[])
def handle(call: Call) -> None:
    """Respond with the versions of each request, and the cluster's features."""
    if call.request.get("is_unsupported"):
        call.respond(error_code=errors.UNSUPPORTED_VERSION, api_keys=[_versions(APIS[API_VERSIONS])])
        return
    if not all(map(_is_software_name, (call.request.get(f"client_software_{x}", "x") for x in ("name", "version")))):
        call.respond(error_code=errors.INVALID_REQUEST)
        return
    levels = _feature_levels(call.context) if call.context.mode == "kraft" else {}
    call.respond(
        api_keys=[_versions(frame.api) for frame in request_frames(call.context.mode).values()],
        finalized_features_epoch=max(0, call.broker.metadata_offset()),
        supported_features=tuple(
            {"name": name, "min_version": low, "max_version": high}
            for name, (low, _, high) in levels.items()
            if low or call.version >= _LEVEL_0_VERSION
        ),
        finalized_features=tuple(
            {"name": name, "min_version_level": level, "max_version_level": level}
            for name, (_, level, _) in levels.items()
            if level
        ),
    )


def _feature_levels(context: SharedContext) -> dict[str, tuple[int, int, int]]:
    """Return the lowest, the finalized and the highest level of each feature."""
    return {
        "metadata.version": (_METADATA_VERSION, _METADATA_VERSION, _METADATA_VERSION),
        "group.version": (0, 1, 1),
        "transaction.version": (0, context.config.transaction_version, 2),
    }


def _is_software_name(text: str) -> bool:
    return text.isascii() and text.replace("-", "").replace(".", "").isalnum() and text == text.strip("-.")


def _versions(offered: Api) -> dict[str, int]:
    """Like Kafka 4, offer Produce from version 0. Otherwise older librdkafka does not compress (KAFKA-18659)."""
    min_version = 0 if offered.title == "Produce" else offered.versions[0]
    return {"api_key": offered.key, "min_version": min_version, "max_version": offered.versions[-1]}
