"""The order in which objects are created again. Those of one wave do not depend on each other."""

from enum import IntEnum

DEFINITIONS = "customresourcedefinitions.apiextensions.k8s.io"


class Wave(IntEnum):
    """The waves in their order. Their numbers are stored in a run's files, and say nothing about it.

    An operator that finds no Secret or no claim makes a new password, or an empty volume. So those come early.
    """

    SCOPES = 1
    POLICIES = 2
    DATA = 3
    CLAIMS_AND_SERVICES = 4
    LIMITS = 8
    """A LimitRange may refuse an older claim, but gives new pods their defaults."""
    CUSTOM = 5
    """Before the workloads, so that an operator among them finds its resources with their status."""
    ADOPTED = 9
    """The revisions and pods that a controller must find, or it makes new ones."""
    PODS = 10
    LATER_LIMITS = 11
    REPLICA_SETS = 12
    WORKLOADS = 6
    DAEMONS = 13
    """In a rollout, a DaemonSet replaces every old pod that is not ready yet."""
    GATES = 7
    """These would refuse the other objects: a quota until it is counted, and a webhook until its pods run."""
    CLAIM_LIMITS = 14
    """A LimitRange refuses every change of a claim that exceeds it, and so its binding too."""

    @property
    def place(self) -> int:
        """Its position in the order."""
        return _PLACES[self]


_PLACES = {wave: place for place, wave in enumerate(Wave)}
_KINDS = {
    Wave.SCOPES: ("namespaces", DEFINITIONS, "priorityclasses", "runtimeclasses", "storageclasses", "ingressclasses"),
    Wave.POLICIES: ("networkpolicies", "serviceaccounts", "clusterroles", "roles"),
    Wave.DATA: ("secrets", "configmaps", "persistentvolumes", "clusterrolebindings", "rolebindings"),
    Wave.CLAIMS_AND_SERVICES: ("persistentvolumeclaims", "services"),
    Wave.LIMITS: ("limitranges",),
    Wave.ADOPTED: ("controllerrevisions",),
    Wave.PODS: ("pods",),
    Wave.REPLICA_SETS: ("replicasets",),
    Wave.GATES: (
        *("validatingadmissionpolicybindings", "mutatingadmissionpolicybindings"),
        *("resourcequotas", "apiservices.apiregistration.k8s.io"),
        *("mutatingwebhookconfigurations", "validatingwebhookconfigurations"),
    ),
}
_WAVES = {kind: wave for wave, kinds in _KINDS.items() for kind in kinds}


def wave_of(kind: str) -> Wave:
    """Return the wave of a kind, by its name in etcd."""
    return _WAVES.get(kind, Wave.CUSTOM if "." in kind else Wave.WORKLOADS)
