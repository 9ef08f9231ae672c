"""The names that Kafka's protocol guide has for the model's messages, where they differ."""

from typing import Any

from fencepost.model.protocol.controller import AdminRequest, EnvelopeRequest
from fencepost.model.protocol.data import DescribeRequest

_BY_TYPE = {
    "OffsetsForLeaderEpochRequest": "OffsetForLeaderEpoch",
    "DeleteGroupRequest": "DeleteGroups",
    "DescribeGroupRequest": "DescribeGroups",
    "UpdateVoterRequest": "UpdateRaftVoter",
}
_BY_OPERATION = {
    "create-topic": "CreateTopics",
    "delete-topic": "DeleteTopics",
    "create-partitions": "CreatePartitions",
    "alter-config": "IncrementalAlterConfigs",
    "alter-client": "AlterClientQuotas",
    "create-acl": "CreateAcls",
    "delete-acl": "DeleteAcls",
    "elect-leader": "ElectLeaders",
    "reassign": "AlterPartitionReassignments",
    "unregister-broker": "UnregisterBroker",
    "update-feature": "UpdateFeatures",
    "describe-quorum": "DescribeQuorum",
    "add-controller": "AddRaftVoter",
    "remove-controller": "RemoveRaftVoter",
}


def api_of(request: Any) -> str:
    """Return the name of a request's API, such as "DeleteTopics". An envelope has that of its content."""
    match request:
        case EnvelopeRequest():
            return api_of(request.request)
        case AdminRequest(operation="alter-client") if str(request.arguments.get("key")).startswith("SCRAM"):
            return "AlterUserScramCredentials"
        case AdminRequest():
            return _BY_OPERATION.get(request.operation, "Admin")
        case DescribeRequest(what="acls"):
            return "DescribeAcls"
        case DescribeRequest():
            return "DescribeClientQuotas" if request.resource_type in ("user", "client") else "DescribeConfigs"
    name = type(request).__name__
    return _BY_TYPE.get(name, name.removesuffix("Request"))
