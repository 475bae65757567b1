"""What differs between IPv4 and IPv6 in an address that is written down."""


def with_port(host: str, port: int | str | None) -> str:
    """Return ``HOST:PORT``, with brackets around an IPv6 address."""
    return f"[{host}]:{port}" if ":" in host else f"{host}:{port}"


def loopback_for(address: str) -> str:
    """Return the only loopback address on which kubeadm lets etcd listen, on a host that advertises this address."""
    return "::1" if ":" in address else "127.0.0.1"
