"""The files in which a kubeadm host has addresses, and how each one changes. Pure; edits raise ParseError."""

from collections.abc import Callable
from dataclasses import replace
from functools import partial

from runbook.base.shell import Script, load
from runbook.base.untrusted import ParseError
from runbook.control_plane.supervisors.static_pods import manifest_edits, manifest_files, pod_manifest
from runbook.control_plane.supervisors.static_pods.blank_host import KUBEADM_DIRECTORY
from runbook.control_plane.supervisors.static_pods.pod_manifest import StaticPod
from runbook.hosts.programs import repair_files
from runbook.hosts.programs.address_edits import AddressChange
from runbook.hosts.programs.commands import path_in_run_dir, script
from runbook.hosts.programs.file_edits import REPLACE_FILE
from runbook.plan.network_address import host_and_port, normalize_host, parse_ip_address
from runbook.plan.plan import Move, Node, Plan
from runbook.plan.services import COMPONENTS
from runbook.plan.step import Command, Result, Target

Edit = Callable[[AddressChange, str], str]
ADD_NAMES_SCRIPT = Script("moving.ADD_NAMES", repair_files.CERTIFICATES + REPLACE_FILE + load(__file__, "add_names"))
HOSTS_FILE = "/etc/hosts"
_KUBELET_FLAGS = ("/var/lib/kubelet/kubeadm-flags.env", "/etc/default/kubelet", "/etc/sysconfig/kubelet")


def old_address(move: Move, peer_urls: tuple[str, ...]) -> str:
    """Return the address that a node gives up, if its settings have these peer URLs; "" if that is unknown."""
    host, _ = host_and_port("".join(peer_urls[:1]), 0) or ("", 0)
    return normalize_host(move.old_address) or (host if parse_ip_address(host) else "")


def edits_by_file(target: Target) -> dict[str, Edit]:
    """Return the host's files, apart from its manifests. A host need not have all of them."""
    if not isinstance(target.host, Node):
        return {
            f"{KUBEADM_DIRECTORY}/kubelet.conf": AddressChange.edit_kubeconfig,
            HOSTS_FILE: AddressChange.edit_hosts_file,
        }
    admin_kubeconfigs = (
        target.node.paths.kubeconfig,
        *(f"{KUBEADM_DIRECTORY}/{name}.conf" for name in ("admin", "super-admin")),
    )
    service_kubeconfigs = (
        f"{KUBEADM_DIRECTORY}/{name}.conf" for name in ("kubelet", "controller-manager", "scheduler")
    )
    return {
        **dict.fromkeys(admin_kubeconfigs, AddressChange.edit_kubeconfig),
        **dict.fromkeys(service_kubeconfigs, partial(AddressChange.edit_kubeconfig, host_address=target.node.address)),
        **dict.fromkeys(_KUBELET_FLAGS, AddressChange.edit_text),
        "/root/.kube/config": _edit_personal_kubeconfig,
        HOSTS_FILE: AddressChange.edit_hosts_file,
    }


def _edit_personal_kubeconfig(change: AddressChange, text: str) -> str:
    """Return a person's kubeconfig with the address change applied, but without the new endpoint.

    The file may also describe other clusters, which must not get the endpoint.
    """
    return replace(change, endpoint="").edit_text(text)


def manifest_paths(target: Target, listing: Result) -> list[str]:
    """Return the paths of the control plane's manifests, from the listing of the kubelet's directory."""
    names = manifest_files.programs_by_name(manifest_files.parse_if_readable(listing) or {})
    return [f"{target.node.paths.manifests}/{name}" for name in names]


def saved_manifest_edits(target: Target) -> dict[str, Edit]:
    """Return the run's copies of the manifests, from which stopped pods start again."""
    return {path_in_run_dir(target, f"manifests/{name}.yaml"): edit_manifest for name in COMPONENTS}


def edit_manifest(change: AddressChange, text: str) -> str:
    """Edit the addresses of a component: its own, and those of the members."""
    return manifest_edits.with_peers(manifest_edits.with_host_addresses(text, change.edit_text), change.edit_text)


def etcd_pod_after_move(plan: Plan, node: Node, text: str, pod: StaticPod) -> StaticPod:
    """Return etcd's pod with the address that the plan gives it; as it is, if the node stays or cannot be edited."""
    move = plan.find_move(node.name)
    old = old_address(move, pod.urls("initial-advertise-peer-urls")) if move else ""
    if not old:
        return pod
    try:
        return pod_manifest.parse_manifest(
            manifest_edits.with_new_address(text, old, node.address), pod.main.referenced
        )
    except ParseError:
        return pod


def alternative_name(host: str) -> str:
    """Return a name or an address as OpenSSL takes it for a certificate."""
    return f"{'IP' if parse_ip_address(host) else 'DNS'}:{host}"


def new_names(target: Target) -> dict[str, list[str]]:
    """Return the certificates of a node, each with the names that the plan adds."""
    etcd_pki, pki, _ = repair_files.renewal_directories(target)
    member_names = [target.node.address] if target.plan.find_move(target.name) else []
    endpoint, _ = host_and_port(target.plan.endpoint, 0) or ("", 0)
    api_names = list(dict.fromkeys([*member_names, endpoint])) if endpoint and target.node.is_api_host else member_names
    names_by_path = {
        f"{etcd_pki}/server.crt": member_names,
        f"{etcd_pki}/peer.crt": member_names,
        f"{pki}/apiserver.crt": api_names,
    }
    return {path: names for path, names in names_by_path.items() if names}


def add_names(target: Target, backup_dir: str = "") -> Command:
    """Return the command that signs those certificates. Without a directory for the old ones, it only tries."""
    pairs: list[str] = []
    for path, names in new_names(target).items():
        pairs += [path, ",".join(map(alternative_name, names))]
    words = (*repair_files.renewal_directories(target), backup_dir, *pairs)
    return script(ADD_NAMES_SCRIPT, *words, timeout=repair_files.SIGNING_TIMEOUT, changes=bool(backup_dir))
