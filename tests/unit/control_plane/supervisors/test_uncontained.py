"""Which processes contradict a runtime that lists no container. They are real ones, with the services' names."""

import subprocess

import pytest

from runbook.control_plane.supervisors.static_pods import scripts

pytestmark = pytest.mark.usefixtures("kubectl")


@pytest.mark.parametrize(
    ("name", "opens", "port", "listed", "contradicts"),
    [
        ("etcd", "member/snap/db", 0, "", True),
        ("etcd", "member/snap/db", 0, "abc", False),
        ("etcd", "another.db", 0, "", False),
        ("kube-controller-manager", "log", 10257, "", True),
        ("kube-controller-manager", "log", 10257, "99999999", True),
        ("kube-controller-manager", "log", 10257, "$PPID", False),
        ("kube-controller-manager", "log", 1025, "", False),
    ],
)
def test_only_a_process_of_this_member_counts_as_running_outside_a_container(
    tmp_path, name, opens, port, listed, contradicts
):
    """``listed`` is the ID of a running container, and also that of its first process."""
    (tmp_path / "member/snap").mkdir(parents=True)
    (tmp_path / "member/snap/db").touch()
    (tmp_path / name).symlink_to("/bin/sh")
    container = f"{{command: [{name}, --kubeconfig={tmp_path}], args: ['--secure-port=10257']}}"
    pod = f"apiVersion: v1\nkind: Pod\nmetadata: {{name: a}}\nspec: {{containers: [{container}]}} # --secure-port=1025 "
    (tmp_path / f"{name}.yaml").write_text(pod)
    argv = [
        tmp_path / name,
        "-c",
        f"exec 3> {opens}; echo; read _",
        f"--kubeconfig={tmp_path}",
        f"--secure-port={port}",
    ]
    with subprocess.Popen(argv, cwd=tmp_path, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as process:
        process.stdout.readline()
        look = f"crictl() {{ echo {listed}; }}; {scripts.UNCONTAINED}"
        said = subprocess.check_output(["sh", "-c", look, "runbook", tmp_path, tmp_path, name], text=True)
    assert said == (f"{name} {process.pid}\n" if contradicts else "")
