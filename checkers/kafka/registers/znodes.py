"""The znodes that a Kafka cluster may write.

*MetadataChangeRequested.* The znodes of topics, partitions, settings, ACLs, brokers and producer ids count as their
records. A topic's mark in /admin/delete_topics needs a deletion. The duties are the parent znodes, the controller's
election, notifications, /feature, the cluster's id, /migration, and the znodes of consumers that use ZooKeeper.
"""

import re

_KNOWN = re.compile(
    r"""(/chroot[^/]*)?(
        | /brokers(/seqid | /ids(/\d+)? | /topics(/[^/]+(/partitions(/\d+(/state)?)?)?)?)?
        | /config(/ips | /(topics|brokers|users|clients)(/.+)? | /changes(/config_change_\d+)?)?
        | /kafka-acl(/(topic|group|cluster|transactional-id)(/.+)?)?
        | /admin(/delete_topics(/[^/]+)?)?
        | /(kafka-acl-changes|isr_change_notification|log_dir_event_notification)(/[a-z_]+\d+)?
        | /controller | /controller_epoch | /latest_producer_id_block | /feature | /cluster(/id)? | /migration
        | /consumers(/.+)?
    )""",
    re.VERBOSE | re.DOTALL,
)


def is_known_znode(path: str) -> bool:
    """Whether Kafka has such a znode. In a procedure, a broker with another chroot has its tree below /chroot..."""
    return _KNOWN.fullmatch(path) is not None
