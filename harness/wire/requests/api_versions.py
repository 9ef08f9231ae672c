"""ApiVersions (18) and UpdateFeatures (57).

Like Kafka, a broker closes the connection after any other request or version, except for a newer ApiVersions.

A call is one request at a simulated broker. The versions and features are those of the release that the cluster
behaves as.
"""

from fencepost.harness.wire.broker.api import APIS, Api, api, request_frames
from fencepost.harness.wire.broker.call import Call, Refusal, error_values
from fencepost.harness.wire.broker.shared import LoginStage, SharedContext
from fencepost.harness.wire.codec.reader import Message
from fencepost.harness.wire.security.vault import API_VERSIONS
from fencepost.model.configuration.known import TRANSACTION_VERSION
from fencepost.model.configuration.releases import ELR_FEATURE, Release
from fencepost.model.protocol import errors

#: Before this version of ApiVersions, clients fail on a feature whose lowest level is 0 (KAFKA-17011).
_LEVEL_0_VERSION = 4
_UPGRADE, _SAFE_DOWNGRADE, _UNSAFE_DOWNGRADE = 1, 2, 3


@api(API_VERSIONS, "ApiVersions", versions=(0, 4), records=[])
def handle(call: Call) -> None:
    """Respond with the versions of each request, and the cluster's features."""
    if call.request.get("is_unsupported"):
        call.respond(
            error_code=errors.UNSUPPORTED_VERSION, api_keys=[_versions(APIS[API_VERSIONS], call.context.release)]
        )
        return
    if not all(map(_is_software_name, (call.request.get(f"client_software_{x}", "x") for x in ("name", "version")))):
        call.respond(error_code=errors.INVALID_REQUEST)
        return
    levels, login = _feature_levels(call.context), call.frame.session.login
    if login.step == LoginStage.VERSIONS:
        login.step = LoginStage.HANDSHAKE
    call.respond(
        api_keys=[_versions(frame.api, call.context.release) for frame in request_frames(call.context.mode).values()],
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
    if context.mode != "kraft":
        return {}
    release, config = context.release, context.config
    chosen = {TRANSACTION_VERSION: config.transaction_version, ELR_FEATURE: int(config.eligible_leader_replicas_enable)}
    levels = {
        name: (0, chosen.get(name, feature.default), feature.highest) for name, feature in release.features.items()
    }
    return {
        "metadata.version": (release.metadata_version, release.metadata_version, release.metadata_version),
        **levels,
    }


def _is_software_name(text: str) -> bool:
    return text.isascii() and text.replace("-", "").replace(".", "").isalnum() and text == text.strip("-.")


def _versions(offered: Api, release: Release) -> dict[str, int]:
    """Return the range of versions that ApiVersions offers for one API.

    Like Kafka 4, offer Produce from version 0. Otherwise older librdkafka does not compress (KAFKA-18659).
    """
    min_version = 0 if offered.title == "Produce" else offered.versions[0]
    return {"api_key": offered.key, "min_version": min_version, "max_version": offered.versions_in(release)[-1]}


@api(57, "UpdateFeatures", versions=(0, 2), records=[])
def handle_update_features(call: Call) -> None:
    """Accept only the levels that the features have, because the model reads them when it starts (KIP-584).

    Since Kafka 4.0, the first error fails the whole request.
    """
    if not call.may("ALTER"):
        call.respond(error_code=errors.CLUSTER_AUTHORIZATION_FAILED)
        return
    results = {update.feature: _update_result(call, update) for update in call.request.feature_updates}
    failed = next((result for result in results.values() if result.error), None)
    if failed is not None and call.context.mode == "kraft":
        call.respond(**error_values(failed))
    else:
        call.respond(results=[{"feature": name, **error_values(result)} for name, result in results.items()])


def _update_result(call: Call, update: Message) -> Refusal:
    name, wanted = f"{update.feature:.200}", update.max_version_level
    lowest, level, highest = _feature_levels(call.context).get(update.feature, (0, 0, 0))
    kind = update.get("upgrade_type", _SAFE_DOWNGRADE if update.get("allow_downgrade") else _UPGRADE)
    if call.context.mode != "kraft":
        return Refusal(errors.INVALID_REQUEST, f"a cluster on ZooKeeper has no feature {name}")
    if kind not in (_UPGRADE, _SAFE_DOWNGRADE, _UNSAFE_DOWNGRADE) or not lowest <= wanted <= highest:
        return Refusal(errors.INVALID_UPDATE_VERSION, f"{name} has the levels {lowest} to {highest}")
    if wanted < level and kind == _UPGRADE:
        return Refusal(errors.INVALID_UPDATE_VERSION, f"a lower level of {name} needs a downgrade")
    if wanted != level and not call.request.get("validate_only"):
        return Refusal("FEATURE_UPDATE_FAILED", f"the simulated cluster cannot change {name} while it runs")
    return Refusal(None)
