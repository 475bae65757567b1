"""Write another endpoint of the API into kubeconfigs, and into the ConfigMaps that name it."""

from __future__ import annotations

import json
from typing import Any

from runbook.base.untrusted import ParseError, Untrusted, from_json
from runbook.base.yaml_edit import edited

CONFIG_MAPS = (
    ("kube-system", "kubeadm-config", "ClusterConfiguration"),
    ("kube-public", "cluster-info", "kubeconfig"),
    ("kube-system", "kube-proxy", "kubeconfig.conf"),
)
"""Namespace, name, and the key with the endpoint."""


def in_kubeconfig(text: str, old: str, new: str) -> str:
    """Return the kubeconfig with the new endpoint. Another address, such as a local proxy, stays. Raises ParseError."""

    def change(config: Any) -> None:
        for entry in config["clusters"]:
            if entry["cluster"]["server"].rstrip("/") == f"https://{old}":
                entry["cluster"]["server"] = f"https://{new}"

    try:
        return edited(text, change)
    except (ParseError, AttributeError, KeyError, TypeError):
        raise ParseError("it is not a valid kubeconfig") from None  # the parser's message may quote a key


def in_config_map(text: str, key: str, old: str, new: str) -> str:
    """Return the ConfigMap with the new endpoint, in JSON; "" if it is missing or stays. Raises ParseError."""
    whole: Any = from_json(text, "ConfigMap") if text.strip() else {}
    before = Untrusted(whole, "ConfigMap").maybe("data").text(key, "")
    if not before:
        return ""

    def announce(config: Any) -> None:
        if not isinstance(config, dict):
            raise ParseError(f"{key} is not a mapping")
        config["controlPlaneEndpoint"] = new

    after = edited(before, announce) if key == "ClusterConfiguration" else in_kubeconfig(before, old, new)
    return "" if after == before else json.dumps({**whole, "data": {**whole["data"], key: after}})
