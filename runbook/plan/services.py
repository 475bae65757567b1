"""The services of a control plane, by the names of their programs."""

ETCD = "etcd"
API_SERVER = "kube-apiserver"
CONTROLLERS = ("kube-controller-manager", "kube-scheduler")
API_AND_CONTROLLERS = (API_SERVER, *CONTROLLERS)
"""The API server, and the controllers that use it."""
COMPONENTS = (ETCD, *API_AND_CONTROLLERS)
KUBE_SYSTEM = "kube-system"
"""The namespace of their pods."""

STATIC_POD = "static-pod"
"""The value of ``runsAs`` for services that the kubelet runs from manifests."""
SYSTEMD = "systemd"
"""The value for services that are units."""
KUBE_VIP = "kube-vip"
KEEPALIVED = "keepalived"
ADDRESS_HOLDERS = (KUBE_VIP, KEEPALIVED)
"""The programs that hold a virtual IP for the API servers."""
