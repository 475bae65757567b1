"""Where a run keeps etcd's data on a host, for each ``spec.restore.strategy``.

With ``swap``, everything is in the plan's data directory. With ``new-directory``, etcd reads the restored data from
``DATA-RUN``, and the old data always from the plan's directory, also after a rollback.
"""

from __future__ import annotations

import posixpath
import re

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


def host_path_pattern(data_dir: str, run: str = "") -> str:
    """Return a regular expression for the data directory's hostPath in etcd.yaml, for ``sed -E`` and for Python.

    The second group is the suffix ``-RUN``, if the path has it. The first and third groups are the text around it.
    """
    path = re.sub(r"([.+*?(){}|])", r"[\1]", data_dir)
    return rf"""(path"?: *["']?{path})(-{run})?(/?($|\s|["',}}]))"""
