"""``runbook init`` as it is typed: what is refused before anything is asked, what is written, the exit codes."""

import base64
import gzip
import hashlib
import json
import os
import re
import threading
from collections.abc import Sequence
from dataclasses import replace
from datetime import UTC, datetime
from pathlib import Path

import pytest
import yaml

from runbook.base.waits import WAITS
from runbook.plan.file import load as planfile
from runbook.plan.plan import Ssh, StoreLocation
from runbook.plan.step import Target
from runbook.plan.transport import Claim
from runbook.triage.plan_writing.init import InitRequest, ask_hosts
from runbook.triage.plan_writing.plan_writer import render
from tests.support.cron_backups import write
from tests.support.discovered_hosts import Machines, cluster, report_backup, report_stray_manifest
from tests.support.driver import discovery
from tests.support.driver.discovery import ALL, DiscoveryDriver
from tests.support.driver.in_process import invoke
from tests.support.errors import next_steps
from tests.support.golden import golden
from tests.support.healthy_cluster import DB
from tests.support.patching import everywhere
from tests.support.store import PUBLIC, FilledStore

responder = discovery.responder
NO_SUCH_FILE = "-"
GZIP_HEAD = "1f8b0800"


def report_stat(*, size: int, kind: str = "regular file", mode: str = "600") -> str:
    """Return what ``stat`` prints for a file that belongs to root."""
    return f"0 0 {mode} root root {size} {kind}"


def report_file_head(*, first: str, magic: str = "00000000", tar: str = "", is_binary: bool | None = None) -> str:
    """Return what a host prints of a file, in hex: its first bytes, and those where bbolt and tar have their marks."""
    lines = [f"magic {magic}", f"first {first}"]
    if tar:
        lines.append(f"tar {tar}")
    if is_binary is not None:
        lines.append(f"binary {int(is_binary)}")
    return "\n".join(lines)


def report_kubelet_settings(*, path: str, text: str) -> str:
    return f"file {path}\ntext {base64.b64encode(text.encode()).decode()}"


def test_the_plan_is_printed_and_nothing_else(responder: DiscoveryDriver) -> None:
    done = responder.init(*ALL, "--snapshot", "etcd.db")
    plan, warnings = planfile.read(done.stdout.encode(), Path("plan.yaml"))
    assert not warnings
    assert [node.name for node in plan.nodes] == ["m1", "m2", "m3"]
    assert plan.snapshot.path == responder.home / "etcd.db"
    assert plan.snapshot.sha256 == hashlib.sha256(DB.read_bytes()).hexdigest()
    for node in plan.nodes:
        assert node.ssh.user == "root"
        assert node.ssh.port == 22
        assert node.ssh.identity_file == responder.key
        assert node.ssh.known_hosts_file == responder.known
    assert "runbook preview --check plan.yaml" in done.stderr
    assert "warning" not in done.stderr


def test_an_editor_finds_the_schema(responder: DiscoveryDriver) -> None:
    text = responder.init(*ALL, "--snapshot", "etcd.db").stdout
    modeline, advice = text.splitlines()[:2]
    command, _, file = advice.partition(": runbook ")[2].partition(" > ")
    assert modeline == f"# yaml-language-server: $schema=./{file}"
    schema = invoke(*command.split()).stdout
    assert json.loads(schema)["properties"]["kind"]["const"] == "EtcdRestore"


def test_init_writes_a_backup_plan_and_refuses_a_snapshot_for_it(responder: DiscoveryDriver) -> None:
    done = responder.init(*ALL, "--kind", "backup", "-o", "backup.yaml")
    backup, _ = planfile.load_backup(responder.home / "backup.yaml")
    assert [node.name for node in backup.hosts.nodes] == ["m1", "m2", "m3"]
    assert backup.schedule.etcd_image
    assert backup.hosts.nodes[0].ssh.identity_file == responder.key
    assert "runbook snapshot save backup.yaml" in done.stdout
    assert "snapshot.from" not in done.stdout + done.stderr, "that is a key of restore plans"
    refused = responder.init(*ALL, "--kind", "backup", "--snapshot", "etcd.db", code=2)
    assert "options-exclude-each-other" in refused.stderr
    assert "--snapshot" not in refused.stderr.partition("Type next:")[2]


def test_tools_for_the_hosts(responder: DiscoveryDriver) -> None:
    refused = responder.init(*ALL, "--snapshot", "etcd.db", "--tools", "bin", code=2)
    golden(refused.stderr)
    (responder.home / "bin").mkdir()
    for tool in ("etcdctl", "etcdutl"):
        (responder.home / "bin" / tool).touch()
    plan, _ = planfile.read(responder.init(*ALL, "--snapshot", "etcd.db", "--tools", "bin").stdout.encode(), Path("p"))
    assert str(plan.tools.upload) == str(responder.home / "bin")


def test_the_usual_known_hosts_need_not_be_named(responder: DiscoveryDriver) -> None:
    done = invoke("init", *ALL, "--snapshot", "etcd.db")
    assert done.exit_code == 0, done.output
    plan, _ = planfile.read(done.stdout.encode(), Path("plan.yaml"))
    assert {node.ssh.known_hosts_file for node in plan.nodes} == {Path("~/.ssh/known_hosts").expanduser()}


def test_the_configured_login_and_the_options_are_written_into_the_plan(
    responder: DiscoveryDriver, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("HOME", str(responder.home))
    (responder.home / ".ssh").mkdir()
    (responder.home / ".ssh/config").write_text(
        "Host 10.0.1.12\n User ann@example.org\n Port 2222\nHost *\n User ops\n"
    )
    hosts = [word.removeprefix("root@") for word in ALL]
    done = responder.init(*hosts, "--snapshot", "etcd.db", "--connect-timeout", "1m", "--ssh-transport", "openssh")
    plan, _ = planfile.read(done.stdout.encode(), Path("plan.yaml"))
    assert [(node.ssh.user, node.ssh.port) for node in plan.nodes] == [
        ("ops", 22),
        ("ops", 22),
        ("ann@example.org", 2222),
    ]
    assert {node.ssh.connect_timeout for node in plan.nodes} == {60}
    assert {node.ssh.transport for node in plan.nodes} == {"openssh"}
    assert [t.node.ssh.user for t in responder.asked] == [node.ssh.user for node in plan.nodes]
    assert "--connect-timeout" in responder.init(*ALL, "--connect-timeout", "60", code=2).stderr


@pytest.mark.slow
def test_the_plan_goes_to_a_file_once(responder: DiscoveryDriver) -> None:
    done = responder.init(*ALL, "--snapshot", "etcd.db", "-o", "plan.yaml")
    assert planfile.load(responder.out).name == "kubernetes"
    assert "apiVersion" not in done.stdout
    assert "runbook run plan.yaml" in done.stdout
    before = responder.out.read_text()
    responder.asked = []
    again = responder.init(*ALL, "-o", "plan.yaml", code=2)
    golden(again.stderr)
    assert next_steps(again.stderr)[0].startswith("runbook init --host root@10.0.1.10 --host")
    assert any(re.search(r"-o plan.yaml .* --force$", step.command) for step in next_steps(again.stderr))
    assert responder.asked == []
    assert responder.out.read_text() == before
    responder.init(*ALL, "-o", "plan.yaml", "--force")
    assert planfile.load(responder.out).snapshot.source != "file://" + str(responder.home / "etcd.db")
    assert sorted(p.name for p in responder.home.iterdir()) == ["etcd.db", "key", "known_hosts", "plan.yaml"]


def test_a_file_that_comes_meanwhile_is_not_written_over(
    responder: DiscoveryDriver, monkeypatch: pytest.MonkeyPatch
) -> None:
    meanwhile = responder.connect

    def connect(targets: Sequence[Target], claim: Claim) -> Machines:
        responder.out.write_text("another's")
        return meanwhile(targets, claim)

    everywhere(monkeypatch, "runbook.hosts.parallel.connect", connect)
    done = responder.init(*ALL, "-o", "plan.yaml", code=2)
    golden(done.stderr)
    assert "kind: EtcdRestore" in done.stdout, "the hosts may not answer a second time"
    assert any(" -o plan-2.yaml " in step for step in next_steps(done.stderr))
    assert responder.out.read_text() == "another's"


def test_a_plan_that_cannot_be_written_is_printed(responder: DiscoveryDriver, monkeypatch: pytest.MonkeyPatch) -> None:
    def fail_on_a_full_disk(*_: object, **__: object) -> None:
        raise OSError(28, "No space left on device")

    monkeypatch.setattr(Path, "replace", fail_on_a_full_disk)
    done = responder.init(*ALL, "-o", "plan.yaml", code=2)
    assert "No space left on device" in done.stderr
    golden(done.stderr)
    assert "kind: EtcdRestore" in done.stdout
    assert sorted(p.name for p in responder.home.iterdir()) == ["etcd.db", "key", "known_hosts"]


def test_a_directory_that_may_not_be_written_is_told_before_a_host_is_asked(
    responder: DiscoveryDriver, monkeypatch: pytest.MonkeyPatch
) -> None:
    access = os.access  # root may write everywhere
    monkeypatch.setattr("os.access", lambda path, mode: Path(path) != responder.home and access(path, mode))
    told = responder.init(*ALL, "-o", "plan.yaml", code=2).stderr
    golden(told)
    assert next_steps(told)[0].command == f"ls -ld {responder.home}; df -h {responder.home}"
    assert "-o FILE" in told
    assert responder.asked == []


def test_a_strange_file_name_stays_in_its_comment(responder: DiscoveryDriver) -> None:
    responder.init(*ALL, "-o", "a\nb: c.yaml")
    assert planfile.load(Path("a\nb: c.yaml")).name == "kubernetes"


def test_json_has_plan_and_warnings(responder: DiscoveryDriver) -> None:
    done = responder.init(*ALL[:4], "--output", "json")
    document = json.loads(done.stdout)
    assert document["plan"] == yaml.safe_load(document["text"])
    assert document["exit_code"] == 0
    assert document["file"] is None
    assert any("m3" in w for w in document["warnings"] if "DANGER" in w)
    assert any("--snapshot" in w for w in document["warnings"])
    golden(*document["warnings"])


def test_a_refusal_is_printed_as_json_with_its_exit_code(responder: DiscoveryDriver) -> None:
    done = responder.init("--host", "10.0.1.99", "--output", "json", code=3)
    assert json.loads(done.stdout)["exit_code"] == 3


@pytest.mark.parametrize(
    "option",
    [
        pytest.param(("--snapshot", "etcd.db"), id="a restore plan"),
        pytest.param(("--kind", "backup"), id="a backup plan"),
    ],
)
def test_a_member_that_is_missing_is_the_next_command(responder: DiscoveryDriver, option: tuple[str, str]) -> None:
    done = responder.init(*ALL[:4], *option, "-o", "plan.yaml")
    first = next_steps(done.stdout)[0].command
    assert first.startswith("runbook init --host root@10.0.1.10 --host root@10.0.1.11 --host root@10.0.1.12")
    assert " ".join(option) in first
    assert re.search(r"-o plan.yaml .* --force$", first)
    assert ("DANGER" in done.stderr) == ("--snapshot" in option)


@pytest.mark.slow
def test_a_dead_host_may_be_left_out(responder: DiscoveryDriver) -> None:
    responder.machines[2].up = False
    for m in responder.machines:
        m.living = ("m1", "m2")
    done = responder.init(*ALL, "--snapshot", "etcd.db", "-o", "plan.yaml")
    assert next_steps(done.stdout)[0].command == "runbook preview --check plan.yaml --without m3"
    assert "runbook run plan.yaml --without m3" in done.stdout
    assert "warning: m3 (10.0.1.12) " in done.stderr
    golden(done.stderr)
    assert [node.name for node in planfile.load(responder.out).nodes] == ["m1", "m2", "m3"]
    assert "#   runbook preview --check plan.yaml --without m3\n" in responder.out.read_text()
    assert "#   runbook run plan.yaml --without m3" in responder.out.read_text()
    responder.machines[1].up = False
    told = responder.init(*ALL, "--snapshot", "etcd.db", "-o", "plan.yaml", "--force").stdout
    assert "runbook run plan.yaml" in told
    assert "--without" not in told, "a run goes on without a minority only"


@pytest.mark.slow
def test_without_a_snapshot_the_placeholder_is_valid_and_told(responder: DiscoveryDriver) -> None:
    responder.machines[1].backups = report_backup(path="/opt/backup/etcd.db")
    done = responder.init(*ALL, "-o", "plan.yaml")
    assert "host://m2/opt/backup/etcd.db" in done.stderr
    assert invoke("validate", "plan.yaml").exit_code == 0
    shown = invoke("preview", "plan.yaml")
    golden(*(line for line in shown.output.splitlines() if "name-the-snapshot-here.db" in line))


@pytest.mark.slow
@pytest.mark.parametrize("node", ["m2", "10.0.1.11"])
def test_a_snapshot_on_a_host_by_its_member_or_its_address(responder: DiscoveryDriver, node: str) -> None:
    responder.machines[1].dead = 5000
    responder.machines[1].lies = {"/opt/backup/etcd.db": report_stat(size=483360)}
    done = responder.init(*ALL, "--snapshot", f"host://{node}/opt/backup/etcd.db")
    plan, _ = planfile.read(done.stdout.encode(), Path("plan.yaml"))
    assert plan.snapshot.node == "m2"
    assert str(plan.snapshot.path) == "/opt/backup/etcd.db"
    assert "etcd is at revision 4711, behind the snapshot" in done.stdout
    (unproven,) = [line for line in done.stderr.splitlines() if "/opt/backup/etcd.db" in line]
    golden(unproven)
    responder.machines[1].dead = None
    done = responder.init(*ALL, "--snapshot", f"host://{node}/opt/backup/etcd.db")
    assert unproven in done.stderr


@pytest.mark.parametrize(
    ("stat", "folder"),
    [
        pytest.param(NO_SUCH_FILE, "/nosuch", id="no such file"),
        pytest.param(report_stat(size=4096, kind="directory", mode="755"), "/nosuch/x.db", id="a directory"),
        pytest.param(report_stat(size=0, kind="regular empty file"), "/nosuch", id="an empty file"),
    ],
)
def test_a_snapshot_that_is_not_on_that_host(responder: DiscoveryDriver, stat: str, folder: str) -> None:
    """No plan is written for it: the restore would only say the same, later."""
    responder.machines[0].lies = {"/nosuch/x.db": stat}
    responder.machines[1].backups = report_backup(path="/opt/backup/etcd.db")
    done = responder.init(*ALL, "--snapshot", "host://m1/nosuch/x.db", "-o", "plan.yaml", code=2)
    assert "--snapshot host://m1/nosuch/x.db: " in done.stderr
    golden(done.stderr)
    assert ": host://m2/opt/backup/etcd.db" in done.stderr
    login = f"-i {responder.key} -o UserKnownHostsFile={responder.known}"
    assert next_steps(done.stderr)[0].command == f"ssh {login} root@10.0.1.10 ls -l {folder}"
    assert "--snapshot host://m2/opt/backup/etcd.db -o plan.yaml" in done.stderr
    assert not responder.out.exists()


@pytest.mark.parametrize(
    ("name", "first", "command", "then"),
    [
        pytest.param(
            "etcd.db.lz4", "04224d18", 'lz4 -dc < "$0" > "$1"', "/opt/etcd.db", id="lz4 has an unpack command"
        ),
        pytest.param("etcd.7z", "377abcaf271c0004", "", "/opt/FILE", id="7z has no unpack command"),
    ],
)
def test_a_packed_snapshot_on_a_host(
    responder: DiscoveryDriver, name: str, first: str, command: str, then: str
) -> None:
    """The backup is good: it is said how it is unpacked, and what to type then."""
    responder.machines[0].lies = {f"/opt/{name}": report_stat(size=48360)}
    responder.machines[0].kind = report_file_head(first=first, tar="0000000000", is_binary=True)
    done = responder.init(*ALL, "--snapshot", f"host://m1/opt/{name}", "-o", "plan.yaml", code=3)
    assert f"host://m1/opt/{name}: " in done.stderr
    golden(done.stderr.partition("Type next:")[0])
    next_ = done.stderr.partition("Type next:")[2]
    assert command in next_
    assert f"--snapshot host://m1{then} -o plan.yaml" in next_
    assert not responder.out.exists()


@pytest.mark.slow
@pytest.mark.parametrize(
    ("path", "kind", "url"),
    [
        pytest.param("/opt/etcd.db.gz", "regular file", "host://m1/opt/etcd.db.gz", id="a file named as compressed"),
        pytest.param("/opt/etcd.db", "regular file", "host://m1/opt?name=etcd.db", id="a file named as plain"),
        pytest.param("/opt", "directory", "host://m1/opt?latest=verified", id="a directory"),
        pytest.param("/opt/", "directory", "host://m1/opt?latest=verified", id="a directory with a final slash"),
    ],
)
def test_a_compressed_backup_of_a_cron_script_on_a_host_is_accepted(
    responder: DiscoveryDriver, path: str, kind: str, url: str
) -> None:
    write(responder.home / "m1/opt", dict.fromkeys(["etcd.db", "etcd.db.gz"], gzip.compress(DB.read_bytes())))
    responder.machines[0].lies = {path: report_stat(size=4096, kind=kind)}
    responder.machines[0].kind = report_file_head(first=GZIP_HEAD)
    responder.machines[0].words["hostname"] = "cp1.example.org"
    done = responder.init(*ALL, "--snapshot", f"host://cp1{path}")
    assert planfile.read(done.stdout.encode(), Path("p"))[0].snapshot.source == url
    assert "warning" not in done.stderr


@pytest.mark.parametrize(
    "word",
    [
        pytest.param("none.db", id="a missing file"),
        pytest.param("key", id="a file that is no snapshot"),
        pytest.param("bad/a.db.gz", id="a truncated file"),
        pytest.param("bad", id="a directory with a truncated file"),
        pytest.param("member://m1", id="a member"),
        pytest.param("a?until=5", id="a point in time"),
        pytest.param("host://m9/a.db", id="an unknown host"),
        pytest.param("host://m1/a/b.gz", id="a missing file on a host"),
        pytest.param("x://y", id="an unknown scheme"),
    ],
)
def test_triage_goes_on_without_a_bad_snapshot(responder: DiscoveryDriver, word: str) -> None:
    write(responder.home, {"bad/a.db.gz": gzip.compress(DB.read_bytes())[:-50]})
    seen, source = ask_hosts(InitRequest(tuple(ALL[1::2]), Ssh(), word, verb="triage"))
    assert len(seen) == 3
    assert source.url == ""
    assert word in source.damage


def test_a_file_on_a_host_that_is_no_snapshot(responder: DiscoveryDriver) -> None:
    responder.machines[0].lies = {"/opt/x.db": report_stat(size=48360)}
    responder.machines[0].kind = report_file_head(
        first=b"abcdefgh".hex(), magic=b"abcd".hex(), tar=b"aaaaa".hex(), is_binary=False
    )
    done = responder.init(*ALL, "--snapshot", "host://m1/opt/x.db", code=3)
    golden(done.stderr)


def test_a_host_that_cannot_say_whether_the_snapshot_is_there(responder: DiscoveryDriver) -> None:
    responder.machines[0].lies = {"/mnt/x.db": "stat: Killed"}
    done = responder.init(*ALL, "--snapshot", "host://m1/mnt/x.db")
    golden(done.stderr)


def test_a_raw_database_gets_a_warning_and_is_not_allowed_automatically(responder: DiscoveryDriver) -> None:
    raw = responder.home / "db"
    raw.write_bytes(DB.read_bytes()[:-32])
    raw.chmod(0o600)
    done = responder.init(*ALL, "--snapshot", "db")
    assert "allowMissingTrailer" in done.stderr
    assert not planfile.read(done.stdout.encode(), Path("p"))[0].snapshot.allow_missing_trailer


@pytest.mark.slow
def test_a_snapshot_in_a_store(responder: DiscoveryDriver) -> None:
    """Its sidecar tells the revision; which one is the latest changes, so that its sum is none for the plan."""
    shelf = FilledStore(responder.home / "store")
    told = shelf.put(recipients=(PUBLIC,), now=datetime.now(UTC), revision=4_000)
    done = responder.init(*ALL, "--snapshot", f"{shelf.url}?latest=verified")
    plan, warnings = planfile.read(done.stdout.encode(), Path("p"))
    assert plan.snapshot.store == StoreLocation(shelf.url)
    assert plan.snapshot.sha256 is None
    assert not warnings
    assert "warning" not in done.stderr
    comments = [line for line in done.stdout.splitlines() if told.name in line or PUBLIC in line]
    assert len(comments) == 2
    golden(*(line.replace(told.name, "<NAME>").replace(PUBLIC, "<KEY>") for line in comments))
    done = responder.init(*ALL, "--snapshot", f"{shelf.url}/{told.name}")
    plan, _ = planfile.read(done.stdout.encode(), Path("p"))
    assert plan.snapshot.sha256 == told.sha256
    assert plan.snapshot.source == f"{shelf.url}/{told.name}"


@pytest.mark.slow
@pytest.mark.parametrize(
    "url",
    [
        pytest.param("file:///no/store?latest=verified", id="a missing local directory"),
        pytest.param("host://m2/opt/backup?latest=verified", id="a missing directory on a host"),
    ],
)
def test_a_store_that_says_nothing_keeps_nobody_from_a_plan(responder: DiscoveryDriver, url: str) -> None:
    done = responder.init(*ALL, "--snapshot", url)
    assert planfile.read(done.stdout.encode(), Path("p"))[0].snapshot.source == url
    assert url in done.stderr
    golden(done.stderr)


def test_the_snapshot_tells_its_members(responder: DiscoveryDriver) -> None:
    from runbook.triage.plan_writing.snapshot_argument import RequestedSnapshot, read_snapshot

    members = read_snapshot(RequestedSnapshot(str(responder.home / "etcd.db"))).members
    assert members
    assert all(member.name for member in members)
    assert all(member.peer_urls for member in members)


def test_each_host_may_have_its_own_user_and_port(responder: DiscoveryDriver) -> None:
    hosts = ["--host", "ops@10.0.1.10", "--host", "ops@10.0.1.11:2222", "--host", "10.0.1.12"]
    done = responder.init(*hosts, "--jump", "ann@bastion:22")
    nodes = planfile.read(done.stdout.encode(), Path("p"))[0].nodes
    assert [(node.ssh.user, node.ssh.port) for node in nodes] == [("ops", 22), ("ops", 2222), ("root", 22)]
    assert {node.ssh.jump for node in nodes} == {"ann@bastion:22"}


def test_a_host_that_stands_there_twice_is_refused(responder: DiscoveryDriver) -> None:
    """No word of the command line is left out silently: one of the two may be a typing error for another host."""
    done = responder.init(*ALL, "--host", "ops@10.0.1.10", code=2)
    assert responder.asked == []
    golden(done.stderr)
    assert "--host ops@10.0.1.10" not in done.stderr.partition("Type next:")[2]


def test_two_names_of_one_machine_are_refused(responder: DiscoveryDriver) -> None:
    responder.machines[0].alias = "192.168.0.7"
    done = responder.init(*ALL, "--host", "root@192.168.0.7", code=2)
    golden(done.stderr)
    assert "192.168.0.7" not in done.stderr.partition("Type next:")[2]


@pytest.mark.slow
@pytest.mark.parametrize("shared", ["machine-id", "host-key", "boot", "machine-id host-key boot"])
def test_hosts_cloned_from_one_template_are_hosts_of_their_own(responder: DiscoveryDriver, shared: str) -> None:
    """Names and addresses tell them apart; what they share that each should have for itself is a warning."""
    for machine in responder.machines:
        machine.words |= dict.fromkeys(shared.split(), "the same")
    done = responder.init(*ALL)
    plan = planfile.read(done.stdout.encode(), Path("plan.yaml"))[0]
    assert [node.name for node in plan.nodes] == ["m1", "m2", "m3"]
    assert ("machine-id" in done.stderr) == ("machine-id" in shared)
    assert ("SSH" in done.stderr) == ("host-key" in shared)
    golden(done.stderr)


def test_a_member_name_that_is_invalid_in_a_plan_is_refused(responder: DiscoveryDriver) -> None:
    responder.machines[1].files = {
        k: (v or "").replace("--name=m2", "--name=m2=x,y") for k, v in responder.machines[1].files.items()
    }
    done = responder.init(*ALL, "-o", "plan.yaml", code=3)
    golden(done.stderr)
    assert "spec.nodes[1].name" in done.stderr
    assert not responder.out.exists()
    known = f"-o plan.yaml --identity-file {responder.key} --known-hosts-file {responder.known}"
    assert next_steps(done.stderr)[0].startswith(f"runbook init {' '.join(ALL)} {known}   # ")


@pytest.mark.slow
@pytest.mark.parametrize(
    "change",
    [
        pytest.param(("host: 10.0.1.11", "host: 10.0.1.99"), id="another host"),
        pytest.param(("10.0.1.11:2380", "10.0.1.99:2380"), id="another peer URL"),
    ],
)
def test_a_plan_that_differs_from_the_answers_is_not_written(
    responder: DiscoveryDriver, monkeypatch: pytest.MonkeyPatch, change: tuple[str, str]
) -> None:
    """The names alone do not make a node: another host or URL would restore another machine."""
    monkeypatch.setattr("runbook.triage.plan_writing.init.render", lambda *given: render(*given).replace(*change))
    done = responder.init(*ALL, "-o", "plan.yaml", code=1)
    assert "Reference:     internal-error" in done.stderr
    assert not responder.out.exists()


def test_a_manifest_that_lies_aside_is_put_back_by_the_next_command(responder: DiscoveryDriver) -> None:
    aside = responder.machines[0].files.pop("etcd.yaml") or ""
    responder.machines[0].more = report_stray_manifest(path="/root/aside/etcd.yaml", text=aside)
    told = responder.init(*ALL, "--snapshot", "etcd.db", "-o", "plan.yaml").stdout
    first = next_steps(told)[0]
    assert " root@10.0.1.10 " in first
    assert (
        "/root/aside/etcd.yaml /etc/kubernetes/manifests/.etcd.yaml.part /etc/kubernetes/manifests/etcd.yaml" in first
    )
    assert told.index(first.command) < told.index("runbook preview --check plan.yaml")


@pytest.mark.parametrize(
    "args",
    [
        ["--host", "root@"],
        ["--host", "a b"],
        ["--host", "10.0.1"],
        ["--host", "x y@10.0.1.10"],
        [*ALL, "--snapshot", "none.db"],
        [*ALL, "--snapshot", "sftp://a/b"],
        [*ALL, "--snapshot", "s3://backups/prod?latest=any"],
        [*ALL, "--snapshot", "etcd.db.part"],
        [*ALL, "--snapshot", "host://m1/../x"],
        [*ALL, "--snapshot", "host://m9/x.db"],
        [*ALL, "--jump", "a,b"],
        [*ALL, "-o", "."],
        [*ALL, "-o", "no/plan.yaml"],
        [*ALL, "--identity-file", "nothing"],
        [*ALL, "--identity-file", "etcd.db"],
        [*ALL, "--identity-file", "key.pub"],
    ],
    ids=lambda args: " ".join(args[-2:]),
)
def test_bad_usage(responder: DiscoveryDriver, args: list[str], monkeypatch: pytest.MonkeyPatch) -> None:
    (responder.home / "etcd.db.part").touch()
    (responder.home / "key.pub").write_text("ssh-ed25519 AAAA ann")
    monkeypatch.delenv("SSH_AUTH_SOCK", raising=False)
    files = [] if "--identity-file" in args else ["--identity-file", str(responder.key)]
    done = invoke("init", *args, *files)
    assert done.exit_code == 2, done.output
    golden(done.stderr.partition("\nReference:")[0])


@pytest.mark.parametrize(
    ("args", "next_"),
    [
        pytest.param([*ALL, "--snapshot", "none.db"], "ls -l {home}", id="the snapshot is missing"),
        pytest.param([*ALL, "--snapshot", "no/such/none.db"], "ls -l {home}", id="the snapshot's directory is missing"),
        pytest.param(
            [*ALL, "--snapshot", "sftp://a/b"],
            "runbook init {all} --snapshot FILE --identity-file {home}/key",
            id="an unsupported kind of store",
        ),
        pytest.param(
            [*ALL, "--snapshot", "ftp://a/b"],
            "runbook init {all} --snapshot FILE --identity-file {home}/key",
            id="an unknown URL scheme",
        ),
        pytest.param([*ALL, "--identity-file", "no/key"], "ls -l {home}", id="the identity file is missing"),
        pytest.param([*ALL, "--identity-file", "etcd.db"], "ls -l {home}", id="the identity file is no key"),
        pytest.param(
            ["--host", "root@10.0.1.10,10.0.1.11,root@10.0.1.12"],
            "runbook init {all} --identity-file {home}/key",
            id="hosts joined by commas",
        ),
        pytest.param(
            [*ALL[:2], "--host", "root@"],
            "runbook init --host root@10.0.1.10 --host HOST --identity-file {home}/key",
            id="a user without a host",
        ),
        pytest.param([*ALL, "--jump", "a,b"], "runbook init --help", id="two jump hosts"),
        pytest.param(
            [*ALL, "-o", "."],
            "runbook init {all} -o plan.yaml --identity-file {home}/key",
            id="the output is a directory",
        ),
        pytest.param(
            [*ALL, "-o", "no/such/plan.yaml"], "mkdir -p {home}/no/such", id="the output's directory is missing"
        ),
        pytest.param(
            [*ALL, "-o", "etcd.db/plan.yaml"],
            "runbook init {all} -o plan.yaml --identity-file {home}/key",
            id="the output is below a file",
        ),
        pytest.param(
            [*ALL, "-o", "etcd.db"],
            "runbook init {all} -o etcd-2.db --identity-file {home}/key",
            id="the output exists",
        ),
        pytest.param(
            [*ALL, "--snapshot", "host://m9/x.db"],
            "runbook init {all} --snapshot host://m1/x.db --identity-file {home}/key",
            id="the snapshot is on an unknown node",
        ),
    ],
)
def test_bad_usage_ends_with_what_it_means_and_what_to_type(
    responder: DiscoveryDriver, args: list[str], next_: str
) -> None:
    files = [] if "--identity-file" in args else ["--identity-file", str(responder.key)]
    words = [w.replace("{home}", str(responder.home)) for w in args]
    told = invoke("init", *words, *files).stderr
    golden(told.partition("Type next:")[0])
    typed = next_steps(told)[0].command
    assert typed == next_.format(home=responder.home, all=" ".join(ALL))


def test_a_host_is_required(responder: DiscoveryDriver) -> None:
    assert "Missing option '--host'" in responder.init(code=2).stderr  # click's words


def test_a_public_key_may_have_its_other_half_in_an_agent(
    responder: DiscoveryDriver, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("SSH_AUTH_SOCK", "/run/agent")
    responder.key = responder.home / "key.pub"
    responder.key.write_text("ssh-ed25519 AAAA ann")
    responder.init(*ALL, "--snapshot", "etcd.db")


def test_a_snapshot_that_is_damaged_is_refused(responder: DiscoveryDriver) -> None:
    whole = DB.read_bytes()
    (responder.home / "etcd.db").write_bytes(whole[:5000] + b"!" + whole[5001:])
    golden(responder.init(*ALL, "--snapshot", "etcd.db", code=3).stderr)


def test_no_host_answers(responder: DiscoveryDriver) -> None:
    done = responder.init("--host", "10.0.1.99", code=3)
    golden(done.stderr)
    assert "Type next:" in done.stderr
    assert done.stdout == ""


def test_no_host_answers_and_the_snapshot_is_on_one_of_them(responder: DiscoveryDriver) -> None:
    """Nobody knows then what they are called: that none answers is what is wrong."""
    snapshot = ("--snapshot", "host://m2/opt/etcd.db")
    for machine in responder.machines:
        machine.up = False
    done = responder.init(*ALL, *snapshot, code=3)
    assert "no answer within 10 s" in done.stderr
    golden(done.stderr)
    responder.machines[0].up = True
    done = responder.init(*ALL, *snapshot, code=2)
    assert ": 10.0.1.11, 10.0.1.12" in done.stderr
    golden(done.stderr)


def test_a_problem_that_no_restore_cures_is_a_warning(responder: DiscoveryDriver) -> None:
    settings = report_kubelet_settings(path="/var/lib/kubelet/config.yaml", text="kind: X\n")
    responder.machines = cluster(m2={"surveyed": {"survey.KUBELET_SETTINGS": settings}})
    responder.init(*ALL, "--snapshot", "etcd.db", "-o", str(responder.out))
    assert "staticPodPath in /var/lib/kubelet/config.yaml on 10.0.1.11" in responder.out.read_text()


def test_kubesprays_default_name_becomes_a_label(responder: DiscoveryDriver) -> None:
    for machine in responder.machines:
        machine.words["cluster"] = "cluster.local"
    assert planfile.read(responder.init(*ALL).stdout.encode(), Path("p"))[0].name == "cluster-local"


def test_a_wait_for_the_hosts_is_not_silent(responder: DiscoveryDriver, monkeypatch: pytest.MonkeyPatch) -> None:
    def connect_after_a_notice(targets: Sequence[Target], claim: Claim) -> Machines:
        assert is_telling.wait(10)
        return responder.connect(targets, claim)

    def describe_no_progress() -> str:
        is_telling.set()
        return ""

    is_telling = threading.Event()
    monkeypatch.setattr("runbook.operate.view.progress.waiting.WAITS", replace(WAITS, first_notice=0.0))
    monkeypatch.setattr("runbook.snapshots.stores.copying.progress.describe_current", describe_no_progress)
    monkeypatch.setattr("runbook.triage.plan_writing.init.connect", connect_after_a_notice)
    done = responder.init(*ALL, "--snapshot", "etcd.db")
    assert re.search(r", \d+ s\n", done.stderr)
    assert planfile.read(done.stdout.encode(), Path("plan.yaml"))
