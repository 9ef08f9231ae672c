"""Real servers on this machine as a cluster that the nemesis can strike, without root and with nothing left behind.

A *site* has hosts. Each host has an address, a disk, a wall clock, a log, and one server process; clients live in
threads on hosts of their own, so that their links can be cut too. Everything is in namespaces of our own, which end
with the process (`namespaces`); where these are not permitted, hosts are loopback addresses, with `proxies` between.

    class_path = distributions.kafka_class_path(version="3.9.1")    # before the site: from inside nothing is reached
    with Site() as site:                                            # before there are threads
        hosts = [site.add_host(node_id) for node_id in (1, 2, 3)]
        for host in hosts:                                          # host.folder: its disk; host.address: 10.0.0.<id>
            (host.folder / "server.properties").write_text(...)
            host.start(distributions.java_command(class_path, "kafka.Kafka", "server.properties"))
        await_all(hosts, lambda host: host.listens(9092))
        site.add_host(1001).start_thread(client, hosts[0].address)  # whatever the thread connects comes from 10.0.3.233

From the outside, Fencepost's own threads reach every host, whatever is cut. `Host` has kill, pause, resume, terminate
and `said`; a server that is started again finds its disk as it was.

A `RealCluster` is what `nemesis.injector.Injector` strikes: subclass it and say how a server is started (`command`),
and who leads what (`roles`, `leaders_of`, `replicas_of`); hosts are made when they are first asked for. Its `clock`
runs the schedule in a thread of its own, and its `recorder` takes events from all threads.
"""
