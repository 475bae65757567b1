"""What a host does when addresses change: in its files, and in the cluster's ConfigMaps."""

import json
from functools import partial

from runbook.base.shell import Script, load
from runbook.base.untrusted import Untrusted, from_json
from runbook.control_plane.supervisors.kubeadm import addresses
from runbook.hosts.programs import repair_files
from runbook.hosts.programs.address_edits import CONFIG_MAPS, AddressChange
from runbook.hosts.programs.commands import path_in_generation_dir, path_in_run_dir, script
from runbook.plan.step import Action, Command, Target
from runbook.restore.fresh_hosts.api import PATIENTLY, api_script_command
from runbook.restore.moving import files
from runbook.restore.moving.files import FileEdit

FETCH_CONFIG_MAPS = Script("moving.FETCH_CONFIG_MAPS", PATIENTLY + load(__file__, "fetch_config_maps"))
PATCH_CONFIG_MAPS = Script("moving.PATCH_CONFIG_MAPS", PATIENTLY + load(__file__, "patch_config_maps"))
OLD_CERTIFICATES_DIR, OLD_FILES_DIR, OLD_CONFIG_MAPS_DIR = "old-names", "old-address", "old-configmaps"
"""Directories of the run, with the first versions of certificates, of other files, and of ConfigMaps."""


def sign_certificates(target: Target) -> Command:
    """Add the new address and the endpoint to the host's certificates."""
    return addresses.add_names(target, path_in_run_dir(target, OLD_CERTIFICATES_DIR))


def restore_certificates(target: Target, marker: str) -> Command:
    """Put the old certificates back, and remove the step's marker."""
    return script(
        repair_files.UNRENEW_SCRIPT,
        path_in_run_dir(target, OLD_CERTIFICATES_DIR),
        marker,
        timeout=repair_files.SIGNING_TIMEOUT,
    )


def edit_host_files(target: Target, *, stopped: bool = False, undo: bool = False) -> list[Action]:
    """Edit the host's settings, and also its manifests if its control plane is ``stopped``."""
    edits = addresses.edits_by_file(target) | (addresses.saved_manifest_edits(target) if stopped else {})
    edit_actions = files.edit_files(
        target,
        {path: FileEdit(file_edit) for path, file_edit in edits.items()},
        path_in_run_dir(target, OLD_FILES_DIR),
        undo=undo,
    )
    return edit_actions if undo else [*files.copy_address_notes(target), *edit_actions]


def reload_kubelet(target: Target) -> Command:
    """Let a kubelet that runs read its kubeconfig and its flags again."""
    return Command(("systemctl", "try-restart", "kubelet"), target.plan.timeouts.command)


def edit_config_maps(target: Target, *, undo: bool = False) -> list[Action]:
    """Edit the ConfigMaps from which kubeadm and kube-proxy learn the endpoint."""
    directory = path_in_generation_dir(target, "configmaps")
    backup_dir = path_in_generation_dir(target, OLD_CONFIG_MAPS_DIR)
    edits_by_path = {}
    for _, name, key in CONFIG_MAPS:
        edit = (
            AddressChange.edit_cluster_configuration if key == "ClusterConfiguration" else AddressChange.edit_kubeconfig
        )
        edits_by_path[f"{directory}/{name}"] = FileEdit(edit, partial(_extract_value, key), partial(_build_patch, key))
    names = " ".join(f"{namespace}/{name}" for namespace, name, _ in CONFIG_MAPS)
    return [
        api_script_command(target, FETCH_CONFIG_MAPS, directory, names),
        *files.edit_files(target, edits_by_path, backup_dir, undo=undo),
        api_script_command(
            target,
            PATCH_CONFIG_MAPS,
            directory,
            names,
            backup_dir,
            path_in_run_dir(target, OLD_FILES_DIR + addresses.HOSTS_FILE),
        ),
    ]


def _extract_value(key: str, config_map: str) -> str:
    return Untrusted(from_json(config_map, "ConfigMap"), "ConfigMap").optional_child("data").text(key, "")


def _build_patch(key: str, value: str) -> str:
    return json.dumps({"data": {key: value}})
