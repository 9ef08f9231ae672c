"""Runs real Kafka and ZooKeeper servers under faults, without root, and leaves nothing behind.

From the bottom up:

- `network`: links between hosts that can be cut, delayed and reset.
- `hosts`: a host has an address, a disk, a wall clock and one server process. A `Sandbox` holds all hosts.
- `run`: the cluster in a sandbox, and the life cycle of one run. `engines.servers` has what whole Kafka needs too.
- `zookeeper` and `kafka`: the servers and clients of each system.
- `conform`: a stored run beside the model. `campaign`: many runs, and their shrinking.

To start three servers and a client:

    class_path = distributions.kafka_class_path(version="3.9.1")    # first: the sandbox has no outside network
    with Sandbox() as sandbox:                                      # before any thread is started
        hosts = [sandbox.add_host(node_id) for node_id in (1, 2, 3)]
        for host in hosts:
            (host.folder / "server.properties").write_text(...)
            host.start(distributions.java_command(class_path, "kafka.Kafka", "server.properties"))
        await_all(hosts, lambda host: host.listens(9092))
        sandbox.add_host(1001).start_thread(client, hosts[0].address)

Clients are threads on hosts of their own, so their links can be cut, too. Fencepost's other threads reach every host,
whatever is cut.
"""
