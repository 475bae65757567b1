"""What runbook renders, run by the real CronJob and Job controllers and the real systemd, with a real S3 server."""

import collections
import datetime
import json
import re
import shlex
import subprocess
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest
import yaml

from benchmarks.tampering import Signed
from runbook.lab import toolchain
from runbook.lab.layout import OPERATOR_IP, Host
from tests.cluster.real import shipped
from tests.cluster.real.api import Api, Json, namespace, unique
from tests.cluster.real.building import etcd_image
from tests.cluster.real.judge import NOTES, eventually
from tests.cluster.real.lab import USER
from tests.cluster.real.writer import Writer
from tests.integration.stores import signing
from tests.integration.stores.servers import BUCKET, S3
from tests.support.driver.real import RealDriver

pytestmark = pytest.mark.real
KEYS = "/etc/runbook/keys"
HOME = f"/home/{USER}"
RHEL = "/etc/sudoers.d/secure-path"
INSTALLED = "/etc/runbook/printed.env /etc/systemd/system/*-printed.*"
CLUSTERS, DAMAGED, UNSIGNED = 20, 7, 13
"""The size of the fleet, and the indexes of its two bad backups."""
WORKERS = "grep -l 'runbook.drill.fleet.worke[r]' /proc/[0-9]*/cmdline | wc -l"


class LabS3(S3):
    """It listens in the operator's network, where hosts and pods reach it."""

    @property
    def endpoint(self) -> str:
        return f"http://{OPERATOR_IP}:{self.port}"

    def commands(self) -> list[list[str]]:
        return [[word.replace("127.0.0.1:", "0.0.0.0:") for word in argv] for argv in super().commands()]

    def store(self, prefix: str) -> Json:
        """As a plan has it."""
        return {"url": self.place(prefix).url, "endpoint": self.endpoint, "region": "us-east-1"}

    @property
    def variables(self) -> dict[str, str]:
        return self.env | self.no_metadata


@pytest.fixture
def s3(responder: RealDriver, monkeypatch: pytest.MonkeyPatch) -> Iterator[LabS3]:
    server = LabS3(responder.home)
    responder.lab.in_operator(server.start)
    try:
        responder.lab.in_operator(server.make_bucket)
        for name, value in server.variables.items():
            monkeypatch.setenv(name, value)
        yield server
    finally:
        server.kill()


@pytest.fixture
def space(responder: RealDriver, s3: LabS3) -> Iterator[str]:
    """A namespace whose Secret `store` has the store's credentials. Its pods' logs are printed at the end."""
    name = unique("runbook")
    responder.api.apply(namespace(name), build_secret(name, "store", s3.variables))
    yield name
    print(responder.api.kubectl("-n", name, "get", "cronjobs,jobs,pods,events"))
    for pod in responder.api.kubectl("-n", name, "get", "pods", "-o", "name").split():
        logs = responder.lab.exec(
            "operator", [*responder.api.argv, "-n", name, "logs", "--all-containers", "--prefix", pod]
        )
        print(logs.stdout, logs.stderr)
    responder.api.kubectl("delete", "namespace", name, "--wait=false")


def build_secret(space: str, name: str, data: dict[str, str]) -> Json:
    return {"apiVersion": "v1", "kind": "Secret", "metadata": {"name": name, "namespace": space}, "stringData": data}


def write_document(file: Path, kind: str, spec: Json) -> Path:
    file.write_text(
        yaml.safe_dump({"apiVersion": "runbook/v1", "kind": kind, "metadata": {"name": "test"}, "spec": spec})
    )
    return file


def load_image(responder: RealDriver, *hosts: Host) -> None:
    image = shipped.image()

    def load(host: Host) -> None:
        with image.open("rb") as archive:
            argv = responder.lab.argv(host.name, ["ctr", "-n", "k8s.io", "images", "import", "-"])
            subprocess.run(argv, stdin=archive, check=True, timeout=600)

    with ThreadPoolExecutor(len(hosts)) as pool:
        list(pool.map(load, hosts))


def build_imminent_schedule() -> str:
    """An hourly schedule whose next time is at least 30 seconds away."""
    return f"{(datetime.datetime.now(datetime.UTC) + datetime.timedelta(seconds=90)).minute} * * * *"


def apply_rendered(responder: RealDriver, *command: str | Path) -> None:
    responder.api.kubectl("apply", "--warnings-as-errors", "-f", "-", input=responder.runbook(*command).stdout)


def wait_for_job(api: Api, space: str, cronjob: str, within: float) -> tuple[str, Json]:
    """Wait for the end of the Job that the CronJob starts. Returns Complete or Failed, and its status."""

    def list_ends() -> list[tuple[str, Json]]:
        return [
            (condition["type"], job["status"])
            for job in api.items(f"/apis/batch/v1/namespaces/{space}/jobs")
            for condition in job["status"].get("conditions", [])
            if job["metadata"]["ownerReferences"][0]["name"] == cronjob and condition["type"] in ("Complete", "Failed")
        ]

    eventually(f"the Job of {cronjob} ends", lambda: "" if list_ends() else "not yet", within, every=3)
    return list_ends()[0]


def read_fleet_report(
    responder: RealDriver, s3: LabS3, prefix: str, signed: Signed
) -> dict[str, tuple[str, list[str]]]:
    """By cluster, the state that the evidence in the store proves, and what failed."""
    store = s3.store(prefix)
    options = ("--endpoint", store["endpoint"], "--region", store["region"], "--allowed-signers", signed.allowed)
    rows = json.loads(responder.runbook("fleet", "report", store["url"], *options, "--output=json").stdout)["clusters"]
    return {row["cluster"]: (row["state"], row["newest"]["failed"]) for row in rows}


def restore_from(responder: RealDriver, s3: LabS3, choice: str, prefix: str = "test", **snapshot: object) -> None:
    responder.init("member://freshest", identity=responder.identity)
    plan, store = yaml.safe_load(responder.plan.read_text()), s3.store(prefix)
    plan["spec"]["snapshot"] |= {"from": f"{store.pop('url')}?{choice}", "store": store, **snapshot}
    responder.plan.write_text(yaml.safe_dump(plan, sort_keys=False))
    with responder.outage("run"):
        responder.runbook("run", responder.plan, "--yes")


def test_cronjob(responder: RealDriver, s3: LabS3, space: str) -> None:
    """The backup CronJob stores a snapshot, the drill's CronJob proves it, and a restore uses it."""
    load_image(responder, *responder.lab.hosts)
    pod = {"namespace": space, "image": shipped.IMAGE, "secret": "store"}
    with Writer(responder.lab) as earlier:
        earlier.wait_for(20)
    schedule = {**pod, "cron": build_imminent_schedule(), "etcdImage": etcd_image(responder.lab.spec["etcd"])[0]}
    responder.write_backup(store=s3.store("test"), schedule=schedule)
    apply_rendered(responder, "snapshot", "schedule", responder.backup, "--only", "cronjob")
    assert wait_for_job(responder.api, space, "etcd-backup-test", 300)[0] == "Complete"
    (stored,) = responder.listed()["snapshots"]
    assert stored["verified"] != ""
    assert stored["member"] in [host.name for host in responder.lab.nodes]

    signed = Signed(responder.home / "keys")
    keys = {"age": responder.identity.read_text(), "sign": (signed.folder / "key").read_text()}
    responder.api.apply(build_secret(space, "keys", keys))
    drill = {"store": s3.store("test"), "snapshot": {"identityFile": f"{KEYS}/age"}, "level": "data"}
    drill |= {"evidence": {"sign": f"{KEYS}/sign"}}
    drill |= {"schedule": {**pod, "keys": "keys", "cron": build_imminent_schedule(), "deadline": "30m"}}
    plan = write_document(responder.home / "drill.yaml", "EtcdDrill", drill)
    apply_rendered(responder, "drill", "schedule", plan, "--only", "cronjob")
    with Writer(responder.lab) as later:
        later.wait_for(20)
    assert wait_for_job(responder.api, space, "etcd-drill-test", 300)[0] == "Complete"
    assert read_fleet_report(responder, s3, "test", signed) == {"test": ("proven", [])}

    restore_from(responder, s3, "latest=verified")
    assert earlier.lost() == set()
    assert later.lost() == set(later.acknowledged)
    responder.judge("run")
    responder.runbook("finish", "--yes")


def test_fleet(responder: RealDriver, s3: LabS3, space: str) -> None:
    """The Indexed Job drills signed backups. Two bad ones fail alone, and an evicted pod is retried."""
    api, signed, pods = responder.api, Signed(responder.home / "keys"), f"/api/v1/namespaces/{space}/pods"
    load_image(responder, responder.lab.hosts[-1])
    api.kubectl(
        "label", "namespace", space, *(f"pod-security.kubernetes.io/{how}=restricted" for how in ("enforce", "warn"))
    )
    responder.lab.snapshot(responder.snapshot)
    backup, names = yaml.safe_load(responder.write_backup().read_text()), [f"cluster-{n}" for n in range(CLUSTERS)]
    for index, name in enumerate(names):
        backup["metadata"]["name"] = name
        backup["spec"] |= {"store": s3.store(name), "sign": "" if index == UNSIGNED else str(signed.folder / "key")}
        responder.backup.write_text(yaml.safe_dump(backup))
        pushed = responder.runbook(
            "snapshot",
            "push",
            responder.snapshot,
            responder.backup,
            "--etcd",
            responder.lab.spec["etcd"],
            "--output=json",
        )
        if index == DAMAGED:
            damage(responder, s3, f"{name}/{json.loads(pushed.stdout)['name']}")
    keys = {"age": responder.identity.read_text(), "sign": (signed.folder / "key").read_text()}
    api.apply(build_secret(space, "keys", keys))
    public = (signed.folder / "key.pub").read_text().strip()
    schedule = {
        "namespace": space,
        "image": shipped.IMAGE,
        "secret": "store",
        "keys": "keys",
        "cron": build_imminent_schedule(),
    }
    fleet = {
        "clusters": [{"name": name, "store": s3.store(name)} for name in names],
        "store": {key: value for key, value in s3.store("").items() if key != "url"},
        "snapshot": {"identityFile": f"{KEYS}/age", "require": "signed", "signedBy": [public]},
        "evidence": {"url": s3.place("evidence").url, "sign": f"{KEYS}/sign"},
        "schedule": {**schedule, "deadline": "30m", "cpu": "100m", "memory": "512Mi", "disk": "256Mi"},
    }

    def list_pods_of_first_index() -> list[Json]:
        return api.items(f"{pods}?labelSelector=batch.kubernetes.io/job-completion-index%3D0")

    def check_two_drills_run() -> str:
        return (
            "" if responder.lab.exec(responder.lab.hosts[-1].name, ["sh", "-c", WORKERS]).stdout == "2\n" else "not yet"
        )

    s3.freeze()  # so that the first pods are still at work
    try:
        apply_rendered(responder, "fleet", "schedule", write_document(responder.home / "fleet.yaml", "Fleet", fleet))
        eventually("the first two drills wait for the store", check_two_drills_run, 180)
        evicted = list_pods_of_first_index()[0]["metadata"]["name"]
        eviction = {"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": evicted}}
        api.kubectl("create", "--raw", f"{pods}/{evicted}/eviction", "-f", "-", input=json.dumps(eviction))
        eventually(
            "it is gone",
            lambda: evicted if evicted in [pod["metadata"]["name"] for pod in list_pods_of_first_index()] else "",
        )
    finally:
        s3.freeze(False)
    end, status = wait_for_job(api, space, "drill-test", 900)
    assert end == "Failed"
    assert status["failedIndexes"] == f"{DAMAGED},{UNSIGNED}"
    assert status["succeeded"] == CLUSTERS - 2
    codes = collections.defaultdict(list)
    for pod in api.items(pods):
        index = int(pod["metadata"]["annotations"]["batch.kubernetes.io/job-completion-index"])
        codes[index].append(pod["status"]["containerStatuses"][0]["state"]["terminated"]["exitCode"])
    assert codes[0] == [0]
    assert codes[DAMAGED] == [3]
    assert codes[UNSIGNED] == [3]
    retried = list_pods_of_first_index()[0]
    assert retried["metadata"]["annotations"]["batch.kubernetes.io/job-index-failure-count"] == "1"
    wanted: dict[str, tuple[str, list[str]]] = dict.fromkeys(names, ("proven", []))
    wanted |= {names[DAMAGED]: ("failed", ["snapshot-altered"]), names[UNSIGNED]: ("failed", ["snapshot-not-signed"])}
    assert read_fleet_report(responder, s3, "evidence", signed) == wanted
    NOTES.append(f"indexes {status['completedIndexes']} are complete, and {status['failedIndexes']} have failed")


def damage(responder: RealDriver, s3: LabS3, key: str) -> None:
    """Change one bit of an object."""
    data = bytearray(responder.lab.in_operator(lambda: signing.s3(s3.port, s3.keys, "GET", f"/{BUCKET}/{key}")))
    data[len(data) // 2] ^= 1
    responder.lab.in_operator(lambda: s3.put(key, bytes(data)))


class Machine:
    """The worker, as a machine outside the control plane on which units are installed as their comments say."""

    METRICS = "/var/lib/textfiles"

    def __init__(self, responder: RealDriver) -> None:
        self.lab, self.name = responder.lab, responder.lab.hosts[-1].name
        self.units: list[str] = []

    def run(self, *argv: str) -> str:
        return self.lab.exec(self.name, argv, timeout=300, check=True).stdout

    def put(self, place: str, data: bytes, mode: str, owner: str = "runbook") -> str:
        self.lab.exec(self.name, ["install", "-D", "-m", mode, "-o", owner, "/dev/stdin", place], data, check=True)
        return place

    def install(self, *command: str) -> None:
        """Render units there, and put each below the path that it names."""
        _, *parts = re.split(r"^# ---- (/etc/\S+)\n", self.run("runbook", *command, "--systemd"), flags=re.MULTILINE)
        for place, text in zip(parts[::2], parts[1::2], strict=True):
            self.units.append(Path(self.put(place, text.encode(), "644", "root")).name)
        self.run("systemctl", "daemon-reload")

    def type_and_require_success(self, line: str, variables: dict[str, str]) -> str:
        """Type a line as an ordinary user who may use sudo. It must succeed."""
        login = ("setpriv", f"--reuid={USER}", f"--regid={USER}", "--clear-groups", "env", f"HOME={HOME}")
        shell = (f"USER={USER}", *map("=".join, variables.items()), "sh", "-c", f"umask 022; cd; {line}")
        done = self.lab.exec(self.name, [*login, *shell], timeout=600)
        print("$", line, f"# exit {done.returncode}\n{done.stderr}{done.stdout}")
        assert done.returncode == 0
        return done.stdout

    def read_property(self, unit: str, fact: str) -> str:
        return self.run("systemctl", "show", "--value", "-p", fact, unit).strip()

    def assert_timer_succeeds(self, name: str) -> None:
        """Enable a timer that has missed a run, and wait until the service that it starts has ended well."""
        stamp = self.put(f"/var/lib/systemd/timers/stamp-{name}.timer", b"", "644", "root")
        self.run("touch", "-d", "2 days ago", stamp)
        self.run("systemctl", "enable", "--now", f"{name}.timer")
        service = f"{name}.service"
        eventually(
            f"{service} ends", lambda: "" if self.read_property(service, "ExecMainCode") != "0" else "not yet", 240
        )
        assert self.read_property(service, "Result") == "success"
        self.run("systemctl", "disable", "--now", f"{name}.timer")

    def read_metric(self, name: str, folder: str = METRICS) -> float:
        """As a user like node_exporter reads it; 0 if there is none."""
        read = ["runuser", "-u", "nobody", "--", "sh", "-c", f"cat {folder}/*.prom"]
        found = re.search(rf"^runbook_{name}\{{.*\}} (\S+)$", self.lab.exec(self.name, read).stdout, re.MULTILINE)
        return float(found[1]) if found else 0

    def wait_until_shipped(self, revision: int, folder: str = METRICS) -> None:
        eventually(
            "it ships", lambda: "" if self.read_metric("follow_revision", folder) >= revision else "not yet", 180
        )


@pytest.fixture
def machine(responder: RealDriver, s3: LabS3) -> Iterator[Machine]:
    found = Machine(responder)
    found.run("useradd", "--system", "--home-dir", "/var/lib/runbook", "--shell", "/usr/sbin/nologin", "runbook")
    found.run("install", "-d", "-o", "runbook", found.METRICS)
    found.put("/usr/local/bin/runbook", shipped.program("runbook").read_bytes(), "755", "root")
    found.put("/etc/runbook/test.env", "".join(f"{k}={v}\n" for k, v in s3.variables.items()).encode(), "600", "root")
    yield found
    for unit in found.units:
        print(found.run("journalctl", "--no-pager", "-u", unit))
        found.run("systemctl", "disable", "--now", unit)
        found.run("rm", f"/etc/systemd/system/{unit}")
    found.run("systemctl", "daemon-reload")
    found.run("rm", "-rf", "/etc/runbook", "/var/lib/runbook", "/var/lib/etcd-drill-test", found.METRICS)
    found.run("rm", "-rf", RHEL, "/var/lib/runbook-printed")
    found.run("find", HOME, "-mindepth", "1", "-delete")
    found.run("userdel", "runbook")


def test_timers(responder: RealDriver, s3: LabS3, machine: Machine) -> None:
    rendered_units(responder, s3, machine)
    assert_printed_commands_work(responder, s3, machine)


def rendered_units(responder: RealDriver, s3: LabS3, machine: Machine) -> None:
    """Timers save and drill, and the follower's service survives SIGKILL. Then a restore uses the signed log."""
    lab, signed, tools = responder.lab, Signed(responder.home / "keys"), "/opt/etcd"
    for name in toolchain.ETCD:
        machine.put(f"{tools}/{name}", (responder.tools() / name).read_bytes(), "755", "root")
    files = {"identityFile": lab.identity, "knownHostsFile": lab.known_hosts}
    ssh = {key: machine.put(f"{KEYS}/{file.name}", file.read_bytes(), "600") for key, file in files.items()}
    sign = machine.put(f"{KEYS}/sign", (signed.folder / "key").read_bytes(), "600")
    both = {"store": s3.store("test"), "metrics": machine.METRICS}
    every = {"cron": "*/5 * * * *", "deadline": "4m"}
    responder.write_backup(**both, ssh=ssh, sign=sign, tools={"upload": tools}, follow={"every": "2s"}, schedule=every)
    machine.install(
        "snapshot", "schedule", machine.put("/etc/runbook/backup.yaml", responder.backup.read_bytes(), "644")
    )
    machine.assert_timer_succeeds("runbook-snapshot-test")
    assert machine.read_metric("snapshot_last_run_success") == 1

    required = {"require": "signed", "signedBy": [(signed.folder / "key.pub").read_text().strip()]}
    snapshot = {"identityFile": machine.put(f"{KEYS}/age", responder.identity.read_bytes(), "600"), **required}
    drill = {**both, "snapshot": snapshot, "level": "data", "tools": {"etcd": tools}, "evidence": {"sign": sign}}
    plan = write_document(responder.home / "drill.yaml", "EtcdDrill", drill)
    machine.install("drill", "schedule", machine.put("/etc/runbook/drill.yaml", plan.read_bytes(), "644"))
    machine.assert_timer_succeeds("etcd-drill-test")
    assert machine.read_metric("drill_last_run_success") == 1
    assert read_fleet_report(responder, s3, "test", signed) == {"test": ("proven", [])}

    follower = "runbook-follow-test.service"
    machine.run("systemctl", "enable", "--now", follower)
    machine.wait_until_shipped(responder.revision_shown())
    machine.run("systemctl", "kill", "--signal=SIGKILL", follower)
    with Writer(lab) as writer:
        writer.wait_for(40)
    machine.wait_until_shipped(responder.revision_shown())
    assert machine.read_property(follower, "NRestarts") == "1"
    machine.run("systemctl", "stop", follower)
    assert machine.read_property(follower, "Result") == "success"
    with Writer(lab) as later:
        later.wait_for(10)
    restore_from(responder, s3, "latest", **required)
    assert writer.lost() == set()
    assert later.lost() == set(later.acknowledged)
    responder.judge("run")
    responder.runbook("finish", "--yes")


def assert_printed_commands_work(responder: RealDriver, s3: LabS3, machine: Machine) -> None:
    """A user runs the script of `schedule -o` thrice, with RHEL's secure_path. Only the units write to the store."""
    lab, store, metrics = responder.lab, s3.store("printed"), f"{HOME}/metrics"
    machine.put(RHEL, b'Defaults secure_path="/sbin:/bin:/usr/sbin:/usr/bin"\n', "440", "root")
    init = ["runbook", "init", "--kind=backup", "--name=printed", f"--metrics={metrics}", "-o", "backup.yaml"]
    init += [f"--store={store['url']}", f"--endpoint={store['endpoint']}", f"--region={store['region']}"]
    init += [f"--host=root@{host.ip}" for host in lab.nodes]
    for option, file in (("--identity-file", lab.identity), ("--known-hosts-file", lab.known_hosts)):
        init += [option, machine.put(f"{HOME}/{file.name}", file.read_bytes(), "600", USER)]
    machine.type_and_require_success(shlex.join(init), s3.variables)
    screen = machine.type_and_require_success("runbook snapshot schedule backup.yaml --systemd -o units", s3.variables)
    lines = screen.partition("Type next:\n")[2].splitlines()
    lasting = ("runbook-snapshot-printed.timer", "etcd-drill-printed.timer", "runbook-follow-printed.service")

    def install_and_assert_running(variables: dict[str, str]) -> str:
        """Return the owner, mode and checksum of each file that the script has installed."""
        machine.run("sh", "-c", f"rm -f {metrics}/*.prom")
        for line in lines:
            machine.type_and_require_success(line, variables)
        states = {
            (machine.read_property(unit, "UnitFileState"), machine.read_property(unit, "ActiveState"))
            for unit in lasting
        }
        assert states == {("enabled", "active")}
        assert machine.read_metric("snapshot_last_run_success", metrics) == 1
        assert machine.read_metric("drill_last_run_success", metrics) == 1
        return machine.run("sh", "-ec", f"stat -c '%U %a %n' {INSTALLED}; sha256sum {INSTALLED}")

    try:
        installed = install_and_assert_running(s3.variables)
        assert "root 600 /etc/runbook/printed.env" in installed
        assert install_and_assert_running({}) == installed, "a shell without credentials keeps the stored ones"
        assert install_and_assert_running(s3.variables) == installed
    finally:
        machine.units += [name for name in machine.run("ls", "/etc/systemd/system").split() if "-printed." in name]

    with Writer(lab) as writer:
        writer.wait_for(20)
    machine.wait_until_shipped(responder.revision_shown(), metrics)
    machine.run("systemctl", "stop", *lasting, "runbook-snapshot-printed.service")
    with Writer(lab) as later:
        later.wait_for(10)
    responder.identity.write_text(machine.run("cat", f"{HOME}/backup.key"))
    restore_from(responder, s3, "latest", "printed")
    assert writer.lost() == set()
    assert later.lost() == set(later.acknowledged)
    responder.judge("run")
    responder.runbook("finish", "--yes")
