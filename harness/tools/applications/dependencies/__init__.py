"""The servers that an application calls beside Kafka, and the proxies through which faults reach them."""
