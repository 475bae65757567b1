"""The scripts that move a host's data, manifests, units and certificates lose the page cache. Needs root, but no lab.

The power fails before each `sync` of a script, which is then repeated, and must leave what it leaves without a cut. It
fails again after the script, whose result must last. Each place has its own file system, so no sync covers another.
"""

import fcntl
import gzip
import hashlib
import itertools
import os
import re
import signal
import subprocess
from pathlib import Path

import pytest

import runbook
from runbook.base.files import replace_file
from runbook.base.shell import load
from runbook.control_plane.supervisors.kubeadm.scripts import MAKE_WAY
from runbook.control_plane.supervisors.static_pods import scripts as pods
from runbook.control_plane.supervisors.static_pods.blank_host import ISSUE_FILES, UNISSUE
from runbook.control_plane.supervisors.systemd import scripts as systemd
from runbook.hosts.programs.repair_files import UNRENEW_SCRIPT
from runbook.repair.scripts import BRING_BACK, REISSUE, RENEW
from tests.lab.faults.loop_disk import MKFS, LoopDisk, Loss, NotOurs, cut_power, with_own_mounts

pytestmark = pytest.mark.long
RESTORE, REPAIR, PODS = "restore/scripts", "repair/scripts", "control_plane/supervisors/static_pods"
SYNC = """#!/bin/sh
read -r left < "$0.left"
echo $((left - 1)) > "$0.left"
[ "$left" != 0 ] || kill -9 0
PATH=${PATH#*:} exec sync "$@"
"""
"""Kills the script, which has a session of its own, after so many calls."""
SYSTEMCTL = """#!/bin/sh
case $1 in
  is-active) echo inactive ;;
  show) printf '%s\\n' LoadState=loaded ActiveState=active "FragmentPath=$PWD/etc/system/etcd.service" ;;
esac
"""
"""Knows one unit, which stops at once. The scripts must never reach this machine's systemd."""
FILES = """mkdir -p etc/manifests data/etcd/member/snap wal/wal var/runs/r
echo old > data/etcd/member/snap/db; echo old > wal/wal/0.wal; echo old > wal/wal/1.wal
echo pod > etc/manifests/etcd.yaml; echo old > etc/a.crt
chmod 700 data/etcd/member; chmod 600 etc/a.crt; chown -R 7:7 data/etcd wal/wal etc/a.crt"""
ETCDUTL = """mkdir -p /proc/self/fd/7/data/member/snap /proc/self/fd/8/data
echo new > /proc/self/fd/7/data/member/snap/db; echo new > /proc/self/fd/8/data/0.wal"""
ETCDCTL = """#!/bin/sh
case $4 in
  endpoint) echo '{"raftAppliedIndex":9}' ;;
  member) echo '{"ID":1}' ;;
  snapshot) cat data/member/snap/db > "$6"; sync -f . ;;
esac
"""
KUBEADM = """#!/bin/sh
case $3 in
  certs) echo issued > etc/pki/apiserver.key ;;
  kubeconfig) echo issued > "etc/$4.conf" ;;
  kubelet-start) echo issued > data/kubelet/config.yaml ;;
esac
"""
VARYING = ("lock", "swapped")
"""Files with a time or an inode number."""
PEM = re.compile(rb"-----BEGIN ([A-Z ]+)-----\n[\w+/=\n]+-----END \1-----\n")
PKI = """mkdir -p etc/pki/etcd
request() { openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes "$@" 2> /dev/null; }
(cd etc/pki/etcd; request -subj /CN=ca -days 900 -keyout ca.key -out ca.crt
request -subj /CN=m1 -days 1 -CA ca.crt -CAkey ca.key -keyout peer.key -out peer.crt)"""


def script(*names):
    paths = (Path(runbook.__file__).parent / name for name in names)
    return "".join(load(str(path), path.name) for path in paths)


class Host:
    def __init__(self, home, kind, loss):
        self.home, self.loss = home, loss
        self.disks = [LoopDisk(home / name, kind) for name in ("etc", "var", "data", "wal")]
        self.manifests, self.data, self.wal = home / "etc/manifests", home / "data/etcd", home / "wal/wal"
        self.run = home / "var/runs/r"
        self.first_pems = set()
        (home / "bin").mkdir()
        self.install(sync=SYNC, systemctl=SYSTEMCTL)
        self.prepare(FILES)

    def install(self, **programs):
        for name, text in programs.items():
            (self.home / "bin" / name).write_text(text)
            (self.home / "bin" / name).chmod(0o755)

    def prepare(self, text):
        """Make a change that no cut takes back."""
        subprocess.run(["sh", "-ec", f"{text}\nsync -f etc var data wal"], cwd=self.home, check=True)

    def files(self, scratch=()):
        found = {}
        for path in (path for disk in self.disks for path in disk.point.rglob("*")):
            if any(map(path.is_relative_to, scratch)):
                continue
            seen, content = path.lstat(), path.read_bytes() if path.is_file() else None
            content = content.endswith(b"\n") if path.name in VARYING else content
            if path.suffix in (".crt", ".key") and content not in self.first_pems:
                content = PEM.sub(rb"a new \1", content)  # each attempt makes another
            found[str(path.relative_to(self.home))] = oct(seen.st_mode), seen.st_uid, seen.st_gid, content
        return found

    def ends(self, text, arguments, syncs=-1):
        """Run a script. Return False if it was killed, because it wanted more than so many syncs."""
        (self.home / "bin/sync.left").write_text(f"{syncs}\n")
        env = {**os.environ, "PATH": f"{self.home}/bin:{os.environ['PATH']}"}
        argv = ["sh", "-c", text.replace("/var/lib/kubelet", f"{self.home}/data/kubelet"), "sh", *arguments]
        done = subprocess.run(argv, env=env, cwd=self.home, capture_output=True, start_new_session=True, check=False)
        assert done.returncode in (0, -signal.SIGKILL), done.stderr
        return done.returncode == 0

    def step(self, text, *arguments, first=None, scratch=()):
        """``first``: the earlier commands of its step, which are repeated too.

        ``scratch``: what the script writes or removes without a sync. Nothing relies on it, and `finish` removes it.
        """

        def attempt(syncs=-1):
            if first:
                first()
            return self.ends(text, arguments, syncs)

        self.prepare("tar -cf before.tar etc var data wal")
        assert attempt()
        wanted = self.files(scratch)
        for syncs in itertools.count():
            self.prepare("find etc var data wal -mindepth 1 -delete; tar -xf before.tar")
            if not (is_whole := attempt(syncs)):
                cut_power(self.disks, self.loss)
                assert attempt()
            cut_power(self.disks, self.loss)
            assert self.files(scratch) == wanted, f"after {syncs} syncs of …{text[-200:]!r}"
            if is_whole:
                return

    def has(self, word, *paths):
        assert [path.read_text() for path in paths] == [f"{word}\n"] * len(paths)

    def serves(self, word):
        self.has(word, self.data / "member/snap/db", self.wal / "0.wal")
        assert (self.data / "member/snap/db").stat().st_uid == 7


def restore_and_rollback(h):
    lock, places, sha256 = h.home / "var/lock", (h.data, h.wal, "r"), hashlib.sha256(b"new\n").hexdigest()
    h.prepare("rm -r var/runs")
    before = h.files()
    h.step(script(f"{RESTORE}/make_dir"), h.run, h.run / "commands")
    h.step(script(f"{RESTORE}/lock"), lock, "r", "me", h.run, "v1")
    h.prepare("echo new > var/runs/r/snapshot.db")
    h.step(script(f"{RESTORE}/restore"), h.run, *places, sha256, "keep", "sh", "-ec", ETCDUTL)
    h.step(script(f"{RESTORE}/swap"), *places, h.run)
    h.serves("new")
    h.has("old", h.data / ".r.old/member/snap/db", h.wal / ".r.old/1.wal")
    h.step(script(f"{RESTORE}/mark"), h.run / "step.done")
    h.step(script(f"{RESTORE}/swap_back"), *places, h.run, scratch=[h.wal / ".r.old"])
    h.serves("old")
    h.has("new", h.data / ".r.discarded/member/snap/db", h.wal / ".r.discarded/0.wal")
    h.step(script(f"{RESTORE}/unrestore"), h.run, *places)
    h.step(script(f"{RESTORE}/unlock"), lock, "r")
    h.step(script(f"{RESTORE}/sweep"), *places, h.run, "", ".r.discarded r.manifests")
    assert h.files() == before


def new_directory(h):
    """The story above cuts the scripts that both strategies share."""
    new, staging = h.home / "data/etcd-r", h.home / "data/.r.new"
    places, sha256 = (staging, h.wal, "r"), hashlib.sha256(b"new\n").hexdigest()

    def move(action):
        draft = h.run / "blocker"  # it is written anew before each use
        h.step(script(f"{RESTORE}/move_directory"), action, h.data, new, new, "r", h.run, scratch=[draft])

    h.prepare("echo new > var/runs/r/snapshot.db")
    move("stage")
    move("unstage")
    assert not staging.exists()
    move("stage")
    assert h.ends(script(f"{RESTORE}/restore"), (h.run, *places, sha256, "keep", "sh", "-ec", ETCDUTL))
    move("retire")
    assert str(new) in (h.data / "member" if h.data.is_symlink() else h.data).read_text()
    assert h.ends(script(f"{RESTORE}/swap"), (*places, h.run))
    move("enter")
    h.has("new", new / "member/snap/db", h.wal / "0.wal")
    h.has("old", h.home / "data/.r.old/member/snap/db")
    move("leave")
    assert h.ends(script(f"{RESTORE}/swap_back"), (*places, h.run))
    move("unretire")
    h.serves("old")
    h.has("new", staging / ".r.discarded/member/snap/db")


def new_directory_beside_a_link(h):
    h.prepare("mv data/etcd etc/elsewhere; ln -s ../etc/elsewhere data/etcd")
    new_directory(h)


def units(h):
    system, saved, fenced, unit = h.home / "etc/system", h.run / "units", h.run / "fenced", "etcd.service"
    hold, fence = (system / f"{unit}.d/zz-{name}.conf" for name in ("runbook", "runbook-fence"))
    stop = (system, saved, h.run, "r", "5", "10", unit)
    h.prepare("mkdir etc/system; echo 'etcd --force-new-cluster' > etc/system/etcd.service")
    h.step(systemd.SAVE, system, saved, unit)
    h.step(systemd.STOP, *stop)
    assert f"ConditionPathExists=!{hold}" in hold.read_text()
    h.step(systemd.EDIT, system, saved, unit, "")
    h.has("etcd --force-new-cluster=false", system / unit)
    h.has("etcd --force-new-cluster", Path(f"{saved}/{unit}.before{system}/{unit}"))
    h.step(systemd.START, system, saved, h.run, "", "", unit)
    assert not hold.parent.exists()

    h.step(systemd.FENCE, system, fenced, "5", "10", unit)
    assert h.ends(systemd.STOP, stop)
    h.step(systemd.START, system, saved, "", "", "lift", unit)
    assert not fence.exists()
    assert h.ends(systemd.STOP, stop)
    h.step(systemd.PUT_BACK, system, saved, h.run, "", "", unit)
    assert f"ConditionPathExists=!{fence}" in fence.read_text()
    h.step(script("control_plane/supervisors/fence/lift"), "", system, fenced, saved)
    assert not fence.exists()

    assert h.ends(systemd.STOP, stop)
    h.step(systemd.RETIRE, system, saved, unit)
    h.step(systemd.KEEP, system, h.run / "later", unit)
    assert (h.run / f"later/.{unit}.retired").exists()
    h.prepare("echo corrected > etc/system/etcd.service")
    checked = hashlib.sha256(f"# {system / unit}\ncorrected\n\n".encode()).hexdigest()
    h.step(systemd.ACCEPT, system, saved, checked, unit, scratch=[saved / f"{unit}.2"])  # a repetition adds a copy
    h.has("corrected", Path(f"{saved}/.{unit}.files{system}/{unit}"))


def data_of_a_replaced_member(h):
    old = h.data / ".r.1.old"
    set_aside = script("base/name_hidden_directories", f"{REPAIR}/move_log", f"{REPAIR}/set_aside")
    h.step(set_aside, h.data, h.wal, old, h.run / "aside")
    h.has("old", old / "member/snap/db", old / "wal/0.wal", old / "wal/1.wal")
    h.prepare("mkdir data/etcd/member; echo learner > wal/wal/0.wal")
    h.step(BRING_BACK, h.data, h.wal, old, h.run / "aside")
    h.serves("old")
    h.has("learner", h.data / ".r.1.old.discarded/wal/0.wal")


def manifests(h):
    saved, fenced, none = h.run / "manifests", h.run / "fenced", h.home / "none"
    h.step(script(f"{PODS}/scripts/save"), h.manifests, saved, "etcd.yaml")
    h.step(script(f"{PODS}/scripts/park"), h.manifests, saved, "", "etcd")
    assert list(h.manifests.iterdir()) == []
    h.step(script(f"{PODS}/repair_scripts/retire"), h.manifests, saved)
    h.step(script(f"{PODS}/scripts/start"), h.manifests, saved, "r", "", "", "etcd")
    h.step(script(f"{PODS}/repair_scripts/hide"), h.manifests, fenced, none, "etcd.yaml")
    h.step(script(f"{PODS}/scripts/park"), h.manifests, fenced, "", "etcd")
    h.step(script("control_plane/supervisors/fence/lift"), h.manifests, none, fenced, saved)
    h.has("pod", h.manifests / "etcd.yaml", h.manifests / ".etcd.yaml.removed")


def dead_control_plane(h):
    """A manifest that came back after the stop would start its pod while the data moves."""
    saved, names = h.run / "manifests", ("kube-apiserver", "kube-controller-manager", "kube-scheduler")
    files = [f"{name}.yaml" for name in ("etcd", *names)]
    parts = (":", pods.PARK, pods.AWAIT_STOPPED, pods.END_PODS, pods.REMOVE_EXITED)  # no logs of this machine are kept
    notes = [h.run / name for name in ("kubelet-refuses", "no-etcd")]
    boot = Path("/proc/sys/kernel/random/boot_id").read_text().strip()
    notes += [h.run / f"{name}.stopping.{boot}" for name in ("etcd", *names)]  # they count only until a reboot
    h.install(crictl="#!/bin/sh\n")
    h.prepare("\n".join(f"echo pod > etc/manifests/{file}" for file in files))
    h.step(pods.SAVE, h.manifests, saved, *files)
    words = (*parts, h.manifests, saved, "5", "--and-dead-etcd", *names)
    h.step(pods.STOP, *words, first=(h.run / "no-etcd").touch, scratch=notes)
    assert list(h.manifests.iterdir()) == []
    h.step(pods.START, h.manifests, saved, "r", "", "", "etcd", *names, scratch=notes)
    h.has("pod", *(h.manifests / file for file in files))


def edits(h):
    file, copy, edited, kept = h.manifests / "etcd.yaml", h.run / "edit.old", h.run / "edit.new", h.run / "first"

    def begin():
        assert h.ends(script("hosts/programs/begin_edit"), (file, copy))
        edited.write_text("edited\n")

    h.step(script("hosts/programs/begin_edit"), file, copy)
    h.has("pod", copy)
    h.step(script("hosts/programs/end_edit"), file, copy, edited, kept, first=begin, scratch=(copy, edited))
    h.has("edited", file)
    h.has("pod", kept)
    fetch = script("restore/fresh_hosts/patiently", "restore/moving/fetch_config_maps")
    h.step(fetch, "5", h.run / "maps", "a/b", "sh", "-c", "echo map")
    h.has("map", h.run / "maps/b")


def certificates(h):
    file, kept = h.home / "etc/a.crt", h.run / "old"
    h.step(
        script("hosts/programs/replace_file") + 'set -e; keep_in "$1" "$2"; echo new | replace_file "$2"', kept, file
    )
    h.has("new", file)
    h.has("old", Path(f"{kept}{file}"))
    h.step(script("control_plane/supervisors/kubeadm/put_back"), h.run / "bundle", kept)
    h.has("old", file)


def renewal_and_reissue(h):
    h.prepare(PKI)
    pki, kept, work = h.home / "etc/pki/etcd", h.run / "old", h.run / "work"
    peer, ca = pki / "peer.crt", pki / "ca.crt"
    h.first_pems, first = {file.read_bytes() for file in pki.iterdir()}, peer.read_bytes()
    h.step(RENEW, pki, pki.parent, h.home / "etc", kept, h.run / "kubelet")
    assert Path(f"{kept}{peer}").read_bytes() == first != peer.read_bytes()
    h.prepare("touch var/runs/r/renewed")
    h.step(UNRENEW_SCRIPT, kept, h.run / "renewed")
    assert peer.read_bytes() == first

    def order():
        work.mkdir(exist_ok=True)
        rows = [f"pair\t{file}\t{ca}\t{pki}/ca.key\t/CN=m1\tserverAuth\n" for file in (peer, pki / "server.crt")]
        (work / "orders").write_text("".join([f"authority\t{ca}\t{ca}\n", *rows]))

    h.step(REISSUE, work, h.run / "replaced", ca, first=order)
    assert Path(f"{h.run}/replaced{peer}").read_bytes() == first != peer.read_bytes()


def other_manifests(h):
    saved = h.run / "manifests"
    h.prepare("echo former > data/etcd.yaml; cp -a etc/manifests var/runs/r; echo mended > etc/manifests/etcd.yaml")
    h.step(
        script("control_plane/supervisors/kubeadm/reverting/stage"),
        h.manifests,
        h.run,
        "stacked",
        h.home / "data",
        "etcd",
    )
    h.has("former", h.run / "former/etcd.yaml")
    checked, second = hashlib.sha256(b"mended\n").hexdigest(), saved / "etcd.yaml.2"  # a repetition adds a copy
    h.step(script(f"{PODS}/scripts/accept"), h.manifests, saved, checked, "etcd.yaml", scratch=[second])
    h.has("mended", saved / "etcd.yaml")
    h.has("pod", saved / "etcd.yaml.1")


def kept_snapshots(h):
    h.step(script(f"{REPAIR}/keep_history"), h.run / "history.db", h.data / "member/snap/db", "false")
    h.prepare("touch var/runs/r/served")
    etcdctl = ("sh", "-c", 'echo old > "$0"')
    h.step(script(f"{RESTORE}/keep_discarded"), h.run / "served", h.run / "discarded.db", *etcdctl)
    h.has("old", h.run / "history.db", h.run / "discarded.db")


def snapshot_of_old_data(h):
    """The stand-in for etcd ends at once. The copy that it reads has every Secret, and must not come back."""
    work, snapshot = h.data / ".r.source", h.run / "source.db"
    h.install(etcdctl=ETCDCTL)
    before = h.files()
    words = (h.data, h.wal, work, snapshot, "true", "etcdctl", "9", "0", "0.wal", "4", "record", "", "9", "yes")
    h.step(script(f"{RESTORE}/take_source"), *words)
    h.has("old", snapshot)
    h.prepare("cp -a data/etcd/member data/etcd/.r.source")
    h.step(script(f"{RESTORE}/untake"), work, snapshot)
    assert h.files() == before


def new_machine(h):
    pack, work, kept, file = h.run / "pack", h.run / "issued", h.run / "in-the-way", h.home / "etc/a.crt"
    places = (h.manifests, h.home / "etc/pki/etcd", h.home / "etc/pki", h.home / "etc")

    def upload():
        files = (("manifest", "etcd.yaml"), ("manifest", "vip.yaml"), ("config", "kubeadm.yaml"), ("644", file))
        replace_file(pack, "".join(f"{kind} :bmV3Cg== {path}\n" for kind, path in files).encode())

    h.install(kubeadm=KUBEADM)
    h.prepare("rm etc/manifests/*; mkdir etc/pki data/kubelet; touch data/kubelet/theirs")
    h.step(script("control_plane/supervisors/kubeadm/note_kubelet"), h.run / "note")
    h.has("theirs", h.run / "note")
    before = h.files()
    h.step(MAKE_WAY, *places, pack, work, kept, file, h.manifests / "vip.yaml", first=upload)
    h.step(ISSUE_FILES, *places, pack, work, first=upload, scratch=[work / "wanted"])
    h.has("new", file, h.manifests / ".etcd.yaml.removed")
    h.step(script(f"{PODS}/blank_host/configure_kubelet"), work, work / "was-stopped")
    h.has("issued", h.home / "etc/admin.conf", h.home / "data/kubelet/config.yaml")
    h.step(script(f"{PODS}/blank_host/blank_host", f"{PODS}/blank_host/start_others"), *places)
    h.has("new", h.manifests / "vip.yaml")
    h.prepare("rm etc/manifests/vip.yaml")
    h.step(UNISSUE, pack, work, h.run / "manifests", h.manifests)
    h.step(script("control_plane/supervisors/kubeadm/put_back"), h.run / "bundle", kept)
    assert h.files() == before


def undelete(h):
    """This kubectl answers a repeated request like the first, so only the run's records are judged."""
    objects = b"needs\tstatus\tb\nend\nbody\ta\texact\ta\nbody\tb\texact\tb\n"
    replace_file(h.run / "objects.gz", gzip.compress(objects))
    replace_file(h.run / "list", b"1\ta\texact\n2\tb\texact\n")
    kubectl = ("sh", "-c", '{ cat; [ "$0" = create ] || echo b; } | sed "s/$/\tuid/"')
    drafts = [
        h.run / name
        for name in ("needs", "wanted", "present", "open", "to_create", "left", "refusals", "sending", "unsure")
    ]
    h.step(script("revert/apply/create"), h.run, "list", "0", *kubectl, scratch=drafts)
    h.has("a\tuid\nb\tuid", h.run / "created")
    h.has("b\tuid", h.run / "done.status")


def file_on_this_machine(h):
    replace_file(h.home / "etc/a.crt", b"new\n")
    cut_power(h.disks, h.loss)
    h.has("new", h.home / "etc/a.crt")


STORIES = (
    snapshot_of_old_data,
    new_machine,
    undelete,
    file_on_this_machine,
    restore_and_rollback,
    new_directory,
    new_directory_beside_a_link,
    units,
    data_of_a_replaced_member,
    manifests,
    dead_control_plane,
    edits,
    certificates,
    renewal_and_reissue,
    other_manifests,
    kept_snapshots,
)


@pytest.fixture(autouse=True)
def _no_images_are_left(tmp_path):
    yield
    for image in tmp_path.glob("*.img"):
        image.unlink()


@pytest.mark.parametrize("loss", Loss, ids=lambda loss: loss.name.lower())
@pytest.mark.parametrize("kind", MKFS)
@pytest.mark.gate("faults", most=6, only={"kind": "ext4", "loss": Loss.ALL})
@pytest.mark.gate("faults", most=6, only={"kind": "xfs", "loss": Loss.DATA})
class TestCuts:
    @pytest.mark.parametrize("story", STORIES)
    def test_the_scripts_survive_a_power_cut(self, story, kind, loss, tmp_path):
        with_own_mounts(lambda: story(Host(tmp_path, kind, loss)))

    def test_a_missing_sync_is_noticed(self, kind, loss, tmp_path):
        with pytest.raises(AssertionError, match="after 0 syncs"):
            with_own_mounts(lambda: Host(tmp_path, kind, loss).step("cp etc/a.crt var/copy"))


@pytest.mark.parametrize("mistake", ["unmounted", "never-mounted", "another-device", "another-image"])
@pytest.mark.gate("faults")
def test_the_guard_refuses_any_other_file_system(mistake, tmp_path, monkeypatch):
    """This never calls `cut_power`."""
    monkeypatch.delattr(fcntl, "ioctl")

    def ask():
        ours, other = (LoopDisk(tmp_path / name, "ext4") for name in ("ours", "other"))
        with ours.opened() as descriptor:
            assert os.fstat(descriptor).st_dev != tmp_path.stat().st_dev
        ours.unmount()
        if mistake in ("another-device", "another-image"):
            ours.point = other.point
        if mistake in ("never-mounted", "another-image"):
            ours.device = ours.point.stat().st_dev
        with pytest.raises(NotOurs), ours.opened():
            pass

    with_own_mounts(ask)
