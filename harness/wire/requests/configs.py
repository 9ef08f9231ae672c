"""DescribeConfigs (32), AlterConfigs (33) and IncrementalAlterConfigs (44), for topics and brokers.

Every valid setting is stored, but only those in `_BROKER_DEFAULTS` and the model's own have an effect. The settings of
one resource are validated together and then changed one by one, where Kafka changes them in one record batch.
"""

from collections import Counter
from collections.abc import Mapping
from typing import Any

from fencepost.harness.wire.broker.api import Change, Described, api
from fencepost.harness.wire.broker.call import Call, Refusal, error_values
from fencepost.harness.wire.codec.reader import Message
from fencepost.harness.wire.codec.writer import Values
from fencepost.model.configuration.known import (
    RELEASES,
    TOPIC_PROPERTIES,
    Definition,
    definitions,
    is_public,
    server_fields,
)
from fencepost.model.configuration.properties_file import Property, PropertyError
from fencepost.model.configuration.values import check_defined
from fencepost.model.controller.configuration_control import is_legal_topic_name
from fencepost.model.protocol import errors
from fencepost.model.protocol.controller import AdminRequest

_RELEASE = RELEASES[-1]
_RESOURCE_TYPES = {2: "topic", 4: "broker"}
#: The sources of a value, from the one that takes precedence.
_OF_TOPIC, _OF_BROKER, _OF_CLUSTER, _STATIC, _DEFAULT = range(1, 6)
_SET, _DELETE, _APPEND, _SUBTRACT = range(4)
_TYPES = ("unknown", "boolean", "string", "int", "short", "long", "double", "list", "class", "password")
#: topic config -> the broker property that is its default
_BROKER_DEFAULTS = {
    **TOPIC_PROPERTIES,
    "max.message.bytes": "message.max.bytes",
    "cleanup.policy": "log.cleanup.policy",
    "message.timestamp.type": "log.message.timestamp.type",
    "message.timestamp.before.max.ms": "log.message.timestamp.before.max.ms",
    "message.timestamp.after.max.ms": "log.message.timestamp.after.max.ms",
}
#: The properties that describe a broker, from the fields of its endpoint.
_OF_NODE = {
    "node.id": "{node_id}",
    "broker.id": "{node_id}",
    **dict.fromkeys(("listeners", "advertised.listeners"), "PLAINTEXT://{host}:{port}"),
}
#: The broker properties that can change while a broker runs, by their beginning (DynamicBrokerConfig).
_DYNAMIC = (
    "log.",
    "message.max.bytes",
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

#: (name, value, source) of each place that sets a config, from the one that takes precedence.
_Synonyms = list[tuple[str, str | None, int]]


def topic_config(call: Call, topic: str, name: str) -> str:
    """Return the value of a topic's setting that is in effect."""
    return _topic_synonyms(call, name, call.image.config("topic", topic, name))[0][1] or ""


def _topic_synonyms(call: Call, name: str, own: str | None) -> _Synonyms:
    synonyms: _Synonyms = [] if own is None else [(name, own, _OF_TOPIC)]
    if name in _BROKER_DEFAULTS:
        synonyms += [one for one in _broker_synonyms(call, _BROKER_DEFAULTS[name]) if one[2] != _DEFAULT]
    return [*synonyms, (_BROKER_DEFAULTS.get(name, name), _default(definitions("topic", _RELEASE)[name]), _DEFAULT)]


def _broker_synonyms(call: Call, name: str) -> _Synonyms:
    context, definition = call.context, definitions("broker", _RELEASE).get(name)
    static = None if name not in _OF_NODE else _OF_NODE[name].format(**call.endpoint(call.node.node_id))
    if name == "broker.rack":
        static = call.process.racks.get(call.node.node_id)
    places = (
        (call.image.config("broker", str(call.node.node_id), name), _OF_BROKER),
        (call.image.config("broker", "", name), _OF_CLUSTER),
        (context.properties.get(name) if name in context.given else static, _STATIC),
    )
    return [
        *((name, value, source) for value, source in places if value is not None),
        (name, None if definition is None else _default(definition), _DEFAULT),
    ]


def _default(definition: Definition) -> str | None:
    return definition.default if definition.default or definition.kind == "list" else None


def _entry(scope: str, name: str, synonyms: _Synonyms, with_synonyms: bool) -> Values:
    definition = definitions(scope, _RELEASE).get(name)
    is_sensitive = definition is not None and definition.kind == "password"
    return {
        "name": name,
        "value": None if is_sensitive else synonyms[0][1],
        "config_source": synonyms[0][2],
        "read_only": scope == "broker" and not name.startswith((*_DYNAMIC, *_THROTTLES)),
        "is_sensitive": is_sensitive,
        "config_type": 0 if definition is None else _TYPES.index(definition.kind),
        "synonyms": [
            {"name": other, "value": value, "source": source}
            for other, value, source in synonyms
            if with_synonyms and not is_sensitive
        ],
    }


def described_topic_configs(call: Call, own: Mapping[str, str], with_synonyms: bool = False) -> list[Values]:
    """Return all settings of a topic that sets `own`."""
    names = [name for name in definitions("topic", _RELEASE) if not name.startswith("internal.")]
    return [_entry("topic", name, _topic_synonyms(call, name, own.get(name)), with_synonyms) for name in names]


def _own_configs(call: Call, resource_type: str, name: str) -> dict[str, str]:
    return {key[2]: value for key, value in call.image.configs.items() if key[:2] == (resource_type, name)}


def _resource_error(call: Call, resource: Message, operation: str) -> Refusal | None:
    resource_type, name = _RESOURCE_TYPES.get(resource.resource_type), resource.resource_name
    if resource_type is None:
        return Refusal(errors.INVALID_REQUEST, "the simulated cluster has configs only for topics and brokers")
    if resource_type == "broker":
        if not call.may(operation):
            return Refusal(errors.CLUSTER_AUTHORIZATION_FAILED)
        is_here = name in ("", str(call.node.node_id))
        return None if is_here else Refusal(errors.INVALID_REQUEST, f"this is broker {call.node.node_id}")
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
    if resource_type == "topic":
        return described_topic_configs(call, own, with_synonyms)
    if not resource.resource_name:
        return [_entry("broker", name, [(name, value, _OF_CLUSTER)], with_synonyms) for name, value in own.items()]
    names = dict.fromkeys((*definitions("broker", _RELEASE), *_own_configs(call, "broker", ""), *own))
    return [_entry("broker", name, _broker_synonyms(call, name), with_synonyms) for name in names]


def topic_config_error(name: str, value: str | None) -> Refusal | None:
    """Return the error if Kafka would refuse this setting of a topic."""
    if value is None or name not in definitions("topic", _RELEASE):
        return Refusal(errors.INVALID_CONFIG, f"{name}: a topic has no such config, or the value is null")
    return _value_error("topic", name, value)


def _value_error(scope: str, name: str, value: str) -> Refusal | None:
    definition = definitions(scope, _RELEASE).get(name)
    try:
        if definition is not None and not name.endswith(".throttled.replicas"):
            check_defined(Property(name, value.strip(), "config"), definition)
    except PropertyError as error:
        return Refusal(errors.INVALID_CONFIG if scope == "topic" else errors.INVALID_REQUEST, f"{error!s:.1000}")
    return None


def _broker_config_error(name: str, value: str) -> Refusal | None:
    if name in definitions("broker", _RELEASE) and not (name.startswith(_DYNAMIC) and is_public(name)):
        return Refusal(errors.INVALID_REQUEST, f"{name} cannot be changed while the broker runs")
    if name in server_fields():
        return Refusal(errors.INVALID_REQUEST, f"the simulated cluster reads {name} only when it starts")
    return _value_error("broker", name, value)


def _topic_change(request: AdminRequest) -> Described | None:
    given = request.arguments
    is_of_topic = given["resource_type"] == "topic"
    return (given["resource_name"], {"name": given["key"], "value": given["value"]}) if is_of_topic else None


@api(33, "AlterConfigs", versions=(0, 2), records=[Change("alter-config", _topic_change)])
@api(44, "IncrementalAlterConfigs", versions=(0, 1), records=[Change("alter-config", _topic_change)])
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
            where = {"resource_type": _RESOURCE_TYPES[resource.resource_type], "resource_name": resource.resource_name}
            for name, value in changes.items():
                requests[position, name] = call.admin_request("alter-config", **where, key=name, value=value)
    call.ask_all(requests, _respond_alter)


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
            definition = definitions(scope, _RELEASE).get(name)
            if definition is None or definition.kind != "list":
                return Refusal(errors.INVALID_CONFIG, f"{name} is not a list")
            old, given = _items(own.get(name, definition.default)), _items(value)
            value = ",".join(dict.fromkeys(old + given) if operation == _APPEND else (x for x in old if x not in given))
        if refusal := (topic_config_error if scope == "topic" else _broker_config_error)(name, value):
            return refusal
        changes[name] = value.strip()
    return changes


def _items(text: str) -> list[str]:
    return [item.strip() for item in text.split(",") if item.strip()]


def _respond_alter(call: Call, responses: dict[tuple[int, str | None], Any]) -> None:
    failed = {position: response for (position, _), response in responses.items() if response.error}
    results = [_result(one, failed.get(position, Refusal(None))) for position, one in enumerate(call.request.resources)]
    call.respond_after_metadata(responses, responses=results)
