"""The modes of a cluster, which say where its metadata is kept.

A mode is a plain string at run time, as in files and options. Its type lets mypy reject a misspelt one.
"""

from typing import Literal, get_args

#: Kafka on KRaft, on ZooKeeper, or while it migrates from ZooKeeper to KRaft.
Mode = Literal["kraft", "zk", "migration"]
MODES: tuple[Mode, ...] = get_args(Mode)

#: A history can also come from a ZooKeeper ensemble without Kafka, or from another server with Kafka's protocol.
#: Its mode is empty if it is not known.
HistoryMode = Literal[Mode, "zookeeper", "kafka-compatible", ""]
