"""Faults on one host, and the repairs that each must block."""

from tests.support.healthy_cluster import certificate

OWN = "IP Address:10.0.1.11"
STARTS = "restart replace add"
SCRIPT = "{kind: Pod, metadata: {name: backup}, spec: {containers: [{name: b, image: etcd, command: [etcdctl]}]}}"


def answer(name: str, old: str, new: str) -> dict:
    return {"answers": {name: {"replace": {old: new}}}}


def etcd_yaml(old: str, new: str) -> dict:
    return {"manifests": {"etcd.yaml": {"replace": {old: new}}}}


FAULTS = {
    "copy": (
        "OtherManifests",
        {"manifests": {"etcd.yaml.bak": {"copy": "etcd.yaml"}}},
        f"{STARTS} remove renewCertificates prepareRestore fence",
    ),
    "copy of a client": (
        "OtherManifests",
        {"manifests": {"old": {"copy": "kube-apiserver.yaml"}}},
        "replace add remove renewCertificates fence",
    ),
    "no copies": ("OtherManifests", {"manifests": {"backup.yaml": SCRIPT, "notes": "about etcd"}}, ""),
    "etcd's CA": (
        "MemberCertificates",
        {"certificates": {"etcd/ca.crt": {"by": "new"}, "peer.crt": {"names": OWN, "by": "new"}}},
        STARTS,
    ),
    "a CA in rotation": (
        "MemberCertificates",
        {"certificates": {"etcd/ca.crt": certificate(by="new") + certificate()}},
        "",
    ),
    "Kubernetes' CA": ("MemberCertificates", {"certificates": {"pki/ca.crt": {"by": "new"}}}, "replace add"),
    "token key": ("MemberCertificates", {"certificates": {"sa.pub": "other\n"}}, "replace add"),
    "another token key": ("MemberCertificates", {"certificates": {"sa.pub": {"by": "new"}}}, "replace add"),
    "issuer": ("MemberCertificates", {"certificates": {"peer.crt": {"names": OWN, "by": "new"}}}, STARTS),
    "names": ("MemberCertificates", {"certificates": {"peer.crt": {"names": "DNS:m1"}}}, STARTS),
    "expired": (
        "MemberCertificates",
        {"certificates": {"peer.crt": {"names": OWN, "days": -1, "started": 9}}},
        "replace add",
    ),
    "kubelet": (
        "MemberCertificates",
        {"certificates": {"kubelet-client-current.pem": {"names": OWN, "days": -1, "started": 9}}},
        "replace add",
    ),
    "lost key": ("MemberCertificates", {"certificates": {"peer.key": "missing\n"}}, "replace add"),
    "firewall": ("PeerPorts", answer("neighbours.REACH", "0 10.0.1.10", "124 10.0.1.10"), "replace add"),
    "port": ("Listeners", answer("listeners.LOOK", '"etcd",pid=100', '"nc",pid=7'), f"{STARTS} remove"),
    "mount": ("DataDirectory", answer("mounts.LOOK", "hidden ..", "member-mounted"), "replace add remove"),
    "old etcd": ("NewcomerFits", etcd_yaml("3.5.24", "3.4.13"), "replace add"),
    "quota": ("NewcomerFits", etcd_yaml("--name=m2", "--name=m2\n    - --quota-backend-bytes=9"), "replace add"),
    "disk": ("DisksWork", {}, f"{STARTS} remove"),
}
