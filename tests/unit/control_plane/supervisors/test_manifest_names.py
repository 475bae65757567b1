"""etcd's static pod manifest need not be called etcd.yaml: runbook finds it by its content, and keeps its name.

The tests run runbook's shell scripts in a real shell, on temporary directories. A script that fails also fails the
test. The scripts are always given kubeadm's name, "etcd.yaml", and must find the real file themselves. "store" is an
arbitrary file name that gives no hint of etcd.

- To *save* a manifest is to copy it into the run's directory. A repair does that with KEEP.
- To *park* a manifest is to remove it from the kubelet's directory once it is saved, which stops the pod.
- To *fence* a pod is to hide its manifest as .NAME.fenced, so that the pod stays down.
- To *retire* a manifest is to hide it as .NAME.removed, after its member was removed from the cluster.
"""

import json
import subprocess
from dataclasses import replace
from pathlib import Path

import pytest
import yaml

from runbook.base import shell
from runbook.control_plane.facts.discovering import setup
from runbook.control_plane.supervisors import fence
from runbook.control_plane.supervisors.kubeadm import capture
from runbook.control_plane.supervisors.kubeadm.reverting import exchange
from runbook.control_plane.supervisors.static_pods import by_hand, host_config, manifest_files, repair_scripts, scripts
from runbook.operate.nodes.changed_manifests import parse_manifests
from runbook.plan.bundle import File
from runbook.plan.plan import Paths
from runbook.plan.step import Result, RunInputs, Target
from tests.support.healthy_cluster import PLAN

ETCD = """\
apiVersion: v1
kind: Pod
metadata:
  labels:
    component: etcd
  name: etcd
  namespace: kube-system
spec:
  containers:
  - command:
    - etcd
    - --name=m1
    image: registry.k8s.io/etcd:3.5.16-0
    name: etcd
"""
POD = yaml.safe_load(ETCD)
# The same pod, written in different ways.
FORMS = {
    "json": json.dumps(POD, indent="\t"),
    "one-line": json.dumps(POD, separators=(",", ":")),
    "flow": yaml.dump(POD, default_flow_style=True),
    "quoted": yaml.dump(POD, default_style="'"),
    "spec-first": yaml.dump(dict(reversed(POD.items())), sort_keys=False),
    "windows": ETCD.replace("\n", "\r\n"),
    "comments": ETCD.replace("command:\n", 'command: # the server\n    # - "sh"\n'),
    "path": ETCD.replace("- etcd", "- /usr/local/bin/etcd"),
    "args": ETCD.replace("command", "args"),
}
# Files that resemble etcd's manifest, but are not.
OTHER_PODS = {
    "events": ETCD.replace("\n  name: etcd", "\n  name: etcd-events"),
    "backup": ETCD.replace("- etcd", "- etcdctl"),
    "commented-out": "".join(f"# {line}\n" for line in ETCD.splitlines()),
}
UNUSUAL_NAMES = ["etcd-external.yaml", "etcd.yml", "etcd.json", "etcd.manifest", "etcd", "-my store's *.yaml"]


class Host:
    """A host's two directories: ``live`` is the kubelet's, with these files, and ``saved`` has the run's copies."""

    def __init__(self, root: Path, files: dict[str, str]) -> None:
        self.live, self.saved = root / "live", root / "run/manifests"
        self.live.mkdir()
        self.saved.parent.mkdir()
        for name, text in files.items():
            (self.live / name).write_text(text)

    def run(self, script: str, *words: object) -> str:
        """Run a script whose first two arguments are the two directories, and return its output."""
        return sh(script, self.live, self.saved, *words)

    def park_etcd(self) -> None:
        boot_id = ""
        self.run(scripts.PARK, boot_id, "etcd")

    def start_etcd(self, run_id: str = "run", *, lift_fence: bool = False) -> None:
        """Put the saved manifest back into the kubelet's directory."""
        must_be_stopped = ""  # no other component
        self.run(scripts.START, run_id, must_be_stopped, "lift" if lift_fence else "", "etcd")

    def files(self) -> dict[str, str]:
        """Return the content of each file in the kubelet's directory."""
        return {file.name: file.read_text() for file in self.live.iterdir()}

    def read(self) -> dict[str, manifest_files.ManifestFile]:
        """Return the kubelet's directory as runbook reads it."""
        return dict(manifest_files.parse_files(self.run(manifest_files.READ_SCRIPT)))


def sh(script: str, *words: object) -> str:
    return subprocess.check_output(["sh", "-c", script, "runbook", *map(str, words)], text=True)


@pytest.mark.slow
@pytest.mark.parametrize("form", FORMS)
def test_the_manifest_is_found_in_any_form_among_similar_pods(tmp_path: Path, form: str) -> None:
    member = host_config.from_manifests(Host(tmp_path, {**OTHER_PODS, "store": FORMS[form]}).read(), "/live").member
    assert member
    assert (member.name, member.origin) == ("m1", "/live/store")


def test_a_similar_pod_does_not_stand_in_for_a_missing_manifest(tmp_path: Path) -> None:
    assert manifest_files.find_manifest(Host(tmp_path, OTHER_PODS).read(), "etcd") is None


def test_a_long_manifest_of_another_pod_does_not_hold_up_the_search(tmp_path: Path) -> None:
    variables = "".join(f"    - name: VARIABLE_{number}\n      value: text\n" for number in range(1000))
    host = Host(tmp_path, {"backup.yaml": f"{OTHER_PODS['backup']}    env:\n{variables}", "store": ETCD})
    listing = sh('timeout 10 sh -c "$1" runbook "$2"', manifest_files.READ_SCRIPT, host.live)
    assert manifest_files.manifest_name(manifest_files.parse_files(listing), "etcd") == "store"


@pytest.mark.parametrize(("original", "stray_copy"), [("etcd.yaml", "a.yaml"), ("etcd.yml", "etcd.yml.bak")])
def test_a_second_manifest_is_a_copy(tmp_path: Path, original: str, stray_copy: str) -> None:
    """etcd.yaml counts if it exists, and otherwise the first of etcd's manifests. The other one is a stray copy."""
    files = Host(tmp_path, {original: ETCD, stray_copy: ETCD}).read()
    assert manifest_files.find_copies(files, manifest_files.programs_by_name(files)) == {stray_copy: "etcd"}


@pytest.mark.parametrize("name", UNUSUAL_NAMES)
def test_a_manifest_is_parked_and_returns_under_its_own_name(tmp_path: Path, name: str) -> None:
    host = Host(tmp_path, {name: ETCD})
    host.run(scripts.SAVE, "etcd.yaml")
    host.park_etcd()
    assert host.files() == {}
    host.run(scripts.UNSAVE, "etcd.yaml")  # must not remove the saved copy while it is the only one
    host.start_etcd()
    assert host.files() == {name: ETCD}
    host.run(scripts.IN_PLACE, "etcd.yaml")  # fails unless the manifest equals its saved copy
    host.run(scripts.UNSAVE, "etcd.yaml")  # now the saved copy is removed
    host.run(scripts.MANIFESTS_PRESENT, "etcd.yaml")  # fails unless the manifest is in place
    assert not (host.saved / "etcd.yaml").exists()


def test_a_manifest_that_an_earlier_release_parked_returns_under_kubeadms_name(tmp_path: Path) -> None:
    """An earlier release did not record the manifest's own name beside the saved copy."""
    host = Host(tmp_path, {})
    host.saved.mkdir()
    (host.saved / "etcd.yaml").write_text(ETCD)
    host.start_etcd()
    assert host.files() == {"etcd.yaml": ETCD}


def test_an_edit_and_a_new_name_during_a_run_are_noticed(tmp_path: Path) -> None:
    host = Host(tmp_path, {"my etcd": ETCD})
    host.run(scripts.SAVE, "etcd.yaml")
    assert not host.run(scripts.UNCHANGED, "etcd.yaml")  # it prints the manifests that have changed
    (host.live / "my etcd").write_text(FORMS["path"])
    (manifest,) = parse_manifests("m1", Result(0, host.run(scripts.READ_WITH_COPIES, "etcd.yaml")))
    assert (manifest.is_changed, manifest.shown_name) == (True, "my etcd")
    (host.live / "my etcd").rename(host.live / "etcd.yml")
    assert "etcd.yml" in host.run(scripts.UNCHANGED, "etcd.yaml")


@pytest.mark.parametrize("name", ["etcd.yaml", "my etcd"])
def test_the_commands_to_paste_keep_the_name(tmp_path: Path, name: str) -> None:
    """`by_hand` returns the shell commands that are printed for a user who does a step by hand."""
    host = Host(tmp_path, {name: ETCD})
    node = replace(PLAN.nodes[0], services=("etcd",), paths=Paths(manifests=str(host.live), workspace=str(tmp_path)))
    target = Target(PLAN, RunInputs(run="run"), node)
    host.run(scripts.SAVE, "etcd.yaml")
    for put_back in (by_hand.start(target), by_hand.restore_manifests(target, ["etcd.yaml"])):
        sh("\n".join(["crictl() { :; }", *by_hand.stop(target)]))
        assert host.files() == {}
        sh("\n".join(put_back))
        assert host.files() == {name: ETCD}


def test_a_fence_and_its_undo_keep_the_name(tmp_path: Path) -> None:
    host = Host(tmp_path, {"store": ETCD})
    host.run(repair_scripts.HIDE, tmp_path / "no-holders", "etcd.yaml")
    host.park_etcd()
    assert host.files() == {".store.fenced": ETCD}
    assert host_config.from_manifests(host.read(), "/live").fenced
    sh(fence.LIFT_SCRIPT, host.live, tmp_path, host.saved, tmp_path)
    assert host.files() == {"store": ETCD}


def test_a_removed_member_is_added_again_under_its_name(tmp_path: Path) -> None:
    host = Host(tmp_path, {"store": ETCD})
    host.run(repair_scripts.KEEP, "", "etcd.yaml")
    host.park_etcd()
    host.run(repair_scripts.RETIRE)
    assert host.files() == {".store.removed": ETCD}
    host.saved = tmp_path / "later/manifests"  # a later run adds the member again
    host.run(repair_scripts.KEEP, "", "etcd.yaml")
    host.start_etcd("later", lift_fence=True)
    sh(repair_scripts.FORGET_RETIRED, host.live, "etcd.yaml")
    assert host.files() == {"store": ETCD}


def test_a_reverted_manifest_gets_the_name_of_the_file_that_it_replaces(tmp_path: Path) -> None:
    """A repair reverts etcd's manifest to an older version, here etcd.yml. The name in use stays the same."""
    host = Host(tmp_path, {"store": ETCD})
    (tmp_path / "etcd.yml").write_text(FORMS["path"])
    # Stage the older version for a host with stacked etcd, and save the current one. "true" is a no-op command.
    sh(exchange.STAGE_SCRIPT, host.live, host.saved.parent, "stacked", tmp_path, "etcd")
    sh(exchange.IF_RESTARTS_SCRIPT, scripts.SAVE, host.live, host.saved, "etcd", "true")
    host.park_etcd()
    host.saved = host.saved.parent / exchange.FORMER  # where the older version was staged
    host.start_etcd()
    assert host.files() == {"store": FORMS["path"]}


@pytest.mark.parametrize("name", UNUSUAL_NAMES)
def test_a_bundle_stores_the_manifest_under_kubeadms_name(name: str) -> None:
    """A bundle is the archive of keys and manifests that is stored beside a snapshot."""
    (file,) = capture.original_manifests([File(f"/live/{name}", ETCD.encode())], [])
    assert file.path == "/live/etcd.yaml"


@pytest.mark.parametrize("name", ["etcd.yaml", "store"])
def test_a_stray_copy_does_not_hide_a_fence(tmp_path: Path, name: str) -> None:
    files = Host(tmp_path, {f".{name}.fenced": ETCD, f"{name}.bak": ETCD}).read()
    assert host_config.from_manifests(files, "/live").fenced
    assert manifest_files.find_copies(files, manifest_files.programs_by_name(files)) == {f"{name}.bak": "etcd"}


@pytest.mark.parametrize(
    ("names", "is_used"),
    [
        (["my store.json"], True),
        (["etcd.yml", "etcd.yml.bak"], True),
        (["etcd.yaml.bak"], False),
        (["a.yaml", "b.yaml"], False),
    ],
)
def test_a_moved_manifest_is_used_unless_it_may_be_an_old_copy(tmp_path: Path, names: list[str], is_used: bool) -> None:
    """Somebody has moved the manifest to another directory. A file there is used only if the choice is unambiguous."""
    host = Host(tmp_path, {"events.yaml": OTHER_PODS["events"], **dict.fromkeys(names, ETCD)})
    functions = shell.load(shell.__file__, "find_manifest") + shell.load(setup.__file__, "only_etcd_manifest")
    found = host.run(f'{functions}\nonly_etcd_manifest "$1"').splitlines()
    assert found == ([f"{host.live}/{names[0]}"] if is_used else [])
