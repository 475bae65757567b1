"""Pass a node's snapshot on to the others through one copy on this machine. That node copies it from its own disk."""

import functools
import hashlib
from collections.abc import Mapping, Sequence
from dataclasses import replace
from pathlib import Path

from runbook.base.debug_log import logger
from runbook.hosts.address import Address
from runbook.hosts.connection import Link
from runbook.hosts.upload import SourceError
from runbook.plan.plan import Plan
from runbook.plan.step import Action, Upload
from runbook.snapshots.sources.opening import held_copy
from runbook.snapshots.stores.copying.host_files import HostFiles


def relay_uploads(plan: Plan, actions: Mapping[str, Sequence[Action]]) -> dict[str, list[Action]]:
    """Return the actions, with each upload from another node changed to use a copy on this machine.

    Without a copy, an upload stays as it is. It then streams from node to node, which needs no room here, or says why
    it cannot.
    """
    fetch = functools.cache(functools.partial(_download_from_node, plan))

    def use_local_copy(host: str, action: Action) -> Action:
        if (
            not isinstance(action, Upload)
            or action.source_command
            or not action.source_node
            or action.source_node == host
        ):
            return action
        path = held_copy.path_of(action.sha256) or fetch(action.source_node, action.source, action.sha256)
        label = f"the copy of {action.source} from {action.source_node}"
        return replace(action, source=str(path), source_node=None, display_name=label) if path else action

    return {host: [use_local_copy(host, action) for action in host_actions] for host, host_actions in actions.items()}


def _download_from_node(plan: Plan, name: str, path: str, sha256: str) -> Path | None:
    node = plan.node(name)
    link = Link(Address.from_ssh(node.name, node.host, node.ssh))
    try:
        with held_copy.create(0) as copy:
            HostFiles(link).download(path, copy.file)
            copy.file.flush()
            with copy.path.open("rb") as file:
                copy.sha256 = hashlib.file_digest(file, "sha256").hexdigest()
    except (SourceError, OSError) as error:
        logger().warning("the snapshot cannot be passed on through a copy", host=name, why=str(error))
    finally:
        link.drop()
    return held_copy.path_of(sha256)
