"""The keys and values of an application's records: JSON, Avro and Protobuf, and where they have their ids."""
