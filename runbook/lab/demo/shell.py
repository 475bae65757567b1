"""A shell beside the demo's hosts, with a plan, a snapshot, and a kubectl for that cluster."""

# ruff: noqa: TID251 - what is quoted here is executed, not printed

import os
import shlex
import shutil
import subprocess
import sys

from runbook.base.errors import NextStep, Refused
from runbook.hosts.demo_guard import DemoHosts
from runbook.lab.demo import keeper
from runbook.lab.demo.cluster import DemoCluster, running_cluster
from runbook.lab.demo.desk import end_with_parent, python_environment
from runbook.lab.demo.hosts import SSH_PORT, write
from runbook.lab.demo.narrator import Narrator
from runbook.lab.demo.story import create_shop, plan_text
from runbook.lab.errors import MissingProgram
from runbook.lab.guest import kernel

PROMPT = "demo$ "
INHERITED = ("TERM", "LANG", "LC_ALL", "LC_CTYPE", "TZ", "EDITOR", "PAGER", "NO_COLOR", "COLUMNS", "LINES")
"""The shell gets no other variable of the user's, so no agent, kubeconfig or credential leads to a real cluster."""
_START = "import sys; del sys.argv[0]; from runbook.cli.main import main; main()"


def practise(narrator: Narrator) -> dict[str, object]:
    """Boot the hosts, and remove them when the shell ends. Return the outcome for programs. Raises Refused."""
    try:
        with running_cluster() as cluster:
            environment = prepare_shell(cluster)
            _welcome(cluster, narrator)
            _run_shell(cluster, environment, narrator)
    except MissingProgram as missing:
        raise Refused(
            f"the demo's hosts cannot run, because {missing}",
            reference="demo-unavailable",
            next=(NextStep("runbook demo", "shows the commands that need no cluster"),),
        ) from None
    narrator.say("The hosts, their data and the shell's directory are removed.")
    return {"shown": "shell", "reason": "", "proofs": []}


def prepare_shell(cluster: DemoCluster) -> dict[str, str]:
    """Write the plan, the snapshot and the programs, and return the shell's environment."""
    home = cluster.desk.home
    create_shop(cluster)
    write(home / "plan.yaml", plan_text(cluster.hosts))

    programs = home / ".bin"
    python = [f"{name}={value}" for name, value in python_environment().items()]
    python += [sys.executable, "-P", "-c", _START]
    write(programs / "runbook", f'#!/bin/sh\nexec env {shlex.join(python)} "$0" "$@"\n', 0o700)
    for name in ("kubectl", "etcdutl"):
        (programs / name).symlink_to(cluster.programs[name])
    etcdctl = cluster.etcdctl_words(cluster.hosts[0])
    write(programs / "etcdctl", f'#!/bin/sh\nexec {shlex.join(etcdctl)} "$@"\n', 0o700)
    (home / ".tmp").mkdir()

    practice = DemoHosts(str(home.parent), [host.ip for host in cluster.hosts], cluster.hosts[0].ports[SSH_PORT])
    return {
        **{name: os.environ[name] for name in INHERITED if name in os.environ},
        **practice.environment(),
        "HOME": str(home),
        "USER": "demo",
        "TMPDIR": str(home / ".tmp"),
        "PATH": f"{programs}:{os.environ.get('PATH', os.defpath)}",
        "KUBECONFIG": str(home / "admin.conf"),
        "RUNBOOK_STATE_DIR": str(home / "state"),
        "PS1": PROMPT,
    }


def _welcome(cluster: DemoCluster, narrator: Narrator) -> None:
    narrator.say(
        f"Three throwaway hosts are up, with real etcd {cluster.etcd_version} and SSH, and stand-ins for the rest of "
        "Kubernetes. Here kubectl and etcdctl talk to them. The snapshot nightly.db has the namespace shop, and "
        "plan.yaml restores it."
    )
    narrator.show_lines([""])
    narrator.say(
        "In this shell, runbook refuses other hosts, and paths outside the demo's directory. It is no sandbox: what "
        "you type, and a plan's own commands, run on your machine."
    )
    narrator.show_lines([""])
    narrator.say("Begin with `runbook preview plan.yaml`. `exit` removes the hosts and this directory.")


def _run_shell(cluster: DemoCluster, environment: dict[str, str], narrator: Narrator) -> None:
    """Wait for the shell. Then end what it has left running, which could write into the directory again."""
    bash = shutil.which("bash")
    kernel.prctl(kernel.PR_SET_CHILD_SUBREAPER, 1)
    host_processes = keeper.list_children()
    try:
        subprocess.run(
            [bash, "--noprofile", "--norc"] if bash else ["/bin/sh"],
            cwd=cluster.desk.home,
            env=environment,
            stdout=narrator.fileno(),
            preexec_fn=end_with_parent,
            check=False,
        )
    finally:
        keeper.end_descendants(spared=host_processes)
