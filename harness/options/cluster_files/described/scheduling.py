"""Reads the scheduling rules of Kubernetes and Docker, so that `advise` knows which nodes may fail with one machine.

- **Compose** runs everything on one machine. Named volumes and relative paths are on one disk. With `deploy.placement`
  or an overlay network the file is for Swarm, where `max_replicas_per_node: 1` and `==` constraints separate nodes.
- **Kubernetes** separates pods by a required `podAntiAffinity` that selects them, by `hostPort` or `hostNetwork`, or by
  node selectors that exclude each other. A preferred rule does not count. `nodeName`, a selector for the host name and
  a required `podAffinity` put pods together. Pods that each claim a volume have separate disks.
- **Spread constraints** with `maxSkew: 1` and `DoNotSchedule`, and the rack awareness of brokers, separate pods only if
  there are enough machines or zones. The answer lists that as assumed.
- **Charts and operators** pass these rules on. Bitnami's `podAntiAffinityPreset: hard` and Confluent's
  `oneReplicaPerNode` count too. Amazon MSK gives each broker its own machine. A selector that needs the name of
  the Helm release proves nothing, unless it says `{{ .Release.Name }}`.
"""

import re
from collections.abc import Iterator, Mapping
from dataclasses import replace
from functools import partial
from typing import Any

from fencepost.harness.options.cluster_files.described.description import ASSUMED_ZONES
from fencepost.harness.options.cluster_files.described.machines import HOSTNAME, Rule, Site
from fencepost.harness.options.formats.yaml_tree import YamlText, as_flag, at, list_at, mapping_at, text_at

_REQUIRED = "requiredDuringSchedulingIgnoredDuringExecution"
#: Labels that every machine has. A rule for a label that machines lack has no effect.
_TOPOLOGY = re.compile(r"(?:(?:topology|failure-domain\.beta)\.kubernetes\.io/(?:zone|region))|kubernetes\.io/hostname")
_RELEASE_NAME = re.compile(r"\{\{-? *\$?\.Release\.Name *-?\}\}")
_CONSTRAINT = re.compile(r"\s*([\w.-]+)\s*==\s*([\w.-]+)\s*")


def one_per_machine(site: Site, origin: str) -> Site:
    """The site with a rule that keeps its own nodes apart."""
    rule = Rule(origin, lambda other: (other.name, other.origin) == (site.name, site.origin))
    return replace(site, rules=(*site.rules, rule))


def in_swarm(site: Site, placement: Any) -> Site:
    """Apply a service's `deploy.placement`."""
    pairs = [
        match.groups()
        for constraint in list_at(placement, "constraints")
        if (match := _CONSTRAINT.fullmatch(str(constraint)))
    ]
    allowed = {HOSTNAME if key in ("node.hostname", "node.id") else key: frozenset({value}) for key, value in pairs}
    site = replace(site, allowed=allowed, remedy="give each its own host in deploy.placement")
    most = text_at(placement, "max_replicas_per_node")
    return one_per_machine(site, most.origin) if most is not None and most == "1" else site


def in_kubernetes(site: Site, pod: Any, namespace: str | None = None) -> Site:
    """Return the site (a set of pods with the same spec) with the scheduling rules of that spec.

    This fills in `allowed`, which maps a label of machines to its permitted values, and `rules`. Each `Rule` has the
    file and line that state it, and a predicate for the sites whose machines these pods avoid.

    pod: a pod's spec, or Helm values that have the same keys.
    """
    site = replace(site, allowed={**site.allowed, **_allowed(pod)}, rules=(*site.rules, *_rules(site, pod, namespace)))
    for term in list_at(pod, "affinity", "podAffinity", _REQUIRED):
        if text_at(term, "topologyKey") == HOSTNAME and _selects(term, site):
            return site.on_machine(f"the machine of {site.name}")
    # Two pods that need the same port of the host cannot run on one machine.
    if as_flag(text_at(pod, "hostNetwork") or ""):
        return one_per_machine(site, pod["hostNetwork"].origin)
    ports = [
        text_at(port, "hostPort") for container in list_at(pod, "containers") for port in list_at(container, "ports")
    ]
    return next((one_per_machine(site, port.origin) for port in ports if port is not None and port != "0"), site)


def labels_at(value: Any, *keys: str) -> dict[str, str | None]:
    """The labels under these keys."""
    return {str(name): str(text) for name, text in mapping_at(value, *keys).items()}


def _allowed(pod: Any) -> dict[str, frozenset[str]]:
    """Return the values of each label that a machine must have to run the pod.

    A machine must fit one of the terms of a node affinity, so a label counts only if all of them name it.
    """
    terms = [
        {
            str(at(expression, "key")): frozenset(map(str, list_at(expression, "values")))
            for expression in list_at(term, "matchExpressions")
            if at(expression, "operator") == "In"
        }
        for term in list_at(pod, "affinity", "nodeAffinity", _REQUIRED, "nodeSelectorTerms")
    ]
    common = [label for term in terms[:1] for label in term if all(other.get(label) for other in terms)]
    allowed = {label: frozenset(value for term in terms for value in term[label]) for label in common}
    allowed |= {str(label): frozenset({str(value)}) for label, value in mapping_at(pod, "nodeSelector").items()}
    if name := text_at(pod, "nodeName"):
        allowed[HOSTNAME] = frozenset({name})
    return allowed


def _rules(site: Site, pod: Any, namespace: str | None) -> Iterator[Rule]:
    """Yield a rule for each required anti-affinity in this namespace, and for each strict spread constraint."""
    for term in list_at(pod, "affinity", "podAntiAffinity", _REQUIRED):
        namespaces = list_at(term, "namespaces")
        is_here = namespace in namespaces if namespaces else not at(term, "namespaceSelector")
        if is_here and (key := _topology(term)):
            yield Rule(key.origin, partial(_selects, term))
    for term in list_at(pod, "topologySpreadConstraints"):
        is_strict = text_at(term, "maxSkew") == "1" and text_at(term, "whenUnsatisfiable") in (None, "DoNotSchedule")
        key = _topology(term)
        # Spreading over zones separates the pods only if there are no more pods than zones.
        if key and is_strict and _selects(term, site) and (key == HOSTNAME or site.count <= ASSUMED_ZONES):
            yield Rule(key.origin, partial(_selects, term), needs_machines=True)


def _topology(term: Any) -> YamlText | None:
    key = text_at(term, "topologyKey")
    return key if key is not None and _TOPOLOGY.fullmatch(key) else None


def _selects(term: Any, site: Site) -> bool:
    """Return whether a term's `labelSelector` surely selects these pods.

    A term without a selector selects nothing, and one with an empty selector everything.
    """
    selector = at(term, "labelSelector")
    if not isinstance(selector, dict) or selector.keys() - {"matchLabels", "matchExpressions"}:
        return False
    if at(term, "matchLabelKeys") or at(term, "mismatchLabelKeys"):  # these narrow it by labels that may change
        return False
    if at(selector, "matchLabels") and not mapping_at(selector, "matchLabels"):
        return False
    equal = [
        {"key": key, "operator": "In", "values": [label]} for key, label in labels_at(selector, "matchLabels").items()
    ]
    return all(_fits(expression, site.labels) for expression in (*equal, *list_at(selector, "matchExpressions")))


def _fits(expression: Any, labels: Mapping[str, str | None]) -> bool:
    """Whether one of `matchExpressions` surely holds. None stands for the name of the Helm release."""
    key, values = str(at(expression, "key")), list_at(expression, "values")
    if labels.get(key, "") is None and values:
        return at(expression, "operator") == "In" and any(_RELEASE_NAME.fullmatch(str(value)) for value in values)
    is_in = key in labels and labels[key] in values
    results = {"In": is_in, "NotIn": not is_in, "Exists": key in labels, "DoesNotExist": key not in labels}
    return results.get(str(at(expression, "operator")), False)
