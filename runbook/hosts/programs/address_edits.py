"""Write new addresses, and perhaps a new endpoint, into a cluster's settings. Pure; functions raise ParseError."""

import json
from collections.abc import Mapping
from dataclasses import dataclass, replace
from typing import Any

from runbook.base.untrusted import ParseError, Untrusted, from_json
from runbook.base.yaml_edit import edit_yaml
from runbook.plan.hosts_in_text import replace_hosts
from runbook.plan.network_address import host_and_port, is_self_url

_TOKEN_FLAGS = ("service-account-issuer", "api-audiences")
"""Flags whose values are in every token that was ever issued."""
CONFIG_MAPS = (
    ("kube-system", "kubeadm-config", "ClusterConfiguration"),
    ("kube-public", "cluster-info", "kubeconfig"),
    ("kube-system", "kube-proxy", "kubeconfig.conf"),
)
"""Namespace, name, and the key with the endpoint."""


@dataclass(frozen=True)
class AddressChange:
    """``addresses`` has the new address for each old one. ``endpoint`` is ``HOST:PORT``, or "" if it follows them."""

    addresses: Mapping[str, str]
    endpoint: str = ""

    def reversed(self) -> AddressChange:
        """Return the way back, for a file that somebody has edited since. Its old endpoint is not known."""
        return AddressChange({new: old for old, new in self.addresses.items()})

    def repeatable(self) -> AddressChange:
        """Return the change for a text that may have it already: without an address that another host has taken."""
        taken = self.addresses.values()
        return replace(self, addresses={old: new for old, new in self.addresses.items() if old not in taken})

    def edit_text(self, text: str) -> str:
        """Replace all old addresses at once, because hosts may have exchanged theirs."""
        return replace_hosts(text, self.addresses)

    def edit_hosts_file(self, text: str) -> str:
        """Edit /etc/hosts, which may have been brought up to date before the run."""
        return self.repeatable().edit_text(text)

    def edit_kubeconfig(self, text: str, host_address: str = "") -> str:
        """Return the kubeconfig with the address change applied to its servers. Raises ParseError.

        The endpoint replaces neither a local proxy, nor the server at the address ``host_address``.
        """

        def change(config: Any) -> None:
            for cluster in (entry["cluster"] for entry in config["clusters"]):
                server = self.edit_text(cluster["server"])
                host, _ = host_and_port(server, 0) or ("", 0)
                stays = not self.endpoint or host == host_address or is_self_url(server)
                cluster["server"] = server if stays else f"https://{self.endpoint}"

        if not self.endpoint and self.edit_text(text) == text:
            return text
        try:
            return edit_yaml(text, change)
        except ParseError, AttributeError, KeyError, TypeError:
            raise ParseError("it is not a valid kubeconfig") from None  # the parser's message may quote a key

    def edit_cluster_configuration(self, text: str) -> str:
        """Edit kubeadm's settings, from which an upgrade writes manifests, and a join certificates."""

        def change(config: Any) -> None:
            if not isinstance(config, dict):
                raise ParseError("ClusterConfiguration is not a mapping")
            config.update(self._edit_value(config))
            if self.endpoint:
                config["controlPlaneEndpoint"] = self.endpoint

        return edit_yaml(text, change)

    def _edit_value(self, value: Any) -> Any:
        if isinstance(value, list):
            return [self._edit_value(inner) for inner in value]
        if isinstance(value, dict) and value.get("name") not in _TOKEN_FLAGS:
            return {key: inner if key in _TOKEN_FLAGS else self._edit_value(inner) for key, inner in value.items()}
        return self.edit_text(value) if isinstance(value, str) else value


def edit_kubeconfig_endpoint(text: str, old: str, new: str) -> str:
    """Return the kubeconfig with the new endpoint. Another address, such as a local proxy, stays. Raises ParseError."""

    def change(config: Any) -> None:
        for entry in config["clusters"]:
            if entry["cluster"]["server"].rstrip("/") == f"https://{old}":
                entry["cluster"]["server"] = f"https://{new}"

    try:
        return edit_yaml(text, change)
    except ParseError, AttributeError, KeyError, TypeError:
        raise ParseError("it is not a valid kubeconfig") from None  # the parser's message may quote a key


def edit_config_map_endpoint(text: str, key: str, old: str, new: str) -> str:
    """Return the ConfigMap with the new endpoint, in JSON; "" if it is missing or stays. Raises ParseError."""
    config_map: Any = from_json(text, "ConfigMap") if text.strip() else {}
    before = Untrusted(config_map, "ConfigMap").optional_child("data").text(key, "")
    if not before:
        return ""

    def announce(config: Any) -> None:
        if not isinstance(config, dict):
            raise ParseError(f"{key} is not a mapping")
        config["controlPlaneEndpoint"] = new

    after = edit_yaml(before, announce) if key == "ClusterConfiguration" else edit_kubeconfig_endpoint(before, old, new)
    return "" if after == before else json.dumps({**config_map, "data": {**config_map["data"], key: after}})
