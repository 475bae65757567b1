"""Snapshots with values that are encrypted at rest."""

ENC = "/etc/kubernetes/enc/config.yaml"
MOUNT = "    - mountPath: /etc/kubernetes/enc\n      name: enc\n    - mountPath: /etc/ssl/certs"
VOLUME = "  - hostPath:\n      path: /srv/enc\n    name: enc\n  - hostPath:\n      path: /etc/ssl/certs"


def encrypted(text: str) -> str:
    """An API server's manifest that names the configuration."""
    for old, new in (
        ("    - --etcd-servers=", f"    - --encryption-provider-config={ENC}\n    - --etcd-servers="),
        ("    - mountPath: /etc/ssl/certs", MOUNT),
        ("  - hostPath:\n      path: /etc/ssl/certs", VOLUME),
    ):
        assert old in text
        text = text.replace(old, new, 1)
    return text


HELD = [
    (2, b"/registry/secrets/a/1", b"k8s:enc:aescbc:v1:key1:xx"),
    (3, b"/registry/configmaps/a/1", b"k8s:enc:aescbc:v1:key2:xx"),
]
