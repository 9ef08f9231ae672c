"""Generates `cluster-files.md` from the docstrings of the readers."""

from docs.generate.markdown import module_texts, page

_PACKAGE = "fencepost.harness.options"
_READERS = "cluster_files"
_SECTIONS = {
    "Forms and limits": ("reading.forms", "formats.yaml_tree"),
    "Combining files": ("reading.combined", "reading.folders"),
    "Input that is not applied": ("syntax.relevance", "manifests.kustomize"),
    "Docker Compose": ("formats.compose.project", "docker.compose_services", "docker.containers", "docker.compose"),
    "Storage": ("described.storage", "described.volumes"),
    "Memory and probes": ("described.staying_up",),
    "State topics of other programs": ("described.stores",),
    "One cluster": ("described.identities",),
    "ZooKeeper": ("docker.ensemble",),
    "Machines": ("described.machines", "described.scheduling", "reading.addresses"),
    "StatefulSets": ("manifests.stateful_sets",),
    "Strimzi": ("manifests.strimzi",),
    "Confluent for Kubernetes": ("manifests.confluent_operator",),
    "Confluent's Helm charts": ("manifests.confluent_helm",),
    "Bitnami's Helm chart": ("bitnami.versions", "bitnami.settings", "bitnami.values", "bitnami.deployed"),
    "Terraform for Amazon MSK": ("amazon.msk", "amazon.brokers", "amazon.terraform", "syntax.hcl"),
    "kafka-topics and kafka-configs": ("reports.described_topics", "reports.described_configs"),
    "A running cluster": ("reports.live",),
    "Weak partitions": ("described.placement",),
    "Clients": ("reading.clients", "libraries.librdkafka", "libraries.spring"),
}


def _in_package(module: str) -> str:
    return module if module.startswith("formats.") else f"{_READERS}.{module}"


def render() -> str:
    return page(
        "Files that describe a cluster",
        "`--cluster-file`, `--server-properties` and `--env-file` read these files, as in the "
        "[tutorial](../clusters/tutorial.md). Every assumption is printed on standard error. `advise` shows as many "
        "as fit its screen, and all with `--verbose`.",
        *(
            f"## {title}\n\n{module_texts(_PACKAGE, *map(_in_package, modules))}"
            for title, modules in _SECTIONS.items()
        ),
    )
