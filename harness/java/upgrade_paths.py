"""Which rolling upgrades Kafka supports, according to the section "Upgrading" of its documentation."""

from fencepost.harness.java.class_paths import is_before
from fencepost.histories.modes import Mode


def why_unsupported(mode: Mode, release: str, target: str) -> str | None:
    """Return why a cluster in this mode cannot go from one release to the other, and what to do; or None."""
    if is_before(target, release):
        return f"that is a downgrade from {release}; name the older release with --kafka-version"
    if mode == "zk" and not is_before(target, "4"):
        return f"Kafka {target} cannot run on ZooKeeper; upgrade to 3.9, and migrate to KRaft first"
    if mode == "kraft" and is_before(release, "3.3"):
        return f"KRaft was a preview in Kafka {release}, without rolling upgrades (KIP-778); begin with 3.3 or later"
    return None
