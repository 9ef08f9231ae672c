"""Metadata and controllers.

- Requests without an epoch are not checked for fencing. If a ZooKeeper-mode controller sends no broker epoch, the
  checker uses the last registration the controller read.
- Under EpochFencing, a node must also refuse a newer leader epoch or generation than the receiver's, and a registration
  while the previous process's session is alive.
- A write that changes nothing creates no record. So a lagging server may acknowledge it from an older state.
- ShutdownAwaitsOneChange applies only if one controller began and ended the shutdown.
- Resources without any ACL are not checked, because `allow.everyone.if.no.acl.found` decides for them.
"""
