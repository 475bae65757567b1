"""Clear the alarms that come back with a snapshot: etcd keeps them in its database."""

from dataclasses import replace

from runbook.hosts.programs import clients
from runbook.hosts.programs.commands import path_in_generation_dir, script
from runbook.plan.step import Command, Target
from runbook.restore import scripts


def clear_alarms(target: Target) -> list[Command]:
    """Return the command for the whole cluster. The first member runs it, or else the one that catches up."""
    if target.name != (target.inputs.returning_node or target.present_members[0].name):
        return []
    timeout = target.plan.timeouts.restore
    command = script(
        scripts.CLEAR_ALARMS,
        scripts.COMPACT,
        scripts.DEFRAGMENT,
        path_in_generation_dir(target, "snapshot.json"),
        str(target.plan.as_restore.cluster.bump_revision),
        ",".join(node.client_urls[0] for node in target.present_members),
        target.node.client_urls[0],
        *clients.etcdctl_words(target, timeout, early=False),
        timeout=timeout,
    )
    return [replace(command, waits_for="etcd to clear the snapshot's alarm")]
