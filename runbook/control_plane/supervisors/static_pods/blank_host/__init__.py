"""A blank host has none of kubeadm's files, as after `kubeadm reset`. It gets them from a serving member, the donor."""

from collections.abc import Collection

from runbook.base.shell import Script, load
from runbook.hosts.programs import repair_files
from runbook.plan import repair_order
from runbook.plan.plan import Node, Plan


def _script(name: str, functions: str = "") -> Script:
    return Script(f"repair.{name}", functions + load(__file__, name))


FUNCTIONS = load(__file__, "blank_host")
TAKE_BACK_SCRIPT = load(__file__, "take_back")

CONFIGURE_KUBELET = _script("CONFIGURE_KUBELET")
HAS_FILES = _script("HAS_FILES", FUNCTIONS)
IS_BLANK_SCRIPT = _script("IS_BLANK", FUNCTIONS)
ISSUE_FILES = _script("ISSUE_FILES", FUNCTIONS + TAKE_BACK_SCRIPT)
MARK_NODE = _script("MARK_NODE")
REGISTER_SCRIPT = Script("repair.REGISTER", MARK_NODE + load(__file__, "finalize_kubelet"))
START_OTHERS = _script("START_OTHERS", FUNCTIONS)
UNISSUE = _script("UNISSUE", TAKE_BACK_SCRIPT)

KUBEADM_DIRECTORY = "/etc/kubernetes"
"""Where kubeadm writes the kubeconfigs, whatever its configuration says."""
SUPER_ADMIN = f"{KUBEADM_DIRECTORY}/super-admin.conf"
KUBELET_FILES = tuple(
    f"/var/lib/kubelet/{name}" for name in ("config.yaml", "instance-config.yaml", "kubeadm-flags.env")
)


def issued_files(pki: str) -> list[str]:
    """Return the files that kubeadm issues. A test compares them with the scripts' ``issued_files``."""
    stems = ["apiserver", "apiserver-etcd-client", "apiserver-kubelet-client", "front-proxy-client"]
    stems += ("etcd/server", "etcd/peer", "etcd/healthcheck-client")
    configs = (f"{KUBEADM_DIRECTORY}/{name}.conf" for name in ("admin", "kubelet", "controller-manager", "scheduler"))
    return [*(f"{pki}/{stem}.{ending}" for stem in stems for ending in ("crt", "key")), *configs]


def script_directories(node: Node) -> tuple[str, ...]:
    """Return the first arguments of each script that has the functions of blank_host.sh."""
    return node.paths.manifests, *repair_files.certificate_directories(node)


def find_donor(plan: Plan, absent: Collection[str]) -> str:
    """Return the witness of the first change of the member list, because the files are issued before that."""
    first = next(index for index, repair in enumerate(plan.repair) if repair.changes_members)
    return repair_order.witness_of(plan, first, absent)
