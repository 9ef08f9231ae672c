"""Lets the share group read all committed records. A client cannot choose that; only the group's settings can."""

import os

from confluent_kafka.admin import AdminClient, AlterConfigOpType, ConfigEntry, ConfigResource, ResourceType

admin = AdminClient({"bootstrap.servers": os.environ["KAFKA_BOOTSTRAP_SERVERS"]})
settings = {"share.auto.offset.reset": "earliest", "share.isolation.level": "read_committed"}
entries = [ConfigEntry(name, value, incremental_operation=AlterConfigOpType.SET) for name, value in settings.items()]
group = ConfigResource(ResourceType.GROUP, "billing", incremental_configs=entries)
admin.incremental_alter_configs([group])[group].result()
