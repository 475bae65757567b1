"""The kinds that are built into Kubernetes, as `kubectl api-resources` lists them."""

import functools

HEARTBEATS = ("masterleases", "peerserverleases")
"""Where each API server says that it lives. The API does not offer these keys as objects."""
CONSTANTLY_WRITTEN = ("leases", "events", *HEARTBEATS)
"""What even an idle cluster writes all the time. None of it is a user's data, so it never counts as a change."""

NAMESPACED: dict[str, tuple[str, ...]] = {
    "configmaps": ("cm",),
    "controllerrevisions": (),
    "controllers": ("replicationcontrollers", "replicationcontroller", "rc"),
    "cronjobs": ("cj",),
    "csistoragecapacities": (),
    "daemonsets": ("ds",),
    "deployments": ("deploy",),
    "endpoints": ("ep",),
    "endpointslices": (),
    "events": ("ev",),
    "horizontalpodautoscalers": ("hpa",),
    "ingress": ("ingresses", "ing"),
    "jobs": (),
    "leasecandidates": (),
    "leases": (),
    "limitranges": ("limits",),
    "networkpolicies": ("netpol",),
    "persistentvolumeclaims": ("pvc",),
    "podcertificaterequests": (),
    "poddisruptionbudgets": ("pdb",),
    "pods": ("po",),
    "podtemplates": (),
    "replicasets": ("rs",),
    "resourceclaims": (),
    "resourceclaimtemplates": (),
    "resourcequotas": ("quota",),
    "rolebindings": (),
    "roles": (),
    "secrets": (),
    "serviceaccounts": ("sa",),
    "services": ("svc",),
    "statefulsets": ("sts",),
}
"""Each kind by its name in etcd, with the names that are not its singular or plural."""
CLUSTER_WIDE: dict[str, tuple[str, ...]] = {
    "apiservices": (),
    "certificatesigningrequests": ("csr",),
    "clusterrolebindings": (),
    "clusterroles": (),
    "clustertrustbundles": (),
    "csidrivers": (),
    "csinodes": (),
    "customresourcedefinitions": ("crd", "crds"),
    "deviceclasses": (),
    "flowschemas": (),
    "ingressclasses": (),
    "ipaddresses": ("ip",),
    "mutatingadmissionpolicies": (),
    "mutatingadmissionpolicybindings": (),
    "mutatingwebhookconfigurations": (),
    "namespaces": ("ns",),
    "nodes": ("no",),
    "persistentvolumes": ("pv",),
    "podsecuritypolicy": ("podsecuritypolicies", "psp"),
    "priorityclasses": ("pc",),
    "prioritylevelconfigurations": (),
    "resourceslices": (),
    "runtimeclasses": (),
    "servicecidrs": (),
    "storageclasses": ("sc",),
    "validatingadmissionpolicies": (),
    "validatingadmissionpolicybindings": (),
    "validatingwebhookconfigurations": (),
    "volumeattachments": (),
    "volumeattributesclasses": ("vac",),
}
FREELY_NAMED = (
    *("roles", "rolebindings", "clusterroles", "clusterrolebindings", "certificatesigningrequests", "events"),
    *("poddisruptionbudgets", "csidrivers", "clustertrustbundles", "leasecandidates", "volumeattachments"),
)
"""The kinds whose names need not be DNS names in lower case."""
_ALIASES_BY_KIND = NAMESPACED | CLUSTER_WIDE


def is_name_of_kind(word: str, plural: str) -> bool:
    """Return True if a word in lower case is this kind's plural, singular or short name."""
    return plural in (word, f"{word}s", f"{word}es", f"{word.removesuffix('y')}ies") or word in _ALIASES_BY_KIND.get(
        plural, ()
    )


@functools.lru_cache(maxsize=1024)
def find_built_in(word: str) -> str:
    """Return the built-in kind that a word in lower case means, by its name in etcd; "" if there is none."""
    return next((plural for plural in _ALIASES_BY_KIND if is_name_of_kind(word, plural)), "")


def inflect_kind(count: int, kind: str) -> str:
    """Return a kind's name in etcd as it reads after a number. Only its definition has a custom kind's singular."""
    if kind == "other":
        return "other key" if count == 1 else "other keys"
    if kind in ("ingress", "podsecuritypolicy"):  # etcd has these in the singular
        return kind if count == 1 else _ALIASES_BY_KIND[kind][0]
    if count != 1:
        return kind
    if kind not in _ALIASES_BY_KIND or kind == "endpoints":
        return f"{kind} object"
    if kind.endswith("ies"):
        return kind.removesuffix("ies") + "y"
    return kind.removesuffix("es" if kind.endswith("sses") else "s")
