"""Compares a stored run on real Kafka with the model under the same faults.

    real = read_real_run(Path("store/real-kafka-5"))         # real_run: the history, and a spec for the model
    simulated = simulate(real.spec, seeds, jobs, progress)   # simulation: the model's facts for each seed
    compare(real, facts(real.events, real.faults), simulated)

The model's latencies are random, so it runs with several seeds. Only `facts` that can be seen on real servers are
compared: the clients' errors, the sequences of leaders, and recovery times.
"""
