"""DescribeConfigs (32), AlterConfigs (33) and IncrementalAlterConfigs (44), for topics, brokers and groups.

Changes go to the model of the cluster as admin requests. A `Refusal` is an error that the handler gives by itself;
`Refusal(None)` is a success. `broker.settings` explains scopes, and which value applies.

Every valid setting is stored, and the result names those without an effect (`unused_settings`). The settings of one
resource are validated together and then changed one by one, where Kafka changes them in one record batch.
"""

from collections import Counter
from collections.abc import Mapping
from typing import Any

from fencepost.harness.wire.broker.api import Change, Described, api
from fencepost.harness.wire.broker.call import Call, Refusal, error_values
from fencepost.harness.wire.broker.settings import (
    Setting,
    Source,
    Synonym,
    broker_setting,
    group_setting,
    topic_setting,
)
from fencepost.harness.wire.codec.reader import Message
from fencepost.harness.wire.codec.writer import Values
from fencepost.histories.vocabulary import ALL_BROKERS
from fencepost.model.configuration.known import LOG_PROPERTIES, definitions, is_public, server_fields
from fencepost.model.configuration.properties_file import Property, PropertyError
from fencepost.model.configuration.releases import ELR_FEATURE
from fencepost.model.configuration.resource_settings import check_group, check_topic
from fencepost.model.configuration.values import check_defined
from fencepost.model.controller.configuration_control import MIN_INSYNC_REPLICAS, is_legal_topic_name
from fencepost.model.protocol import errors
from fencepost.model.protocol.controller import AdminRequest

_RESOURCE_TYPES = {2: "topic", 4: "broker", 32: "group"}
_SET, _DELETE, _APPEND, _SUBTRACT = range(4)
_TYPES = ("unknown", "boolean", "string", "int", "short", "long", "double", "list", "class", "password")
#: The endings of the settings that Kafka takes, but describes only if they are set.
_INTERNAL = (
    "internal.segment.bytes",
    ".assignor.offload.enable",
    ".acceptable.recovery.lag",
    ".num.warmup.replicas",
    ".task.offset.interval.ms",
)
#: The broker properties that can change while a broker runs, by their beginning (DynamicBrokerConfig).
_DYNAMIC = (
    "log.",
    "message.max.bytes",
    "max.decompressed.message.bytes",
    "min.insync.replicas",
    "unclean.leader.election.enable",
    "compression.",
    "num.io.",
    "num.network.",
    "num.recovery.",
    "num.replica.fetchers",
    "background.threads",
    "max.connection",
    "ssl.",
    "sasl.",
    "metric.reporters",
    "producer.id.expiration.ms",
    "transaction.partition.verification.enable",
)
_THROTTLES = (
    "leader.replication.throttled.rate",
    "follower.replication.throttled.rate",
    "replica.alter.log.dirs.io.max.bytes.per.second",
)


def _entry(call: Call, scope: str, name: str, setting: Setting, with_synonyms: bool) -> Values:
    definition = definitions(scope, call.context.release.name).get(name)
    is_sensitive = definition is not None and definition.kind == "password"
    synonyms = setting.synonyms if with_synonyms and not is_sensitive else ()
    return {
        "name": name,
        "value": None if is_sensitive else setting.value,
        "config_source": int(setting.source),
        "read_only": scope == "broker" and not name.startswith((*_DYNAMIC, *_THROTTLES)),
        "is_sensitive": is_sensitive,
        "config_type": 0 if definition is None else _TYPES.index(definition.kind),
        "synonyms": [{"name": other, "value": value, "source": int(source)} for other, value, source in synonyms],
    }


def described_configs(call: Call, scope: str, own: Mapping[str, str], with_synonyms: bool = False) -> list[Values]:
    """Return all settings of a topic or a group that sets `own`."""
    setting_of = topic_setting if scope == "topic" else group_setting
    return [
        _entry(call, scope, name, setting_of(call, name, own.get(name)), with_synonyms)
        for name in definitions(scope, call.context.release.name)
        if name in own or not name.endswith(_INTERNAL)
    ]


def _own_configs(call: Call, resource_type: str, name: str) -> dict[str, str]:
    return {
        setting: value
        for (kind, resource, setting), value in call.image.configs.items()
        if (kind, resource) == (resource_type, name)
    }


def _resource_error(call: Call, resource: Message, operation: str) -> Refusal | None:
    resource_type, name = _RESOURCE_TYPES.get(resource.resource_type), resource.resource_name
    if resource_type is None or not definitions(resource_type, call.context.release.name):
        return Refusal(errors.INVALID_REQUEST, "this cluster has no configs for that type of resource")
    if resource_type == "broker":
        if not call.may(operation):
            return Refusal(errors.CLUSTER_AUTHORIZATION_FAILED)
        is_here = name in ("", str(call.node.node_id))
        return None if is_here else Refusal(errors.INVALID_REQUEST, f"this is broker {call.node.node_id}")
    if resource_type == "group":
        if not call.may(operation, "group", name):
            return Refusal(errors.GROUP_AUTHORIZATION_FAILED)
        return None if name else Refusal(errors.INVALID_REQUEST, "the name of the group is empty")
    if not call.may(operation, "topic", name):
        return Refusal(errors.TOPIC_AUTHORIZATION_FAILED)
    if not is_legal_topic_name(name):
        return Refusal(errors.INVALID_TOPIC_EXCEPTION)
    return None if name in call.image.topics else Refusal(errors.UNKNOWN_TOPIC_OR_PARTITION)


def _result(resource: Message, response: Any) -> Values:
    return {"resource_type": resource.resource_type, "resource_name": resource.resource_name, **error_values(response)}


@api(32, "DescribeConfigs", versions=(1, 4), records=[])
def handle_describe(call: Call) -> None:
    """Respond with the settings of each resource: all of them, or those that the request names."""
    results = []
    for resource in call.request.resources:
        refusal = _resource_error(call, resource, "DESCRIBE_CONFIGS")
        keys = resource.configuration_keys
        entries = [] if refusal else _entries(call, resource, call.request.include_synonyms)
        configs = [entry for entry in entries if not keys or entry["name"] in keys]
        results.append({**_result(resource, refusal or Refusal(None)), "configs": configs})
    call.respond(results=results)


def _entries(call: Call, resource: Message, with_synonyms: bool) -> list[Values]:
    resource_type = _RESOURCE_TYPES[resource.resource_type]
    own = _own_configs(call, resource_type, resource.resource_name)
    if resource_type != "broker":
        return described_configs(call, resource_type, own, with_synonyms)
    if resource.resource_name:
        names = (*definitions("broker", call.context.release.name), *_own_configs(call, "broker", ""), *own)
        # Unlike a topic, a broker shows no value for a time that is set only in another unit.
        found = {name: broker_setting(call, name).synonyms for name in names}
        settings = {name: Setting(places[0].value if places else None, places) for name, places in found.items()}
    else:
        settings = {name: Setting(value, [Synonym(name, value, Source.CLUSTER)]) for name, value in own.items()}
    return [_entry(call, "broker", name, setting, with_synonyms) for name, setting in settings.items()]


def settings_error(call: Call, scope: str, own: Mapping[str, str | None]) -> Refusal | None:
    """Return the error if the release refuses a topic or a group with these settings."""
    given = {name: value for name, value in own.items() if value is not None}
    if len(given) < len(own):
        return Refusal(errors.INVALID_CONFIG, "the value of a config is null")

    def broker_value(name: str) -> str | None:
        return broker_setting(call, name).value

    try:
        if scope == "topic":
            check_topic(given, call.context.release.name, call.context.mode, broker_value, "config")
        else:
            check_group(given, call.context.release.name, broker_value, "config")
    except PropertyError as error:
        return Refusal(errors.INVALID_CONFIG, f"{error!s:.1000}")
    return None


def _broker_config_error(call: Call, broker: str, name: str, value: str) -> Refusal | None:
    definition = definitions("broker", call.context.release.name).get(name)
    if definition is not None and not (name.startswith(_DYNAMIC) and is_public(name)):
        return Refusal(errors.INVALID_REQUEST, f"{name} cannot be changed while the broker runs")
    if name == MIN_INSYNC_REPLICAS:
        # With eligible leader replicas, the controller refuses a value for one broker, as Kafka's does.
        if broker and not call.image.scalars.get(f"feature {ELR_FEATURE}"):
            return Refusal(errors.INVALID_REQUEST, f"the simulated cluster changes {name} only for all brokers")
    elif name in server_fields() and name not in LOG_PROPERTIES.values():
        return Refusal(errors.INVALID_REQUEST, f"the simulated cluster reads {name} only when it starts")
    try:
        if definition is not None:
            check_defined(Property(name, value, "config"), definition)
    except PropertyError as error:
        return Refusal(errors.INVALID_REQUEST, f"{error!s:.1000}")
    return None


def _change(request: AdminRequest) -> Described:
    given = request.arguments
    is_default = given["resource_type"] == "broker" and not given["resource_name"]
    return ALL_BROKERS if is_default else given["resource_name"], {"name": given["key"], "value": given["value"]}


_CHANGES = [Change(f, _change) for f in ("alter-config", "alter-broker-config", "alter-group-config")]


@api(33, "AlterConfigs", versions=(0, 2), records=_CHANGES)
@api(44, "IncrementalAlterConfigs", versions=(0, 1), records=_CHANGES)
def handle_alter(call: Call) -> None:
    """Change the settings of each resource. AlterConfigs also deletes the settings that it does not name."""
    resources = call.request.resources
    times = Counter((resource.resource_type, resource.resource_name) for resource in resources)
    requests: dict[tuple[int, str | None], AdminRequest | Refusal] = {}
    for position, resource in enumerate(resources):
        names = {config.name for config in resource.configs}
        if times[resource.resource_type, resource.resource_name] > 1 or len(names) < len(resource.configs):
            requests[position, None] = Refusal(errors.INVALID_REQUEST, "a resource or a config is named twice")
            continue
        changes = _resource_error(call, resource, "ALTER_CONFIGS") or _changes(call, resource)
        if isinstance(changes, Refusal):
            requests[position, None] = changes
        elif not call.request.validate_only:
            requests |= {(position, name): request for name, request in _apply(call, resource, changes).items()}
    call.ask_all(requests, _respond_alter)


def _apply(call: Call, resource: Message, changes: Mapping[str, str | None]) -> dict[str, AdminRequest]:
    """Return the model's request for each setting."""
    scope, name = _RESOURCE_TYPES[resource.resource_type], resource.resource_name
    call.context.unused_settings.note(scope, (key for key, value in changes.items() if value is not None))
    where = {"resource_type": scope, "resource_name": name}
    return {key: call.admin_request("alter-config", **where, key=key, value=value) for key, value in changes.items()}


def _after(own: Mapping[str, str], changes: Mapping[str, str | None]) -> dict[str, str]:
    return {name: value for name, value in {**own, **changes}.items() if value is not None}


def _changes(call: Call, resource: Message) -> dict[str, str | None] | Refusal:
    """Return the new value of each setting, None to delete it; or the first error."""
    scope = _RESOURCE_TYPES[resource.resource_type]
    own = _own_configs(call, scope, resource.resource_name)
    changes: dict[str, str | None] = dict.fromkeys(own) if call.frame.api.title == "AlterConfigs" else {}
    for config in resource.configs:
        name, value, operation = config.name, config.value, config.get("config_operation", _SET)
        if operation == _DELETE:
            changes[name] = None
            continue
        if value is None or operation not in (_SET, _APPEND, _SUBTRACT):
            return Refusal(errors.INVALID_REQUEST, f"{name}: the value is null, or the operation is not known")
        if operation != _SET:
            definition = definitions(scope, call.context.release.name).get(name)
            if definition is None or definition.kind != "list":
                return Refusal(errors.INVALID_CONFIG, f"{name} is not a list")
            old, given = _items(own.get(name, definition.default)), _items(value)
            value = ",".join(dict.fromkeys(old + given) if operation == _APPEND else (x for x in old if x not in given))
        changes[name] = value.strip()
        if scope == "broker" and (refusal := _broker_config_error(call, resource.resource_name, name, value.strip())):
            return refusal
    if scope == "broker":
        return changes
    return settings_error(call, scope, _after(own, changes)) or changes


def _items(text: str) -> list[str]:
    return [item.strip() for item in text.split(",") if item.strip()]


def _respond_alter(call: Call, responses: dict[tuple[int, str | None], Any]) -> None:
    failed = {position: response for (position, _), response in responses.items() if response.error}
    results = [
        _result(resource, failed.get(position, Refusal(None)))
        for position, resource in enumerate(call.request.resources)
    ]
    call.respond_after_metadata(responses, responses=results)
