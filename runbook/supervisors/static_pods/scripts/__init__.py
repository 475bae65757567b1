"""The shell scripts for static pods. They follow the rules in ``runbook.procedures.etcd.scripts``."""

from __future__ import annotations

from runbook.base.shell import Script, load, load_folder
from runbook.cluster import tools
from runbook.cluster.host_yaml import IN_YAML

KEEP_SERVER = Script("KEEP_SERVER", "set -u" + tools.FIND + load(__file__, "KEEP_SERVER"))
UNCONTAINED = Script("UNCONTAINED", "set -u" + IN_YAML + load(__file__, "UNCONTAINED"))
__getattr__ = load_folder(__file__)
