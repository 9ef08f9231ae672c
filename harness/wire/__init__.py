"""Kafka's wire protocol in front of the simulated cluster, so that any Kafka client can connect to it.

From the inside out:

- `codec`: bytes to messages and back. `payloads` reads the keys and values of records.
- `security`: TLS and passwords, which are taken out of the bytes before these become inputs.
- `broker`: a request inside a simulated broker. `requests` declares each one, and translates it for the model.
- `gateway`: the applications' hosts. Each real connection is one connection of the simulated network.
- `execution`: a run as a pure function of its spec and its inputs (`recording`).
- `server`: the only module that knows sockets and the wall clock.

Everything below `server`, except `security`, follows the model's rules: it is deterministic, and its callbacks are
functions with plain arguments, so that the debugger can copy a run.

A *frame* is a decoded request or response on the simulated network, and its *session* is its connection. A *call* is
one request at a simulated broker; `call.image` is that broker's metadata.
"""
