"""Where a run keeps etcd's data on a host, for each ``spec.restore.strategy``.

With ``swap``, everything is in the plan's data directory. With ``new-directory``, etcd reads the restored data from
``DATA-RUN``, and the old data always from the plan's directory, also after a rollback.
"""

import posixpath

from runbook.plan.generation import RESTORED_DATA
from runbook.plan.hidden_directories import HiddenDirectory
from runbook.plan.step import Target


def restored_data_dir(target: Target) -> str:
    """Return the data directory of the restored cluster."""
    data_dir = target.node.paths.data_dir
    return f"{data_dir}-{target.inputs.run}" if target.plan.uses_new_directory else data_dir


def data_dir_before_swap(target: Target) -> str:
    """Return the data directory that etcd uses until this generation's swap."""
    if target.inputs.generation.data_to_restore == RESTORED_DATA:
        return target.node.paths.data_dir
    return restored_data_dir(target)


def data_dir_after_swap(target: Target) -> str:
    """Return the data directory that etcd uses after this generation's swap."""
    if target.inputs.generation.data_to_restore == RESTORED_DATA:
        return restored_data_dir(target)
    return target.node.paths.data_dir


def hidden_dirs_parent(target: Target) -> str:
    """Return the parent of the run's hidden directories, such as ``.TAG.old``."""
    data_dir = target.node.paths.data_dir
    return posixpath.dirname(data_dir) if target.plan.uses_new_directory else data_dir


def staging_data_dir(target: Target) -> str:
    """Return the directory in which this generation's data is restored and swapped."""
    if target.plan.uses_new_directory:
        return HiddenDirectory.STAGING.path_in(hidden_dirs_parent(target), target.data_tag)
    return target.node.paths.data_dir
