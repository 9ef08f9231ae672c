"""A small replicated key-value store, as an example of a system under test.

Every replica stores a value and a version for each key. A put reads the highest version from a majority, and writes a
higher one to a majority. A get reads from a majority, and writes the result back before it returns. This is the
register of Attiya, Bar-Noy and Dolev (JACM 1995), and the default, `reads="written back"`.

Two common optimisations break it:

- `reads="nearest"`: a get reads only the nearest replica, which may have missed the latest put.
- `reads="majority"`: a get does not write back. During a put, one get can see the new value and a later get the old.

Each `yield` stands for a message in flight, during which other clients run.
"""

import threading


class Replica:
    """One copy of the data; it answers one request at a time."""

    def __init__(self):
        self._lock = threading.Lock()
        self._held = {}

    def read(self, key):
        """Return the version and the value."""
        with self._lock:
            return self._held.get(key, ((0, 0), ""))

    def write(self, key, version, value):
        """Store the value if its version is higher than the stored one."""
        with self._lock:
            if version > self._held.get(key, ((0, 0), ""))[0]:
                self._held[key] = (version, value)


class ReplicatedStore:
    """The store as its clients see it; client n is nearest to replica n."""

    def __init__(self, reads="written back", replicas=3):
        self._reads = reads
        self._replicas = [Replica() for _ in range(replicas)]

    def put(self, client, argument):
        """Write (key, value) to a majority."""
        key, value = argument
        (number, _), _ = yield from self._newest(client, key)
        yield from self._write(client, key, (number + 1, client), value)

    def get(self, client, key):
        """Read; "" for a key that was never written."""
        if self._reads == "nearest":
            yield
            return self._majority(client)[0].read(key)[1]
        version, value = yield from self._newest(client, key)
        if self._reads == "written back":
            yield from self._write(client, key, version, value)
        return value

    def _newest(self, client, key):
        answers = []
        for replica in self._majority(client):
            yield
            answers.append(replica.read(key))
        return max(answers)

    def _write(self, client, key, version, value):
        for replica in self._majority(client):
            yield
            replica.write(key, version, value)

    def _majority(self, client):
        count = len(self._replicas)
        return [self._replicas[(client + place) % count] for place in range(count // 2 + 1)]
