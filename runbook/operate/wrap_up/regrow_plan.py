"""After a restore on the survivors, write the repair plan that adds the other control planes again."""

from collections.abc import Mapping
from pathlib import Path, PurePosixPath
from typing import Any

from runbook.base.errors import RunbookError
from runbook.base.files import replace_file
from runbook.engine.runs.directory import Run
from runbook.engine.runs.run_history import RunHistory
from runbook.operate.view.report import aftercare
from runbook.plan.file import load as planfile
from runbook.plan.file.destinations import parse_for_editing
from runbook.plan.file.schema import REPAIR, path_of
from runbook.plan.file.sources import absolute_local_path
from runbook.plan.file.writer import MODELINE, Commented, format_document
from runbook.plan.file.yaml_tree import Scalar, text_at
from runbook.plan.plan import Paths, Plan, default_peer_url
from runbook.plan.plan_keys import values_by_key
from runbook.plan.repairs import Add
from runbook.restore.checks.preflight.unlisted_members import MAKES_A_COPY
from runbook.restore.checks.verify.workloads import OUTSIDE_PLAN_KEY

INHERITED_KEYS = ("ssh", "tools", "paths", "timeouts")
LOCAL_PATH_KEYS = ("identityFile", "knownHostsFile", "upload")


def write_rejoin_plan(run: Run, history: RunHistory, plan: Plan) -> None:
    """Write the plan that adds the control planes which the restore has left out.

    Nothing is written if no control plane is missing, or if the plan would be invalid. A plan that exists is kept,
    because somebody may have edited it.

    Nothing is written in three more cases. With ``new-directory``, the members have no common data directory that a
    newcomer could be given. With external etcd, a missing control plane is not a member. If the restore makes a copy of
    a cluster, the missing control planes belong to the original.
    """
    results = history.check_results if aftercare.has_restored(history) else ()
    missing_nodes = next(
        (result.data[OUTSIDE_PLAN_KEY] for result in results if result.data.get(OUTSIDE_PLAN_KEY)), None
    )
    if not isinstance(missing_nodes, dict) or plan.uses_new_directory or plan.fresh_hosts or not plan.is_stacked:
        return
    if run.grow_plan_path.exists() or any(result.finding.has_mark(MAKES_A_COPY) for result in results):
        return
    plan_path = run.plan_path
    base_dir = history.header["plan_base"]
    if history.settings_base:
        plan_path = run.settings_path
        base_dir = history.settings_base
    try:
        text = render_rejoin_plan(plan_path.read_bytes(), Path(base_dir), missing_nodes).encode()
        planfile.read(text, run.grow_plan_path, repairs=True)
        replace_file(run.grow_plan_path, text)
    except OSError, RunbookError:
        return  # the result still names the control planes that are missing


def render_rejoin_plan(restore_text: bytes, base_dir: Path, missing_nodes: Mapping[str, str]) -> str:
    """Return the plan that adds these Nodes, by name and address, to the nodes of a restore plan."""
    restore_plan = _make_paths_absolute(parse_for_editing(restore_text), base_dir)
    spec = restore_plan["spec"]
    login = {key: spec["nodes"][0][key] for key in ("ssh", "paths") if key in spec["nodes"][0]}
    if (text_at(login, "ssh", "transport") or text_at(spec, "ssh", "transport")) == "local":
        login["ssh"] = {"transport": "auto"}
    if issued := _find_issued_credentials(spec):
        login["paths"] = login.get("paths", {}) | issued
    new_nodes = [
        {"name": name, "host": address, "peerURLs": [default_peer_url(address)], **login}
        for name, address in missing_nodes.items()
    ]
    header_comments = [
        f"{MODELINE}{path_of(REPAIR).as_uri()}",
        "Adds the control planes that the restore has left out. Names and addresses are those of their Nodes. "
        "Remove a host that will not be back, both from `repair` and from `nodes`.",
    ]
    return format_document(
        {
            "apiVersion": Commented("runbook/v1", header_comments),
            "kind": REPAIR,
            "metadata": restore_plan["metadata"],
            "spec": {
                "repair": [{Add.verb: name} for name in missing_nodes],
                "nodes": [*spec["nodes"], *new_nodes],
                **{key: spec[key] for key in INHERITED_KEYS if key in spec},
            },
        }
    )


def _find_issued_credentials(spec: Mapping[str, Any]) -> dict[str, str]:
    """Return kubeadm's files for those that the plan has elsewhere. A newcomer gets only kubeadm's."""
    paths = {
        key: text_at(spec["nodes"][0], "paths", key) or text_at(spec, "paths", key) or default
        for key, default in values_by_key(Paths()).items()
    }
    etcd_pki = PurePosixPath(paths["etcdCA"]).parent
    pki = etcd_pki.parent
    issued: dict[str, str] = {}
    if not PurePosixPath(paths["etcdCert"]).is_relative_to(pki):
        issued |= {"etcdCert": f"{etcd_pki}/healthcheck-client.crt", "etcdKey": f"{etcd_pki}/healthcheck-client.key"}
    if PurePosixPath(paths["kubeconfig"]).parent not in (pki.parent, PurePosixPath(Paths.kubeconfig).parent):
        issued["kubeconfig"] = str(pki.parent / "admin.conf")
    return issued


def _make_paths_absolute(value: Any, base_dir: Path, key: str = "") -> Any:
    """Return a value of the plan with its paths on this machine made absolute.

    Relative paths would be wrong, because the new plan is in another directory.
    """
    if isinstance(value, dict):
        return {name: _make_paths_absolute(item, base_dir, name) for name, item in value.items()}
    if isinstance(value, list):
        return [_make_paths_absolute(item, base_dir) for item in value]
    text = value.text if isinstance(value, Scalar) else value
    if key in LOCAL_PATH_KEYS and text and not text.startswith("~"):
        return str(absolute_local_path(text, base_dir))
    return value
