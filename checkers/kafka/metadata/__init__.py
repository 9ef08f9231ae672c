"""Metadata and controllers.

Requests without an epoch are not checked for fencing, except those of a ZooKeeper-mode controller: there the checker
uses the last registration that the controller read. Not checked: resources without any ACL, and deletions of ACLs,
quotas and credentials.
"""
