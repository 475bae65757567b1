"""A program that fails inside a script never reads as "nothing there".

Each script runs in a real shell, on a host where there is something to find. Then each program that it has started
fails in turn, without output. The script must still give its answer, or fail in a way that is no answer of its own.
"""

import shutil
import socket
import subprocess
import sys
from dataclasses import dataclass
from pathlib import Path

import pytest

import runbook
from runbook.base.shell import NO_ANSWER, load

REAL = "awk base64 bash cat cmp cut dd find grep gzip head id ls mountpoint printf readlink sed sort stat tail tr"
STAND_INS = {
    "ss": "echo 'LISTEN 0 9 *:2379 *:* users:((\"etcd\",pid=1,fd=3))'",
    "ip": "echo '2: eth0 inet 192.0.2.9/32 scope global'",
    "getent": '[ "$3" = api.invalid ] || exit 2; echo 192.0.2.9 STREAM',
    "crictl": "echo running",
    "systemctl": 'printf "%s\\n" ActiveState=active "FragmentPath=$HOME/etcd.service"',
    "etcdctl": """case $* in
      *json) echo '"kvs"' ;;
      *) echo 0f8fad5b-d9cb-469f-a165-70867728950e ;;
    esac""",
}
FILES = {
    "data/member/snap/db": '{"id":1,"peerURLs":["https://192.0.2.7:2380"]} k8s:enc:aescbc:v1:',
    "data/member/wal/0.wal": "\x1a\x09\n\x04/key",
    "data/foreign": "",
    "manifests/etcd.yaml": "pod",
    "saved/etcd.yaml": "pod",
    "etcd.service": "ExecStart=etcd --force-new-cluster\n",
    "lock": "run",
    "runs/r/commands/StopEtcd.intent": "{}\n",
    "runs/r/logs/etcd.1.log": "",
    "etc/rancher/k3s/config.yaml": "data-dir: ~/k3s\netcd-snapshot-dir: ~/saved\n",
    "k3s/server/token": "",
    "commands/SwapData.intent": "{}\n",
    "ca.crt": "-----BEGIN CERTIFICATE-----\nYQ==\n-----END CERTIFICATE-----\n",
    "etc/fstab": "/dev/sdb ~/data ext4 defaults\n",
    "proc/self/mountinfo": "",
}


@dataclass(frozen=True)
class Look:
    """``files`` make up the script. ``code`` and ``says`` are its answer here, ``nothing`` its code on a clear host."""

    files: str
    words: str
    says: str
    code: int = 0
    nothing: int = 0


UNITS = "systemd/scripts/fact systemd/scripts/units"
LOOKS = {
    "stopped pods": Look("static_pods/scripts/stopped", "~/none ~/saved etcd", "may still start", code=1),
    "stopped units": Look(f"{UNITS} systemd/scripts/stopped", "~ ~ etcd.service", "is active", code=1),
    "a leftover etcd": Look("untaken", "~/work ~/none", "still runs", code=1),
    "a manual restore": Look("running_etcd_jobs", "", "restore PID"),
    "an open port": Look("if_open", "2379 echo asked", "asked", nothing=4),
    "listeners": Look("listening_processes", "2379", "listen LISTEN"),
    "data to keep": Look("discarded_size", "~/lock 2379", "3"),
    "a peer's port": Look("try_ports", "3 127.0.0.1 PORT", "0 127.0.0.1"),
    "the lock": Look("read_lock", "~/lock ~", "lock run"),
    "the lock to adopt": Look("list_runs", "~/lock", "lock cnVu"),
    "a journal": Look("read_piece", "~ lock 1 9", "cnVu"),
    "begun commands": Look("list_copies", "~", "SwapData"),
    "foreign files": Look("directory_content", "~/data", "foreign"),
    "a mount point": Look("data_directories", "/proc", "mounted"),
    "owners": Look("owners_of_parents", "~/link", "/manifests"),
    "an unmounted disk": Look("mounts open_databases data_location", "~/data ~/data 1 ~", "unmounted"),
    "stored members": Look("member_database", "~/data/member/snap/db", "192.0.2.7|late"),
    "listed members": Look("member_lists", '- URL - - - echo "peerURLs":["https://192.0.2.7:2380"]', "192.0.2.7"),
    "another cluster": Look("repair/scripts/identity compare_cluster", "~/none ~/lock etcdctl", "kvs", code=4),
    "a virtual IP": Look("fence/addresses held_addresses", "~/none 192.0.2.1 api.invalid", "192.0.2.9"),
    "the old address": Look("old_address", "192.0.2.9 - ~/none", "has"),
    "manifests": Look("read_manifests", "~/manifests", "cG9k"),
    "changed manifests": Look("static_pods/scripts/read_with_copies", "~/manifests ~/saved etcd.yaml", "=cG9k =cG9k"),
    "a forced unit": Look(f"{UNITS} edited systemd/scripts/mended", "~ etcd ~/data/member/wal", "force-new", code=1),
    "encryption": Look("is_encrypted", "~/data/member/snap/db", "", nothing=1),
    "a deletion": Look("find_deletion", "0 /key ~/data/member/wal/0.wal", "", nothing=1),
    "used bytes": Look("measure", "0 0:~/lock", "3 3 0"),
    "a log's age": Look("log_written", "~/data/member/wal", "\n"),
    "backups": Look(
        "name_hidden_directories mounts writers search", "backups ~/none 0 - ~/saved - 3 99", "etcd.yaml|slow"
    ),
    "certificates": Look("kubeconfig read_certificates", "~/ca.crt", "YQ=="),
    "a store": Look("list_store", "~/saved", "etcd.yaml"),
    "a store's tree": Look("list_tree", "~/data 3", "snap/db"),
    "a store's folders": Look("list_folders", "~/data", "member"),
    "a store's broken links": Look("list_broken_links", "~ 1", "broken"),
    "a followed log": Look("read_log", "~/lock 0 9", "cnVu"),
    "a disk's mount": Look("collectors/disks", "pods /proc/self", "\t/proc\t"),
    "k3s's snapshots": Look("k3s_server signs_of_distributions", "~/none", "newest etcd.yaml"),
    "a run's commands": Look("say triage/bug_report/scripts/restore", "9 999 ~/runs ~/none -", "r/commands/StopEtcd"),
    "a saved log": Look("say triage/bug_report/scripts/log", "9 999 etcd 9 999 ~/runs -", "etcd.1.log"),
}


@pytest.fixture(scope="module")
def host(tmp_path_factory):
    """The values of the table's placeholders."""
    home = tmp_path_factory.mktemp("host")
    boot = Path("/proc/sys/kernel/random/boot_id").read_text().strip()
    programs = {name: f'exec {shutil.which(name)} "$@"' for name in (*REAL.split(), "findmnt", "timeout")} | STAND_INS
    files = FILES | {f"etcd.stopping.{boot}": ""}
    for name, text in programs.items():
        files[f"bin/{name}"] = f'#!/bin/sh\necho {name} >> ~/started\n[ "$FAILING" != {name} ] || exit 126\n{text}\n'
    for name, text in files.items():
        (home / name).parent.mkdir(parents=True, exist_ok=True)
        (home / name).write_text(text.replace("~", str(home)))
        (home / name).chmod(0o755)
    (home / "link").symlink_to("manifests")
    (home / "broken").symlink_to("none")
    job = ["etcdutl", "-c", "read -r _", "snapshot", "restore", f"--data-dir={home}/work/data"]
    with (
        subprocess.Popen(job, executable="/bin/sh", stdin=subprocess.PIPE) as process,
        socket.create_server(("127.0.0.1", 0)) as server,
    ):
        yield {"PID": str(process.pid), "PORT": str(server.getsockname()[1]), "~": str(home)}


def load_script(name: str) -> str:
    (path,) = Path(runbook.__file__).parent.rglob(f"{name}.sh")
    return load(str(path), path.stem)


@pytest.mark.slow
@pytest.mark.skipif(sys.platform != "linux", reason="the scripts read /proc")
@pytest.mark.parametrize("shell", ["sh", "bash"])
@pytest.mark.parametrize("look", LOOKS.values(), ids=LOOKS)
def test_a_failed_program_hides_nothing(host, look, shell):
    words, says, started = look.words, look.says, Path(host["~"], "started")
    for placeholder, value in host.items():
        words, says = words.replace(placeholder, value), says.replace(placeholder, value)
    text = "".join(map(load_script, look.files.split())).replace("/etc/rancher", f"{host['~']}/etc/rancher")
    argv = ["sh", "-c", text, "runbook"]
    argv += ["" if word == "-" else word for word in words.split()]

    def run_look(failing: str) -> str:
        env = {"PATH": f"{host['~']}/bin", "HOME": host["~"], "FAILING": failing}
        done = subprocess.run(
            argv, executable=shutil.which(shell), env=env, capture_output=True, text=True, check=False
        )
        if done.returncode == look.code and any(one in done.stdout for one in says.split("|")):
            return "found"
        return "nothing" if done.returncode == look.nothing else f"failed: {done.stderr}"

    started.write_text("")
    assert run_look("") == "found"
    programs = sorted(set(started.read_text().split()))
    assert programs
    assert [name for name in programs if run_look(name) == "nothing"] == []


@pytest.mark.parametrize("shell", [name for name in ("dash", "bash", "busybox") if shutil.which(name)])
@pytest.mark.parametrize(
    ("line", "code"),
    [
        pytest.param("must false | cat", NO_ANSWER, id="in a pipeline"),
        pytest.param(
            '[ -n "$(must false 2> /dev/null)" ] || echo empty', NO_ANSWER, id="in a substitution without stderr"
        ),
        pytest.param("if ! must false | grep -q .; then echo empty; fi", NO_ANSWER, id="in a condition"),
        pytest.param("for one in $(must false); do :; done; exec echo empty", NO_ANSWER, id="in the list of a loop"),
        pytest.param('[ "$(must false)" = "$(echo)" ] && echo same', NO_ANSWER, id="in a comparison"),
        pytest.param("echo a | must grep b", 1, id="grep finds nothing"),
        pytest.param("must yes | head -c 0", 0, id="the reader closes the pipe"),
    ],
)
def test_the_shell_function_must_ends_the_script_from_any_context(tmp_path, shell, line, code):
    (tmp_path / "look.sh").write_text(line)
    argv = ["sh", "-c", load(str(tmp_path / "look.py"), "look")]
    done = subprocess.run(argv, executable=shell, capture_output=True, text=True, check=False)
    assert done.returncode == code
    assert done.stdout == ""
    assert ("false" in done.stderr) == (code == NO_ANSWER)


@pytest.mark.slow
@pytest.mark.skipif(sys.platform != "linux", reason="reading /proc/self/mem gives the I/O error")
@pytest.mark.parametrize(
    "look",
    [
        pytest.param(Look("read_manifests", ".", "file :ca.crt"), id="manifests"),
        pytest.param(Look("kubeconfig read_certificates", "a.crt a.key ca.crt", "YQ=="), id="certificates"),
    ],
)
def test_a_file_that_the_disk_refuses_hides_no_other(tmp_path, look):
    (tmp_path / "ca.crt").write_text(FILES["ca.crt"])
    for name in ("a.crt", "a.key"):
        (tmp_path / name).symlink_to("/proc/self/mem")
    argv = ["sh", "-c", "".join(map(load_script, look.files.split())), "runbook", *look.words.split()]
    assert look.says in subprocess.check_output(argv, cwd=tmp_path, text=True)


@pytest.mark.parametrize(
    ("program_code", "code"),
    [pytest.param(1, 0, id="failed"), pytest.param(124, 0, id="timed out"), pytest.param(137, NO_ANSWER, id="killed")],
)
@pytest.mark.parametrize(
    ("script", "program", "words"),
    [
        pytest.param(
            "member_lists", "curl", ["https://peer.invalid", "", "ca", "cert", "key", "etcdctl"], id="members by curl"
        ),
        pytest.param(
            "member_lists",
            "openssl",
            ["https://peer.invalid", "", "ca", "cert", "key", "etcdctl"],
            id="members by openssl",
        ),
        pytest.param(
            "member_lists",
            "etcdctl",
            ["", "https://peer.invalid", "ca", "cert", "key", "etcdctl"],
            id="members by etcdctl",
        ),
        pytest.param("served_certificate", "openssl", ["peer.invalid:6443"], id="a served certificate"),
    ],
)
def test_a_killed_client_is_no_silent_server(tmp_path, script, program, words, program_code, code):
    for name in ("grep", "sed", "timeout"):
        (tmp_path / name).symlink_to(shutil.which(name))
    (tmp_path / program).write_text(f'#!/bin/sh\n[ "$1" = version ] || exit {program_code}\n')
    (tmp_path / program).chmod(0o755)
    argv = [shutil.which("sh"), "-c", load_script("etcdctl_failed") + load_script(script), "runbook", *words]
    done = subprocess.run(argv, env={"PATH": str(tmp_path)}, capture_output=True, text=True, check=False)
    assert done.returncode == code
    assert done.stdout.split() == (["failed", str(program_code)] if program == "etcdctl" and code == 0 else [])


@pytest.mark.parametrize(
    ("error", "code"),
    [
        pytest.param("Stale file handle", 1, id="the disk fails"),
        pytest.param("No such file or directory", 0, id="a file has vanished"),
    ],
)
def test_a_failing_disk_does_not_shorten_the_list_of_backups(tmp_path, error, code):
    text = f"find() {{ echo '1 1 old.db'; echo 'find: ./new: {error}' >&2; return 1; }}\n{load_script('list_tree')}"
    done = subprocess.run(["sh", "-c", text, "runbook", tmp_path, "3"], capture_output=True, text=True, check=False)
    assert done.returncode == code
    assert done.stdout == "1 1 old.db\n"
