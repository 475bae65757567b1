"""An etcd server is kept for a rollback: the real script in a real shell; stand-ins say what the runtime has."""

import os
import subprocess
from pathlib import Path

import pytest

from runbook.control_plane.supervisors.static_pods import scripts as pod_scripts
from tests.support.golden import golden

CRICTL = """
case $* in
  *"ps -q --state Running"*) cat "$AT/running" ;;
  *"ps -a -q"*) cat "$AT/all" ;;
  *pid*) cat "$AT/pid" ;;
  *image*) echo registry.k8s.io/etcd:3.5.16-0 ;;
esac
"""
CTR = """
case $4 in
  mount) ! grep -qsx "$6" "$AT/used" && echo "$6" >> "$AT/used" &&
    [ ! -e "$6/usr" ] && mkdir -p "$6/usr/local/bin" && cp "$AT/in-image" "$6/usr/local/bin/etcd" ;;
  unmount) rm -r "$6/usr" ;;
esac
"""


class Host:
    """A run's directory, and what could be kept there."""

    def __init__(self, place: Path) -> None:
        self.place, self.to = place, place / "run/etcd-server"
        self.to.parent.mkdir()
        for name in ("running", "all", "pid"):
            (place / name).write_text("")
        self.tool("crictl", CRICTL)
        self.tool("ctr", CTR)

    def tool(self, name: str, text: str) -> Path:
        path = self.place / name
        path.write_text(f"#!/bin/sh\nAT=${{0%/*}}\n{text}\n")
        path.chmod(0o755)
        return path

    def etcd(self, name: str, version: str) -> Path:
        return self.tool(name, f"printf 'etcd Version: {version}\\nGit SHA: 1\\n'")

    def image(self, version: str) -> None:
        (self.place / "all").write_text("c1\n")
        self.etcd("in-image", version)

    def keep(self, own: str = "", series: str = "") -> subprocess.CompletedProcess[str]:
        argv = ["sh", "-c", pod_scripts.KEEP_SERVER, "runbook", str(self.to), own, series, str(self.place)]
        env = {"PATH": f"{self.place}:/usr/bin:/bin"}
        return subprocess.run(argv, env=env, capture_output=True, text=True, timeout=20, check=False)

    @property
    def kept(self) -> str:
        """The version that is kept; "" for none. Nothing else is left."""
        left = {path.name for path in self.to.parent.iterdir()}
        assert left in (set(), {"etcd-server", "etcd-server.version"})
        if not left:
            return ""
        assert os.access(self.to, os.X_OK)
        said = subprocess.run([self.to, "--version"], capture_output=True, text=True, check=True).stdout
        assert said == (self.to.parent / "etcd-server.version").read_text()
        return said.split()[2]


@pytest.fixture
def host(tmp_path: Path) -> Host:
    return Host(tmp_path)


def test_the_server_is_taken_from_path_or_the_image_and_replaced_only_for_another_series(host: Host) -> None:
    host.etcd("etcd", "3.6.1")
    assert host.keep().returncode == 0
    assert host.kept == "3.6.1"
    host.image("3.5.16")
    assert host.keep().returncode == 0
    assert host.kept == "3.6.1", "what is kept stays"
    assert host.keep(series="3.5").returncode == 0
    assert host.kept == "3.5.16", "another series gives way"
    assert host.keep(series="3.5").returncode == 0


def test_the_image_comes_before_path(host: Host) -> None:
    host.etcd("etcd", "3.6.1")
    host.image("3.5.16")
    assert host.keep().returncode == 0
    assert host.kept == "3.5.16"


def test_the_server_named_in_the_plan_is_preferred_unless_its_series_is_wrong(host: Host) -> None:
    own = str(host.etcd("mine", "3.6.4"))
    host.image("3.5.16")
    assert host.keep(own).returncode == 0
    assert host.kept == "3.6.4"
    assert host.keep(own, "3.5").returncode == 0
    assert host.kept == "3.5.16"


def test_a_missing_server_named_in_the_plan_has_no_fallback_while_a_run_prepares(host: Host) -> None:
    host.etcd("etcd", "3.5.16")
    done = host.keep(str(host.place / "none"))
    assert done.returncode == 1
    assert host.kept == ""


@pytest.mark.slow
def test_without_a_server_of_the_series_the_error_lists_the_versions_found(host: Host) -> None:
    host.etcd("etcd", "3.6.1")
    host.image("3.4.30")
    done = host.keep(series="3.5")
    assert done.returncode == 1
    assert "etcd Version: 3.4.30" in done.stderr
    assert "etcd Version: 3.6.1" in done.stderr
    assert host.kept == ""
    assert host.keep().returncode == 0
    done = host.keep(series="3.5")
    assert done.returncode == 1
    assert host.kept == "3.4.30", "one that is kept stays until a better one is found"


def test_an_image_that_an_earlier_attempt_left_mounted_is_unmounted_first(host: Host) -> None:
    host.image("3.5.16")
    (host.place / "run/etcd-server.image/usr").mkdir(parents=True)
    assert host.keep().returncode == 0
    assert host.kept == "3.5.16"


def test_what_is_no_etcd_is_not_kept(host: Host) -> None:
    host.tool("etcd", "exit 3")
    done = host.keep()
    assert done.returncode == 1
    golden(done.stderr)
    assert host.kept == ""
    host.tool("etcd", "echo hello")
    assert host.keep().returncode == 1
    assert host.kept == ""


def test_etcd_3_50_is_not_taken_for_series_3_5(host: Host) -> None:
    host.etcd("etcd", "3.50.1")
    assert host.keep(series="3.5").returncode == 1
