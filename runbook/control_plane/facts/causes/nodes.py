"""Nodes and Leases. None of these prevents a repair or a restore."""

from runbook.control_plane.facts.cause import Cause, Layer, ProblemSeverity

LEASES_STALE = Cause(
    id="leases-stale",
    layer=Layer.CLIENT,
    title="No scheduler or no controller manager renews its Lease",
    remedy="correct what its log names; if its certificate was renewed while it ran, restart it",
    symptoms=("error retrieving resource lock",),
)
NODE_NOT_READY = Cause(
    id="node-not-ready",
    layer=Layer.NODES,
    title="A Node is not Ready",
    remedy="correct what its kubelet's log names",
    symptoms=("Kubelet stopped posting node status",),
)
NODES_NOT_READY = Cause(
    id="nodes-not-ready",
    layer=Layer.NODES,
    title="Single Nodes are not Ready, and their hosts were not looked at",
    remedy="check their power and their network, and name them with --host, so that triage looks at their kubelets",
    severity=ProblemSeverity.RISK,
)
WORKERS_NOT_READY = Cause(
    id="workers-not-ready",
    layer=Layer.NODES,
    title="Most workers are not Ready",
    remedy="check their power and their network, and name one with --host, so that triage looks at its kubelet",
)
KUBELET_IDLE = Cause(
    id="kubelet-idle",
    layer=Layer.NODES,
    title="A Node is Ready, but its kubelet starts no new pods",
    remedy="type `systemctl restart kubelet` there; if etcd was restored without --bump-revision, do so on every Node",
)
NETWORK_NOT_READY = Cause(
    id="network-plugin-not-ready",
    layer=Layer.NODES,
    title="Nodes are not Ready, because they have no network plugin",
    remedy="install the network plugin, or repair its pods: they write its configuration to /etc/cni/net.d",
    pattern="NetworkPluginNotReady|NetworkReady=false",
    symptoms=("cni plugin not initialized",),
)
NODE_IS_PLACEHOLDER = Cause(
    id="node-placeholder",
    layer=Layer.NODES,
    title="A Node is the placeholder that a salvage has made",
    remedy="give it its labels and taints, and check its pod network; then type `kubectl uncordon NODE` and "
    "`kubectl annotate node NODE runbook/placeholder-`",
    severity=ProblemSeverity.RISK,
)
NODE_MISSING = Cause(
    id="node-missing",
    layer=Layer.NODES,
    title="A kubelet runs, but has no Node",
    remedy="type `systemctl restart kubelet` there, which registers the Node again; then give it its labels and taints",
    severity=ProblemSeverity.RISK,
    symptoms=("Error updating node status, will retry",),
)
NODE_PRESSURE = Cause(
    id="node-pressure",
    layer=Layer.NODES,
    title="Nodes lack disk space, memory, processes or their network",
    remedy="free what the condition names; until then, these Nodes take no new pods",
    severity=ProblemSeverity.RISK,
    symptoms=("node.kubernetes.io/disk-pressure",),
)
