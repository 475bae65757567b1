"""kubeadm's etcd.yaml, rewritten so that etcd gets the same settings in another way."""

from typing import Any

import yaml

CONFIG = "/etc/kubernetes/pki/etcd/etcd.conf.yml"
"""In a directory that kubeadm's pod mounts."""
TLS = ("cert-file", "key-file", "client-cert-auth", "trusted-ca-file")


def _take_flags(pod: dict[str, Any]) -> dict[str, str]:
    command = pod["spec"]["containers"][0]["command"]
    flags = dict(word.removeprefix("--").split("=", 1) for word in command[1:])
    del command[1:]
    return flags


def into_config_file(pod: dict[str, Any]) -> str:
    """Replace the pod's flags with ``--config-file``, and return that file's text. Intervals are left out."""
    config: dict[str, Any] = {}
    for name, text in _take_flags(pod).items():
        value = int(text) if text.isdecimal() else {"true": True, "false": False}.get(text, text)
        if name.removeprefix("peer-") in TLS:
            side = "peer" if name.startswith("peer-") else "client"
            config.setdefault(f"{side}-transport-security", {})[name.removeprefix("peer-")] = value
        elif not name.endswith("-interval"):
            config[name] = value
    pod["spec"]["containers"][0]["command"] += [f"--config-file={CONFIG}", "--name=ignored"]
    return yaml.safe_dump(config)


def into_variables(pod: dict[str, Any], address: str, source: dict[str, Any] | None = None) -> None:
    """Replace the pod's flags with variables that refer to ``$(IP)``. ``source`` is its ``valueFrom``."""
    variables = [
        {"name": f"ETCD_{name.upper().replace('-', '_')}", "value": value.replace(address, "$(IP)")}
        for name, value in _take_flags(pod).items()
    ]
    own = {"name": "IP", **({"valueFrom": source} if source else {"value": address})}
    pod["spec"]["containers"][0]["env"] = [own, *variables]
