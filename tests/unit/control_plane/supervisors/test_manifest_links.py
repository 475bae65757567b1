"""Manifests that are symbolic links, with the real scripts in a real shell."""

import hashlib
import os
import subprocess

import pytest

from runbook.control_plane.supervisors.static_pods import manifest_files
from runbook.control_plane.supervisors.static_pods import scripts as pod_scripts
from runbook.restore.checks.static_pods.manifests import REPLACED_LINKS_SCRIPT


class Host:
    def __init__(self, root, target):
        self.manifests, self.saved, self.managed = root / "manifests", root / "run/manifests", root / "srv/etcd.yaml"
        self.manifest, self.target = self.manifests / "etcd.yaml", target.format(root=root)
        for directory in (self.manifests, self.saved.parent, self.managed.parent, root / "bin"):
            directory.mkdir()
        (root / "bin/sync").symlink_to("/bin/true")
        self.env = {"PATH": f"{root}/bin:{os.environ['PATH']}"}
        self.managed.write_text("saved")
        self.manifest.symlink_to(self.target)
        self.run(pod_scripts.SAVE, "etcd.yaml")

    def run(self, script, *words):
        argv = ["sh", "-c", script, "runbook", self.manifests, self.saved, *words]
        return subprocess.run(argv, env=self.env, check=True, stdout=subprocess.PIPE, text=True).stdout

    def start(self):
        self.run(pod_scripts.START, "run-1", "", "", "etcd")
        self.run(pod_scripts.IN_PLACE, "etcd.yaml")


@pytest.fixture(
    params=[
        pytest.param("{root}/srv/etcd.yaml", id="an absolute link"),
        pytest.param("../srv/etcd.yaml", id="a relative link"),
    ]
)
def host(request, tmp_path):
    return Host(tmp_path, request.param)


@pytest.mark.parametrize("left", ["nothing", "link", "file"])
def test_a_link_returns_as_a_link_also_after_an_interrupted_attempt(host, left):
    host.run(pod_scripts.SAVE, "etcd.yaml")
    assert manifest_files.parse_files(host.run(manifest_files.READ_SCRIPT))["etcd.yaml"].kind == "link"
    host.manifest.unlink()
    if left == "link":
        (host.manifests / ".etcd.yaml.run-1").symlink_to(host.target)
    elif left == "file":
        (host.manifests / ".etcd.yaml.run-1").write_text("sa")
    host.start()
    assert list(host.manifests.iterdir()) == [host.manifest]
    assert os.readlink(host.manifest) == host.target
    assert host.run(REPLACED_LINKS_SCRIPT, "etcd.yaml") == ""
    host.run(pod_scripts.UNSAVE, "etcd.yaml")
    assert list(host.saved.iterdir()) == []
    assert host.managed.read_text() == "saved"


@pytest.mark.parametrize("now", [pytest.param("changed", id="changed"), pytest.param(None, id="deleted")])
def test_if_the_target_differs_the_saved_content_returns_and_is_reported(host, now):
    host.manifest.unlink()
    (host.manifests / ".etcd.yaml.run-1").symlink_to(host.target)
    host.managed.unlink()
    if now:
        host.managed.write_text(now)
    host.start()
    assert list(host.manifests.iterdir()) == [host.manifest]
    assert not host.manifest.is_symlink()
    assert host.manifest.read_text() == "saved"
    assert (host.managed.read_text() if host.managed.exists() else None) == now
    assert host.run(REPLACED_LINKS_SCRIPT, "etcd.yaml") == f"etcd.yaml/{host.target}\n"


def test_an_accepted_manifest_that_is_a_link_is_put_back_as_a_link(host):
    (other := host.managed.with_name("other.yaml")).write_text("other")
    host.manifest.unlink()
    host.manifest.symlink_to(other)
    host.run(pod_scripts.ACCEPT, hashlib.sha256(b"other").hexdigest(), "etcd.yaml")
    host.manifest.unlink()
    host.start()
    assert list(host.manifests.iterdir()) == [host.manifest]
    assert host.manifest.readlink() == other
    assert host.managed.read_text() == "saved"


def test_a_manifest_keeps_its_mode_but_not_the_label_of_its_copy(host):
    """An SELinux label is an extended attribute. A file that brings none gets that of its directory."""
    host.manifest.unlink()
    (host.saved / ".etcd.yaml.link").unlink()
    for file in (host.saved / "etcd.yaml", host.manifests / ".etcd.yaml.run-1"):
        file.touch()
        file.chmod(0o640)
        try:
            os.setxattr(file, "user.label", b"var_lib_t")
        except AttributeError, OSError:
            pytest.skip("needs extended attributes")
    host.start()
    assert list(host.manifests.iterdir()) == [host.manifest]
    assert "user.label" not in os.listxattr(host.manifest)
    assert host.manifest.stat().st_mode & 0o777 == 0o640
