"""The settings that a spec gives each real Kafka server, in real and in virtual time, and those that a run replaces."""

from collections.abc import Mapping

from fencepost.harness.spec.further_settings import Reason
from fencepost.harness.spec.generated_cluster import GENERATED
from fencepost.harness.spec.run_spec import RunSpec, has_own_files

#: The cleaner's default buffer has 128 MB. A write to a deleted topic would create one that no client has asked for.
NEEDED = {"log.cleaner.dedupe.buffer.size": "2097152", "auto.create.topics.enable": "false"}
FEW_THREADS = {"num.network.threads": "1", "num.io.threads": "2"}
AUTHORIZER, _SUPER_USERS = "authorizer.class.name", "super.users"
#: The model has one name for Kafka's own authorizers.
AUTHORIZERS = {
    "kraft": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
    "zk": "kafka.security.authorizer.AclAuthorizer",
}
#: The principal of all servers and clients, because the listeners are plain text.
_EVERYBODY = "User:ANONYMOUS"


def given_settings(spec: RunSpec, node: int | None = None) -> dict[str, str]:
    """Return what the user or the seed has set for one server, or for all of them."""
    own = {} if node is None else spec.further.of_nodes.get(node, {})
    merged = {**spec.properties, **spec.further.servers, **own}
    settings = {name: text for name, text in merged.items() if text is not None and not name.startswith("fencepost.")}
    if settings.get(AUTHORIZER):
        users = [*filter(None, settings.get(_SUPER_USERS, "").split(";")), _EVERYBODY]
        authorizer = spec.further.servers.get(AUTHORIZER, AUTHORIZERS["kraft" if spec.mode == "kraft" else "zk"])
        settings |= {AUTHORIZER: authorizer, _SUPER_USERS: ";".join(dict.fromkeys(users))}
    if node in spec.shape.broker_ids() and (rack := spec.shape.node_racks().get(node)) is not None:
        settings["broker.rack"] = rack
    return settings


def replaced_in(spec: RunSpec, defaults: Mapping[str, Reason]) -> dict[str, Reason]:
    """Return the settings that real servers do not have as the user's cluster has them.

    defaults: those of which the run has its own default in place of Kafka's. That matters only beside the user's files.
    """
    given = given_settings(spec)
    has_files = has_own_files(spec) or Reason.PROFILE in spec.further.withheld.values()
    replaced = {name: why for name, why in defaults.items() if has_files and name not in given}
    if given.get(_SUPER_USERS) != spec.properties.get(_SUPER_USERS) and spec.sources.get(AUTHORIZER) != GENERATED:
        replaced[_SUPER_USERS] = Reason.SECURITY
    return replaced
