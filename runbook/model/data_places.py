"""Where a run keeps etcd's data on a host, for each ``spec.restore.strategy``.

With ``swap``, everything is in the plan's data directory. With ``new-directory``, etcd reads the restored data from
``DATA-RUN``, and the old data always from the plan's directory, also after a rollback.
"""

from __future__ import annotations

import posixpath

from runbook.model.generation import RESTORED
from runbook.model.step import Target


def new_directory(n: Target) -> str:
    """The data directory of the restored cluster."""
    return f"{n.node.paths.data_dir}-{n.bound.run}" if n.plan.moves else n.node.paths.data_dir


def before_swap(n: Target) -> str:
    """The data directory that etcd uses until this generation's swap."""
    return n.node.paths.data_dir if n.bound.back.to == RESTORED else new_directory(n)


def after_swap(n: Target) -> str:
    """The data directory that etcd uses after this generation's swap."""
    return new_directory(n) if n.bound.back.to == RESTORED else n.node.paths.data_dir


def hidden(n: Target) -> str:
    """The parent of the run's hidden directories, such as ``.TAG.old``."""
    return posixpath.dirname(n.node.paths.data_dir) if n.plan.moves else n.node.paths.data_dir


def staging(n: Target) -> str:
    """The directory in which this generation's data is restored and swapped."""
    return f"{hidden(n)}/.{n.data_tag}.new" if n.plan.moves else n.node.paths.data_dir
