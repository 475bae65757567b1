"""A kubelet's own settings, which no ConfigMap has, and what another host gets of them. Pure."""

import contextlib
import posixpath
import re
from collections.abc import Collection, Iterable, Iterator

from runbook.base.text import listed, printable
from runbook.base.untrusted import ParseError, Untrusted, from_yaml
from runbook.control_plane.supervisors.kubeadm import needs
from runbook.plan.bundle import Bundle, File
from runbook.plan.hosts_in_text import mentions

NODE_IP = "node-ip"
_ENDPOINT = "container-runtime-endpoint"
_KUBEADM_FLAGS = (
    *("bootstrap-kubeconfig", "kubeconfig", "config", "container-runtime", _ENDPOINT),
    *("pod-infra-container-image", "hostname-override", "register-with-taints"),
)
"""The flags that kubeadm and its unit set on every host that needs them."""
_ANY_ADDRESS = ("0.0.0.0", "::")  # noqa: S104 - as --node-ip, these only choose the IP family
_FLAG = re.compile(r"""(?<![\w-])--(\w[\w-]*)(?:(?:=| +(?![-$]))\\?["']?([^\s"'\\]+))?""")


def parse_flags(texts: Iterable[str]) -> tuple[tuple[str, str], ...]:
    """Return name and value of each flag in the unit's files of variables and its drop-ins. The last one counts."""
    lines = (line for text in texts for line in text.splitlines())
    flag_lines = (line for line in lines if not line.lstrip().startswith(("#", ";", "ExecStartP", "ExecStop")))
    flags = {name.replace("_", "-"): value for line in flag_lines for name, value in _FLAG.findall(line)}
    return tuple(flags.items())


def added_flags(bundle: Bundle) -> dict[str, str]:
    """Return the flags that somebody has added to kubeadm's."""
    return {name: value for name, value in bundle.kubelet_flags if name not in _KUBEADM_FLAGS}


def runtime_socket(bundle: Bundle, instance_config: str) -> str:
    """Return the endpoint of the kubelet's runtime, from its flags or from instance-config.yaml; "" if unknown."""
    return dict(bundle.kubelet_flags).get(_ENDPOINT) or read_setting(instance_config, "containerRuntimeEndpoint")


def read_setting(text: str, *keys: str) -> str:
    """Return a value in a YAML text, by the keys that lead to it; "" if it has none."""
    with contextlib.suppress(ParseError):
        document = Untrusted(from_yaml(text), "")
        for key in keys[:-1]:
            document = document.optional_child(key)
        return document.text(keys[-1], "")
    return ""


def has_flags_as_map(api_version: str) -> bool:
    """Return True if this version of kubeadm's configuration has extra flags as a mapping, and not as a list."""
    return api_version.endswith(("/v1beta2", "/v1beta3"))


def node_ip(bundle: Bundle, old: str, new: str) -> str:
    """Return ``--node-ip`` for the host with the address ``new``, if the bundle's host at ``old`` shows what it is."""
    value = added_flags(bundle).get(NODE_IP, "")
    if value in _ANY_ADDRESS:
        return value
    return new if old in value.split(",") else ""


def patches(bundle: Bundle) -> list[File]:
    """Return kubeadm's patches for the kubelet's configuration."""
    files = (file for file in bundle.files if needs.is_within(file.path, needs.PATCHES))
    return [file for file in files if posixpath.basename(file.path).startswith("kubeletconfiguration")]


def takes_patches(bundle: Bundle, address: str) -> bool:
    """Return True if the bundle has patches for the kubelet, and none is only for its own host at this address."""
    texts = [file.text for file in patches(bundle)]
    return bool(texts) and not any("providerID" in text or mentions(text, address) for text in texts)


def resolv_conf(bundle: Bundle, address: str) -> str:
    """Return the file from which another host's kubelet takes its DNS settings; "" if unknown or the host's usual one.

    ``address`` is that of the bundle's host.
    """
    if takes_patches(bundle, address) and any("resolvConf" in patch.text for patch in patches(bundle)):
        return ""
    return read_setting(bundle.kubelet_configuration, "resolvConf")


def settings_not_passed_on(bundle: Bundle, address: str, has: Collection[str] = ()) -> Iterator[str]:
    """Yield the settings that another host does not get, unless it ``has`` them. A flag may be one machine's own."""
    flags = {name: value for name, value in added_flags(bundle).items() if name not in has}
    if flags.get(NODE_IP) in (address, *_ANY_ADDRESS):
        del flags[NODE_IP]
    if flags:
        shown = listed(f"--{name}={value}" if value else f"--{name}" for name, value in flags.items())
        yield printable(f"the kubelet's {shown}")
    if patches(bundle) and not takes_patches(bundle, address):
        yield f"the kubelet's patches in {needs.PATCHES}, which name one machine"
