"""Admin requests to a real cluster: to a controller, or to a broker that forwards them."""

from datetime import timedelta
from typing import Any

from steps.controller import (
    AddAcl,
    AddPartition,
    CreateTopic,
    DeleteTopic,
    Elect,
    Reassign,
    RemoveAcl,
    SetConfig,
    SetCredential,
    SetQuota,
    Step,
)

from fencepost.harness.engines.servers.connection.wire import Connection, schema

#: Long enough for a busy machine.
_TIMEOUT = timedelta(seconds=60)
RESOURCE_TYPES = {"topic": 2, "group": 3, "cluster": 4}
OPERATIONS = {"ALL": 2, "READ": 3}
PERMISSIONS = {"DENY": 2, "ALLOW": 3}
ENTITY_TYPES = {"user": "user", "client": "client-id"}
MECHANISMS = {"SCRAM-SHA-256": 1, "SCRAM-SHA-512": 2}
_LITERAL = 3

Facts = tuple[tuple[str, object], ...]


def error_name(code: Any) -> str | None:
    """Return Kafka's name of an error code; None for 0."""
    return None if code.value == 0 else str(code.name).upper()


class Administrator:
    """Sends admin requests to one node."""

    def __init__(self, connection: Connection) -> None:
        self._connection = connection

    def do(self, step: Step) -> tuple[str | None, Facts]:
        """Run a step. Return its error and facts."""
        answer: tuple[str | None, Facts] = getattr(self, f"_{type(step).__name__.lower()}")(step)
        return answer

    def _reassign(self, step: Reassign) -> tuple[str | None, Facts]:
        api = schema("alter_partition_reassignments", 0)
        partition = api.ReassignablePartition(partition_index=0, replicas=step.replicas)
        response = self._connection.ask(
            api.AlterPartitionReassignmentsRequest(
                timeout=_TIMEOUT, topics=(api.ReassignableTopic(name=step.topic, partitions=(partition,)),)
            )
        )
        error = error_name(response.error_code)
        return error or error_name(response.responses[0].partitions[0].error_code), ()

    def _elect(self, step: Elect) -> tuple[str | None, Facts]:
        api = schema("elect_leaders", 2)
        response = self._connection.ask(
            api.ElectLeadersRequest(
                election_type=int(step.unclean),
                timeout=_TIMEOUT,
                topic_partitions=(api.TopicPartitions(topic=step.topic, partitions=(0,)),),
            )
        )
        error = error_name(response.error_code)
        return error or error_name(response.replica_election_results[0].partition_result[0].error_code), ()

    # --- topics -----------------------------------------------------------------------------------------------------

    def _createtopic(self, step: CreateTopic) -> tuple[str | None, Facts]:
        api = schema("create_topics", 7)
        assignments = tuple(
            api.CreatableReplicaAssignment(partition_index=index, broker_ids=replicas)
            for index, replicas in enumerate(step.assignments)
        )
        configs = tuple(api.CreatableTopicConfig(name=name, value=value) for name, value in step.configs)
        response = self._connection.ask(
            api.CreateTopicsRequest(
                timeout=_TIMEOUT,
                topics=(
                    api.CreatableTopic(
                        name=step.topic,
                        num_partitions=-1,
                        replication_factor=-1,
                        assignments=assignments,
                        configs=configs,
                    ),
                ),
            )
        )
        return error_name(response.topics[0].error_code), ()

    def _deletetopic(self, step: DeleteTopic) -> tuple[str | None, Facts]:
        api = schema("delete_topics", 6)
        response = self._connection.ask(
            api.DeleteTopicsRequest(timeout=_TIMEOUT, topics=(api.DeleteTopicState(name=step.topic, topic_id=None),))
        )
        return error_name(response.responses[0].error_code), ()

    def _addpartition(self, step: AddPartition) -> tuple[str | None, Facts]:
        api = schema("create_partitions", 3)
        assignment = api.CreatePartitionsAssignment(broker_ids=step.replicas)
        response = self._connection.ask(
            api.CreatePartitionsRequest(
                timeout=_TIMEOUT,
                validate_only=False,
                topics=(api.CreatePartitionsTopic(name=step.topic, count=step.count, assignments=(assignment,)),),
            )
        )
        return error_name(response.results[0].error_code), ()

    def _setconfig(self, step: SetConfig) -> tuple[str | None, Facts]:
        api = schema("incremental_alter_configs", 1)
        config = api.AlterableConfig(name=step.name, config_operation=int(step.value is None), value=step.value)
        response = self._connection.ask(
            api.IncrementalAlterConfigsRequest(
                validate_only=False,
                resources=(api.AlterConfigsResource(resource_type=2, resource_name=step.topic, configs=(config,)),),
            )
        )
        return error_name(response.responses[0].error_code), ()

    # --- access control ---------------------------------------------------------------------------------------------

    def _setquota(self, step: SetQuota) -> tuple[str | None, Facts]:
        api = schema("alter_client_quotas", 1)
        entity = api.EntityData(entity_type=ENTITY_TYPES[step.entity_type], entity_name=step.entity_name or None)
        change = api.OpData(key=step.key, value=float(step.value or 0), remove=step.value is None)
        response = self._connection.ask(
            api.AlterClientQuotasRequest(validate_only=False, entries=(api.EntryData(entity=(entity,), ops=(change,)),))
        )
        return error_name(response.entries[0].error_code), ()

    def _setcredential(self, step: SetCredential) -> tuple[str | None, Facts]:
        api = schema("alter_user_scram_credentials", 0)
        whose = {"name": step.user, "mechanism": MECHANISMS["SCRAM-SHA-256"]}
        response = self._connection.ask(
            api.AlterUserScramCredentialsRequest(
                deletions=() if step.salt else (api.ScramCredentialDeletion(**whose),),
                upsertions=(
                    api.ScramCredentialUpsertion(
                        **whose, iterations=4096, salt=step.salt.encode(), salted_password=bytes(32)
                    ),
                )
                if step.salt
                else (),
            )
        )
        return error_name(response.results[0].error_code), ()

    def _addacl(self, step: AddAcl) -> tuple[str | None, Facts]:
        api = schema("create_acls", 3)
        response = self._connection.ask(
            api.CreateAclsRequest(
                creations=(
                    api.AclCreation(
                        resource_type=RESOURCE_TYPES[step.resource_type],
                        resource_name=step.resource_name,
                        resource_pattern_type=_LITERAL,
                        principal=step.principal,
                        host="*",
                        operation=OPERATIONS[step.operation],
                        permission_type=PERMISSIONS[step.permission],
                    ),
                )
            )
        )
        return error_name(response.results[0].error_code), ()

    def _removeacl(self, step: RemoveAcl) -> tuple[str | None, Facts]:
        api = schema("delete_acls", 3)
        response = self._connection.ask(
            api.DeleteAclsRequest(
                filters=(
                    api.DeleteAclsFilter(
                        resource_type_filter=RESOURCE_TYPES[step.resource_type],
                        resource_name_filter=step.resource_name,
                        pattern_type_filter=_LITERAL,
                        principal_filter=step.principal,
                        host_filter="*",
                        operation=OPERATIONS[step.operation],
                        permission_type=PERMISSIONS[step.permission],
                    ),
                )
            )
        )
        return error_name(response.filter_results[0].error_code), ()
