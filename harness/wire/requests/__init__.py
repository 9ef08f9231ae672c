"""The handlers of Kafka's requests, one module for each request or small family. `api_versions` lists them.

A handler translates a request to the model's requests, and their responses back. Every decision that involves
replication or a coordinator is the model's. The handlers add what the model leaves out: encodings, versions, the
validation of arguments, and lookups in a broker's metadata. Errors that only real clients can get are written as text.
"""
