"""``init``'s scripts by a real ``sh``, on crafted directories in the place of a host's; and what is made of answers."""

import base64
import os
import re
import subprocess
from pathlib import Path

import pytest

from runbook.control_plane.facts.discovering import data, setup
from runbook.control_plane.facts.records.setup import FileStat, HostSetup
from runbook.control_plane.supervisors.static_pods import manifest_files
from runbook.hosts.programs import distributions, member_database, mounts, tools
from runbook.plan.plan import Paths
from runbook.plan.step import Result
from runbook.snapshots.sources.copies.search import SEARCH_SCRIPT, Hit, Listing
from tests.support.discovered_hosts import Machine, seen_of, setup_of
from tests.support.golden import golden
from tests.support.healthy_cluster import DB, NODES, four_manifests
from tests.support.local_copies import arguments

ETCD = four_manifests(NODES[0])["etcd.yaml"] or ""


@pytest.fixture
def host(tmp_path: Path) -> Path:
    """A host's root directory, as far as it is looked at."""
    for name in ("etc/kubernetes/manifests", "var/lib/kubelet", "root", "tmp", "proc", "usr/local/bin"):
        (tmp_path / name).mkdir(parents=True)
    (tmp_path / "sbin").mkdir()
    (tmp_path / "sbin/sshd").write_text(f"#!/bin/sh\necho 'port 22'; echo 'hostkey {tmp_path}/etc/ssh/own key'\n")
    (tmp_path / "sbin/sshd").chmod(0o755)
    return tmp_path


def sh(root: Path, text: str, *words: str) -> Result:
    """The script as it is, with the absolute paths of the host below ``root``."""
    text = re.sub(r"(?<=[ =])(?=/(etc|var/lib/kubelet|root|tmp|proc|opt|usr/local/bin)/)", str(root), text)
    env = os.environ | {"PATH": f"{root}/sbin:{os.environ['PATH']}"}
    done = subprocess.run(["sh", "-c", text, "runbook", *words], capture_output=True, text=True, check=False, env=env)
    return Result(done.returncode, done.stdout, done.stderr)


def look(root: Path, signs: str = "") -> HostSetup:
    def answer(command):
        text, _, *words = command.argv[2:]
        if text != setup.READ_SETUP:
            return sh(root, text, *words) if text == manifest_files.READ_SCRIPT else Result(0)
        return sh(root, text.replace("$(id -u)", "0").replace("/run/systemd", f"{root}/run"), signs, *words[1:])

    found = setup_of(answer, Paths(manifests=f"{root}/etc/kubernetes/manifests"))
    assert not found.why_silent
    return found


def test_the_manifests_are_read_where_the_kubelet_is_told(host: Path) -> None:
    (host / "var/lib/kubelet/config.yaml").write_text(f'kind: X\nstaticPodPath: "{host}/pods"  # moved\n')
    (host / "pods").mkdir()
    (host / "pods/etcd.yaml").write_text(ETCD)
    found = look(host)
    assert found.paths.manifests == f"{host}/pods"
    assert found.kubelet_config == f"{host}/var/lib/kubelet/config.yaml"
    assert found.name == "m1"


@pytest.mark.slow
@pytest.mark.parametrize(
    "text",
    [
        "staticPodPath: '{0}'\n# staticPodPath: /old\n",
        '{{"kind": "X", "staticPodPath": "{0}", "x": 1}}\n',
        '{{\n  "staticPodPath": "{0}"\n}}',
    ],
)
@pytest.mark.parametrize(
    "words", ["--config={0}", "--config\0{0}", "--config=/nowhere\0--config\0{0}", "--v=2\0--config\0{0}"]
)
def test_every_form_of_the_kubelets_configuration_is_read(host: Path, text: str, words: str) -> None:
    (host / "proc/77").mkdir()
    (host / "proc/77/comm").write_text("kubelet\n")
    (host / "other.yaml").write_text(text.format(host / "pods"))
    (host / "proc/77/cmdline").write_text("/usr/bin/kubelet\0" + words.format(host / "other.yaml") + "\0--v=2\0")
    assert look(host).paths.manifests == f"{host}/pods"
    (host / "proc/77/cmdline").write_text(f"/usr/bin/kubelet\0--pod-manifest-path\0{host}/more\0--v=2\0")
    assert look(host).paths.manifests == f"{host}/more"


def test_the_unit_of_a_stopped_kubelet_names_its_configuration(host: Path) -> None:
    (host / "other.yaml").write_text(f"staticPodPath: {host}/pods\n")
    unit = f"ExecStart={{ path=/bin/kubelet ; argv[]=kubelet --config={host}/other.yaml ; }}"
    (host / "sbin/systemctl").write_text(f"#!/bin/sh\necho '{unit}'\n")
    (host / "sbin/systemctl").chmod(0o755)
    assert look(host).paths.manifests == f"{host}/pods"


def test_the_running_kubelets_own_words_come_first(host: Path) -> None:
    (host / "proc/77").mkdir()
    (host / "proc/77/comm").write_text("kubelet\n")
    (host / "other.yaml").write_text(f"staticPodPath: {host}/pods/\n")
    (host / "proc/77/cmdline").write_text(f"/usr/bin/kubelet\0--config={host}/other.yaml\0--v=2\0")
    (host / "proc/9").mkdir()
    assert look(host).paths.manifests == f"{host}/pods"


@pytest.mark.slow
def test_without_any_config_kubeadms_own_place_is_looked_at(host: Path) -> None:
    found = look(host)
    assert found.paths.manifests == f"{host}/etc/kubernetes/manifests"
    assert not found.kubelet_config
    assert not found.manifests
    (host / "etc/kubernetes/manifests").rmdir()
    assert look(host).why_unusable


@pytest.mark.usefixtures("kubectl")
def test_the_cluster_name_is_read_from_the_kubeconfig_without_its_key(host: Path) -> None:
    text = "clusters:\n- cluster:\n    server: https://x:6443\n  name: eu-1\ncontexts:\n- context: {}\n"
    text += "  name: admin\nusers:\n- user:\n    client-key-data: S3CRETAA\n"
    (host / "etc/kubernetes/admin.conf").write_text(text)
    assert "S3CRET" not in sh(host, setup.READ_SETUP, "", str(host)).out
    found = look(host)
    assert (found.cluster_name, found.kubeconfig) == ("eu-1", f"{host}/etc/kubernetes/admin.conf")


@pytest.mark.slow
def test_moved_manifests_and_files_of_other_distributions_are_found(host: Path) -> None:
    assert look(host).member is None
    (host / "tmp/saved").mkdir()
    (host / "tmp/saved/etcd.yaml").write_text(re.sub("path: (/.*)", rf'path: "{host}\1"', ETCD))
    (host / "var/lib/etcd").mkdir()
    assert look(host).member is None, "left over from before a `kubeadm reset`"
    (host / "var/lib/etcd/db").touch()
    found = look(host, f"{host}/root|{host}/nothing")
    assert found.config.moved_to == f"{host}/tmp/saved/etcd.yaml"
    assert found.distribution_files == (f"{host}/root",)
    assert found.member
    assert found.member.flag("name") == "m1"
    (host / "etc/kubernetes/manifests/etcd.yaml").write_text(ETCD)
    assert not look(host).config.moved_to


@pytest.mark.parametrize("out", ["", "garbage", "uid 0\n", "\x00\x01end\n", "end\n"])
def test_a_host_with_an_unreadable_answer_counts_as_silent(out: str) -> None:
    assert setup_of(lambda _: Result(0, out)).why_silent


def test_an_invalid_manifest_that_was_moved_aside_names_no_member() -> None:
    for text in ("é", "!!", base64.b64encode(b"kind: Pad").decode(), base64.b64encode(b"\xff").decode()):
        found = seen_of([Machine("w1", words={"stray-text": text})])[0].setup
        assert not found.why_silent
        assert found.member is None


def test_a_listing_that_was_cut_off_is_told() -> None:
    said = {setup.READ_SETUP: "uid 0\nuid 1\nmanifests /m\nend\n", manifest_files.READ_SCRIPT: "file Zm9v\x1b[31m !!\n"}
    found = setup_of(lambda command: Result(0, said.get(command.argv[2], "")))
    assert not found.why_silent
    golden(found.why_unusable)


def test_manifests_that_were_not_read_in_time_are_not_missing() -> None:
    m1 = Machine("m1")
    assert setup_of(
        lambda command: Result(124) if manifest_files.READ_SCRIPT in command.argv else m1.answer(command)
    ).why_silent


def test_stat_reports_the_owner_mode_and_kind_of_each_path(tmp_path: Path) -> None:
    paths = (str(tmp_path), f"{tmp_path}/none", str(DB))
    found = data.parse_stats(paths, sh(tmp_path, data.STAT_SCRIPT, *paths))
    own = tmp_path.stat()
    here, none, db = (found[p] for p in paths)
    assert here
    assert db
    assert none is None
    assert (here.uid, here.gid, here.kind) == (own.st_uid, own.st_gid, "directory")
    assert (db.mode, db.kind) == ("600", "regular file")


def test_lines_that_are_not_stat_output_are_ignored() -> None:
    result = Result(0, "0 0 700 r r 5 directory\nrubbish\n-\n")
    assert data.parse_stats(("/a", "/b", "/c"), result) == {
        "/a": FileStat(0, 0, "700", "r:r", "directory"),
        "/c": None,
    }


def test_the_search_lists_snapshots_newest_first_and_skips_other_files(tmp_path: Path) -> None:
    for number in range(5):
        file = tmp_path / f"etcd {number}.db"
        file.write_bytes(bytes(20_000))
        subprocess.run(["touch", "-d", f"@{1000 + number}", file], check=True)
    for name in ("dpkg.status.1.gz", "etcd 4.db.sha256", "backup.log"):
        (tmp_path / name).touch()
    found = Listing.parse(
        sh(tmp_path, SEARCH_SCRIPT, *arguments("backups", places=[tmp_path, "/no/such/directory"]))
    ).backups()
    assert found == [Hit(f"{tmp_path}/etcd {n}.db", 20_000, 1000 + n) for n in (4, 3, 2, 1, 0)]


def test_the_search_for_snapshots_names_links_that_lead_to_nothing(tmp_path: Path) -> None:
    hiding = ["backup/2026/04", "backup/etcd 2.db", "backup/nfs", "backups"]
    for name in (*hiding, "backup/2026-04-09/etc/mtab", "backup/mysql-2026-04-01.sql.gz"):
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).symlink_to(tmp_path / "not mounted")
        os.utime(tmp_path / name, (1, 1), follow_symlinks=False)
    (tmp_path / "mount point").mkdir()
    (tmp_path / "backup/weekly").symlink_to(tmp_path / "mount point")
    (tmp_path / "backup/latest").symlink_to("2026-04-09")
    for number in range(50):
        (tmp_path / f"backup/etcd-{number}.db").touch()
    found = sh(tmp_path, SEARCH_SCRIPT, *arguments("backups", places=[f"{tmp_path}/backup*"], most=40))
    found = Result(found.code, found.out.replace(f"{tmp_path}/", "/"))
    assert Listing.parse(found).broken_links == sorted(f"/{name}" for name in (*hiding, "backup/weekly"))
    assert [one.path for one in Listing.parse(found).hits_of_kind("more")] == ["/backup"]


@pytest.mark.parametrize(
    ("point", "mounted", "is_named"),
    [
        ("/d/backup", "", True),
        ("/d", "", True),
        ("/d/backup/nfs", "", True),
        ("/d/backup", "/d/backup rw - autofs", True),
        ("/d/backup", "/d/backup rw - nfs4", False),
        ("/d/backup/nfs", "/d/backup/nfs rw - nfs4", False),
        ("/d/backup-of-mysql", "", False),
        ("/e/backup", "", False),
    ],
)
def test_the_search_for_snapshots_names_disks_that_are_not_mounted(host: Path, point, mounted, is_named) -> None:
    found = missing_disks(host, f"nas:/etcd {point} nfs nofail 0 0", mounted, "/d/backup")
    assert found == ([point] if is_named else [])


def test_on_a_node_every_mount_counts(host: Path) -> None:
    """Two shares of one server can look like a directory that is bound onto itself."""
    mounted = "/d rw - cifs\n2 1 8:1 /backup /d/backup rw - cifs"
    assert not missing_disks(host, "//nas/d/backup /d/backup cifs nofail 0 0", mounted, "/d/backup")


def missing_disks(host: Path, fstab: str, mounted: str, directory: str) -> list[str]:
    (host / "proc/self").mkdir(exist_ok=True)
    (host / "proc/self/mountinfo").write_text(f"1 1 8:1 / {mounted} source rw\n")
    (host / "etc/fstab").write_text(fstab)
    found = sh(host, SEARCH_SCRIPT.replace("root=''", f"root='{host}'"), *arguments("backups", places=[directory]))
    assert found.ok
    return [mount.point for mount in mounts.parse_unmounted(found)]


def test_the_scratch_disk_of_a_cloud_machine_is_not_missed(host: Path) -> None:
    assert not missing_disks(host, "/dev/sdb1 /mnt auto defaults,nofail,comment=cloudconfig 0 2", "", "/mnt/backup")
    assert missing_disks(host, "/dev/sdb1 /d auto defaults,nofail,comment=cloudconfig 0 2", "", "/d/backup") == ["/d"]


def test_a_mounted_disk_of_the_same_name_is_not_touched(host: Path) -> None:
    """Its server may be dead."""
    (host / "sbin/readlink").write_text(f'#!/bin/sh\necho "$3" >> {host}/touched; echo "$3"\n')
    (host / "sbin/readlink").chmod(0o755)
    (link := host / "backup").symlink_to("/d/backup")  # any other path needs no readlink
    assert not missing_disks(host, "nas:/ /e/backup nfs hard", "/e/backup rw - nfs4", str(link))
    assert set((host / "touched").read_text().split()) == {str(link)}


def test_the_search_for_snapshots_fails_without_awk(host: Path) -> None:
    (host / "sbin/awk").write_text("#!/bin/sh\nexit 127\n")
    (host / "sbin/awk").chmod(0o755)
    assert not sh(host, SEARCH_SCRIPT, *arguments("backups", places=[f"{host}/backup"])).ok


def test_a_database_names_its_members(tmp_path: Path) -> None:
    result = sh(tmp_path, member_database.NAMED, str(DB))
    members = [w for line in result.out.splitlines() if (w := member_database.parse_member(line))]
    assert members
    assert all(url.startswith("http") for w in members for url in w.peer_urls)
    assert sh(tmp_path, member_database.NAMED, "/no/such/file").out == ""


@pytest.mark.parametrize(
    "text", ["", "{}", "[]", '{"id":1,"peerURLs":["https://x:2380"]}', '{"name":"m1","peerURLs":[]}', '{"name":3}']
)
def test_a_member_without_a_name_or_a_url_is_ignored(text: str) -> None:
    assert member_database.parse_member(text) is None


FIELDS = {
    "default/known": r"k8s\x00\n\f\n\x02v1\x12\x06Secret\x12\x04 \"Lease\" : 7",
    "kube-system/certs": r"k8s\x00\n\f\n\x02v1\x12\x06Secret\x12bootstrap-token-abcdef\x1a",
    "kube-system/token": r"k8s\x00 bootstrap.kubernetes.io/token",
    "default/robot": r"k8s\x00 kubernetes.io/service-account-token",
    "default/release": r"k8s\x00 helm.sh/release.v1",
    "default/leased": "k8s",
    "prod/encrypted": r"k8s:enc:aescbc:v1:key1:\xff\xfe",
}
"""What ``etcdctl get -w fields`` prints as values."""


def test_the_names_of_secrets_are_read_from_the_output_of_etcdctl(tmp_path: Path) -> None:
    etcdctl = tmp_path / "etcdctl"
    printed = '"ClusterID" : 1\n"Revision" : 99\n'
    for at, (name, value) in enumerate(FIELDS.items(), 30):
        printed += f'"Key" : "/registry/secrets/{name}"\n"CreateRevision" : {at}\n"ModRevision" : 40\n"Version" : 1\n'
        printed += f'"Value" : "{value}"\n"Lease" : {7 if "leased" in name else 0}\n\n'
    (tmp_path / "printed").write_text(printed + '"More" : false\n"Count" : 7\n')
    etcdctl.write_text(f'#!/bin/sh\necho "$@" > {tmp_path}/words\ncat {tmp_path}/printed\n')
    etcdctl.chmod(0o755)
    result = sh(tmp_path, data.SECRET_NAMES_SCRIPT, str(etcdctl), "get", "/registry/secrets/", "--prefix")
    assert (tmp_path / "words").read_text() == "get /registry/secrets/ --prefix\n"
    assert "k8s" not in result.out
    assert data.parse_secret_names(result, "/registry") == {"default/known": 30, "prod/encrypted": 36}
    for bad in ("", "[]", "made 3x\n", "key a\n", "fades\n", "key a\nmade " + "9" * 5000):
        assert data.parse_secret_names(Result(0, bad), "/registry") == {}


def _any_etcdctl(path: Path) -> str:
    return f'PATH="{path}:$PATH"\nset -- etcdctl /nowhere "" "$@"\n{tools.RUN_SCRIPT}'


def test_etcdctl_is_taken_from_the_host_or_else_from_the_etcd_container(tmp_path: Path) -> None:
    crictl = tmp_path / "crictl"
    kubeadms = "*io.kubernetes.pod.namespace=kube-system*"
    ps = f'case $* in ps*{kubeadms}) cat "$0.ids"; exit ;; ps*) echo another; exit ;; esac'
    crictl.write_text(f'#!/bin/sh\n{ps}\necho "$*"\n')
    crictl.chmod(0o755)
    own = tmp_path / "own"
    own.write_text('#!/bin/sh\necho "own $*"\n')
    text = _any_etcdctl(tmp_path)
    (tmp_path / "crictl.ids").write_text("abc\ndef\n")
    words = ("--endpoints=x", "member", "list")
    assert sh(tmp_path, text, "own", *words).out == "exec abc etcdctl --endpoints=x member list\n"
    own.chmod(0o755)
    assert sh(tmp_path, text, "own", *words).out == "own --endpoints=x member list\n"
    (tmp_path / "crictl.ids").write_text("")
    none = sh(tmp_path, text, "no-such-etcdctl", "member", "list")
    assert (none.code, none.out) == (127, "")


def test_the_variables_of_etcds_container_do_not_reach_etcdctl(tmp_path: Path) -> None:
    """With ETCDCTL_CERT in etcd.yaml, etcdctl refuses the flag of that name. Not every image has the program env."""
    crictl = tmp_path / "crictl"
    crictl.write_text(
        f"""#!/bin/sh
case $1 in
  ps) echo abc ;;
  inspect) cat {tmp_path}/variables ;;
  exec)
    shift 2
    [ "$1" != env ] || [ -e {tmp_path}/has-env ] || exit 1
    ETCDCTL_CERT=/x PATH="{tmp_path}:$PATH" exec "$@" ;;
esac
"""
    )
    etcdctl = tmp_path / "etcdctl"
    etcdctl.write_text('#!/bin/sh\necho "${ETCDCTL_CERT-none} $*"\n')
    for file in (crictl, etcdctl):
        file.chmod(0o755)
    text = _any_etcdctl(tmp_path).replace("sbin:/usr", f"sbin:{tmp_path}:/usr", 1)
    answers = []
    for variables, env in (
        ("PATH=/bin\nETCDCTL_API=3\n", False),
        ("ETCDCTL_CERT=/x\n", False),
        ("ETCDCTL_CERT=/x\n", True),
    ):
        (tmp_path / "variables").write_text(variables)
        if env:
            (tmp_path / "has-env").touch()
        result = sh(tmp_path, text, "no-such-etcdctl", "member", "list")
        answers.append((result.code, result.out))
    assert answers == [(0, "/x member list\n"), (127, ""), (0, "none member list\n")]


def test_only_the_host_keys_that_sshd_uses_are_compared(host: Path) -> None:
    (host / "etc/ssh").mkdir()
    (host / "etc/ssh/ssh_host_rsa_key.pub").write_text("ssh-rsa FROM-THE-IMAGE root@image\n")
    (host / "etc/ssh/own key.pub").write_text("ssh-ed25519 OWN root@m1\n")
    assert look(host).host_keys == {"ssh-ed25519 OWN"}
    (host / "sbin/sshd").write_text("#!/bin/sh\nexit 255\n")
    assert not look(host).host_keys


def test_the_cloud_configuration_of_kubeadm_on_azure_is_no_sign_of_aks(host: Path) -> None:
    (host / "etc/kubernetes/azure.json").touch()
    signs = "|".join(f"{host}{sign}" for sign in distributions.SIGNS)
    assert not look(host, signs).distribution_files
    (host / "opt/azure/containers").mkdir(parents=True)
    found = [sign.removeprefix(str(host)) for sign in look(host, signs).distribution_files]
    assert [other.name for other in distributions.recognise(found)] == ["AKS"]
