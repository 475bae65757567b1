"""The rendered CronJob: what Kubernetes' schemas say of it, what it may do, and what is refused."""

import shlex
import subprocess
from pathlib import Path
from typing import Any

import pytest

from runbook import __version__
from runbook.backup.schedule.cronjob import plan_for_pod
from runbook.backup.schedule.render import render
from runbook.base.errors import UsageError
from runbook.cli.snapshot.schedule import SHARED_CREDENTIALS_WARNING
from runbook.plan.backup_plan import Backup
from runbook.plan.file.load import load_backup, read_backup
from tests.support.backup_plan import (
    IMAGES,
    NODES,
    VERSIONS,
    Json,
    containers,
    cronjob,
    make_backup_plan,
    schema_violations,
)
from tests.support.driver.in_process import invoke
from tests.support.golden import golden

FILE = {"url": "file:///mnt/backups"}
PKI = "/etc/kubernetes/pki/etcd"


@pytest.fixture(params=["s3", "file", "http", "longest", "signed"])
def any_backup(request: pytest.FixtureRequest, tmp_path: Path) -> Backup:
    """One of each kind that renders differently."""
    more: dict[str, Json] = {
        "s3": {"schedule": {"secret": "etcd-store"}},
        "file": {"store": FILE, "schedule": {"pace": "staging", "etcdImage": "registry.k8s.io/etcd:3.5.16-0"}},
        "http": {"nodes": [{**n, "clientURLs": ["http://10.0.1.1:2379"]} for n in NODES[:1]]},
        "signed": {"sign": "signing.key"},
        "longest": {"name": "a" * 40, "schedule": {"pace": "busy", "namespace": "backups"}},
    }
    return make_backup_plan(tmp_path, **more[request.param])


@pytest.mark.parametrize("version", VERSIONS)
def test_the_cronjob_matches_the_kubernetes_schemas(any_backup: Backup, version: str) -> None:
    for made in cronjob(any_backup):
        assert schema_violations(made, version) == []


def test_the_schemas_are_strict(tmp_path: Path) -> None:
    """Or the test above says nothing."""
    config, job = cronjob(make_backup_plan(tmp_path))
    job["spec"]["jobTemplate"]["spec"]["template"]["spec"]["hostNetwrok"] = True
    job["spec"]["startingDeadlineSeconds"] = "soon"
    config["data"]["backup.yaml"] = 1
    said = schema_violations(job, VERSIONS[0]) + schema_violations(config, VERSIONS[0])
    assert len(said) == 3
    assert "hostNetwrok" in " ".join(said)


def test_the_first_line_names_the_plan_and_the_version_of_runbook(any_backup: Backup) -> None:
    text = render(any_backup, "cronjob")
    assert any_backup.name in text.splitlines()[0]
    golden(text.splitlines()[0].replace(__version__, "<VERSION>"))
    assert "${" not in text
    assert "None" not in text


def test_the_pod_runs_on_a_control_plane_and_has_no_service_account_token(any_backup: Backup) -> None:
    spec = cronjob(any_backup)[1]["spec"]
    pod = spec["jobTemplate"]["spec"]["template"]["spec"]
    assert pod["nodeSelector"] == {"node-role.kubernetes.io/control-plane": ""}
    assert pod["tolerations"][0]["key"] == "node-role.kubernetes.io/control-plane"
    assert pod["hostNetwork"] is True
    assert pod["dnsPolicy"] == "Default"
    assert pod["automountServiceAccountToken"] is False
    assert "serviceAccountName" not in pod
    assert spec["concurrencyPolicy"] == "Forbid"
    assert spec["timeZone"] == "Etc/UTC"
    assert len(cronjob(any_backup)[1]["metadata"]["name"]) <= 52


@pytest.mark.parametrize(
    ("urls", "endpoint"),
    [
        pytest.param(["https://10.0.1.10:2379", "https://10.0.1.11:2379"], "https://$(HOST_IP):2379", id="IPv4"),
        pytest.param(
            ["https://[fd00:10::10]:2379", "https://[fd00:10::11]:2379"], "https://[$(HOST_IP)]:2379", id="IPv6"
        ),
        pytest.param(
            ["http://10.0.1.10:4001", "http://10.0.1.11:4001"], "http://$(HOST_IP):4001", id="no TLS and another port"
        ),
        pytest.param(["https://127.0.0.1:2379"], "https://127.0.0.1:2379", id="IPv4 loopback"),
        pytest.param(["https://[::1]:2379"], "https://[::1]:2379", id="IPv6 loopback"),
        pytest.param(
            ["https://m1.internal:2379", "https://m2.internal:2379"], "https://$(HOST_IP):2379", id="host names"
        ),
        pytest.param(
            ["https://10.0.1.10:2379 https://[fd00::1]:2379", "https://[fd00::2]:2379"],
            "https://[$(HOST_IP)]:2379",
            id="only IPv6 is common to all hosts",
        ),
    ],
)
def test_etcd_is_asked_where_it_listens(tmp_path: Path, urls: list[str], endpoint: str) -> None:
    nodes = [{**node, "clientURLs": text.split()} for node, text in zip(NODES, urls, strict=False)]
    save = containers(cronjob(make_backup_plan(tmp_path, nodes=nodes))[1])[0]
    assert f"--endpoints={endpoint}" in save["command"]
    given = [{"name": "HOST_IP", "valueFrom": {"fieldRef": {"fieldPath": "status.hostIP"}}}]
    assert save.get("env", []) == (given if "HOST_IP" in endpoint else [])


def test_a_member_that_is_known_by_names_alone_is_asked_on_its_loopback(tmp_path: Path) -> None:
    name = "https://m1.internal"
    nodes = [{**NODES[0], "peerURLs": [f"{name}:2380"], "clientURLs": [f"{name}:2379"]}]
    save = containers(cronjob(make_backup_plan(tmp_path, nodes=nodes))[1])[0]
    assert "--endpoints=https://localhost:2379" in save["command"]


def test_no_container_has_more_rights_than_it_needs(any_backup: Backup) -> None:
    made = cronjob(any_backup)[1]
    pod = made["spec"]["jobTemplate"]["spec"]["template"]["spec"]
    assert pod["securityContext"]["runAsNonRoot"] is True
    assert pod["securityContext"]["seccompProfile"] == {"type": "RuntimeDefault"}
    for container in containers(made):
        rights = container["securityContext"]
        assert rights["capabilities"] == {"drop": ["ALL"]}
        assert rights["readOnlyRootFilesystem"] is True
        assert rights["allowPrivilegeEscalation"] is False
        assert {"requests", "limits"} == set(container["resources"])
        assert (rights.get("runAsUser") == 0) == (container["name"] in ("save", "leader", "hand-over"))


def test_only_saving_sees_the_certificates_and_only_pushing_the_credentials(tmp_path: Path) -> None:
    made = cronjob(make_backup_plan(tmp_path, schedule={"secret": "etcd-store"}))[1]
    keys = {c["name"]: [m["mountPath"] for m in c["volumeMounts"] if PKI in m["mountPath"]] for c in containers(made)}
    client_files = [f"{PKI}/ca.crt", f"{PKI}/server.crt", f"{PKI}/server.key"]
    assert keys.pop("leader") == client_files
    assert keys.pop("save") == client_files
    assert keys.pop("push") == [f"{PKI}/ca.crt"]  # no secret: by it the sidecar names the cluster
    assert not any(keys.values())
    assert [c["name"] for c in containers(made) if "envFrom" in c] == ["push"]
    volumes = made["spec"]["jobTemplate"]["spec"]["template"]["spec"]["volumes"]
    assert {v["hostPath"]["type"] for v in volumes if "hostPath" in v} == {"File"}
    mounts = [m for c in containers(made) for m in c["volumeMounts"] if m["name"] != "work"]
    assert all(m["readOnly"] for m in mounts)


def test_the_printed_command_puts_the_signing_key_where_the_pods_plan_reads_it(tmp_path: Path) -> None:
    backup = make_backup_plan(tmp_path, sign="a signing.key")
    printed = invoke("snapshot", "schedule", str(backup.file)).stderr
    (command,) = (line for line in printed.splitlines() if "create secret" in line)
    *_, secret, option = shlex.split(command)
    _, entry, file = option.split("=")
    assert Path(file) == backup.sign

    job = cronjob(backup)[1]
    volumes = job["spec"]["jobTemplate"]["spec"]["template"]["spec"]["volumes"]
    (volume,) = (volume for volume in volumes if volume.get("secret", {}).get("secretName") == secret)
    mounts = {
        c["name"]: m["mountPath"] for c in containers(job) for m in c["volumeMounts"] if m["name"] == volume["name"]
    }
    assert list(mounts) == ["push"]
    assert plan_for_pod(backup)["spec"]["sign"] == f"{mounts['push']}/{entry}"


def test_the_pod_may_store_plain_snapshots_if_its_plan_may(tmp_path: Path) -> None:
    backup = make_backup_plan(tmp_path, store={"url": "s3://backups/prod", "allowUnencrypted": True}, encrypt={})
    assert plan_for_pod(backup)["spec"]["store"]["allowUnencrypted"] is True


def test_the_push_names_its_member_so_that_frozen_data_fails_the_job(any_backup: Backup) -> None:
    push = next(container for container in containers(cronjob(any_backup)[1]) if container["name"] == "push")
    assert '--member "$NODE"' in push["args"][0]
    assert {"name": "RUNBOOK_FAIL_IF_SUSPECT", "value": "1"} in push["env"]


@pytest.mark.parametrize(
    ("result", "code", "prunes"),
    [
        pytest.param("s3://backups/prod/NAME", 0, True, id="stored"),
        pytest.param("s3://backups/prod/NAME", 3, True, id="stored without a protection"),
        pytest.param("", 3, False, id="no good snapshot was stored"),
    ],
)
def test_the_job_prunes_after_every_good_snapshot_and_keeps_the_exit_code(tmp_path, result, code, prunes):
    script = containers(cronjob(make_backup_plan(tmp_path))[1])[-1]["args"][0]
    stand_in = f'runbook() {{ [ "$2" = push ] || {{ echo pruned; return; }}; printf "{result}"; return {code}; }}\n'
    done = subprocess.run(
        ["/bin/sh", "-euc", stand_in + script], env={"NODE": "m1", "ETCD": ""}, capture_output=True, check=False
    )
    assert done.returncode == code
    assert (b"pruned" in done.stdout) == prunes


def test_push_gets_no_pki_option_if_the_etcd_ca_is_in_an_unusual_place(tmp_path: Path) -> None:
    """Or each run would warn of a fingerprint that no run can have."""
    made = cronjob(make_backup_plan(tmp_path, paths={"etcdCA": "/etc/etcd/pki/etcd-ca.pem"}))[1]
    push = containers(made)[-1]
    assert "--pki" not in push["args"][0]
    assert not any("etcd-ca" in m["mountPath"] for m in push["volumeMounts"])
    assert "--pki /etc/kubernetes/pki\n" in containers(cronjob(make_backup_plan(tmp_path))[1])[-1]["args"][0]


def test_the_deadlines_of_the_cronjob_follow_the_schedule(tmp_path: Path) -> None:
    made = cronjob(make_backup_plan(tmp_path, schedule={"cron": "0,20 4 * * *", "deadline": "10m"}))[1]["spec"]
    assert made["schedule"] == "0,20 4 * * *"
    assert made["startingDeadlineSeconds"] == 600
    assert made["jobTemplate"]["spec"]["activeDeadlineSeconds"] == 600
    staging = cronjob(make_backup_plan(tmp_path, schedule={"pace": "staging"}))[1]["spec"]
    assert staging["startingDeadlineSeconds"] == 3600


@pytest.mark.parametrize(
    ("image", "tool"),
    [
        pytest.param("registry.k8s.io/etcd:3.5.16-0", "etcdctl", id="an image of 3.5 has no etcdutl"),
        pytest.param("gcr.io/etcd-development/etcd:v3.6.6", "etcdutl", id="a tag with a v"),
        pytest.param(
            "mirror.internal:5000/etcd:3.7.0@sha256:" + "0" * 64, "etcdutl", id="a mirror with a port and a digest"
        ),
    ],
)
def test_the_cronjob_uses_etcdutl_only_if_the_image_has_it(tmp_path: Path, image: str, tool: str) -> None:
    """Kubernetes' images of etcd 3.5 have no etcdutl, and etcd 3.6's etcdctl has no ``snapshot status``."""
    plan = make_backup_plan(tmp_path, schedule={"etcdImage": image})
    status = next(c for c in containers(cronjob(plan)[1]) if c["name"] == "status")
    assert status["command"][:3] == [tool, "snapshot", "status"]
    assert ("without etcdutl" in render(plan, "cronjob")) == (tool == "etcdctl")


def test_the_cronjob_uses_the_etcd_image_of_the_hosts_if_the_plan_names_none(tmp_path: Path) -> None:
    plan = make_backup_plan(tmp_path, schedule={"etcdImage": ""})
    made = cronjob(plan, "registry.k8s.io/etcd:3.5.21-0")[1]
    assert containers(made)[0]["image"] == "registry.k8s.io/etcd:3.5.21-0"
    assert "etcd:3.5.21-0" in render(plan, "kubernetes", "registry.k8s.io/etcd:3.5.21-0")


def test_a_directory_is_mounted_and_never_made(tmp_path: Path) -> None:
    made = cronjob(make_backup_plan(tmp_path, store={"url": "file:///mnt/two%20words"}))[1]
    volumes = made["spec"]["jobTemplate"]["spec"]["template"]["spec"]["volumes"]
    assert volumes[-1]["hostPath"] == {"path": "/mnt/two words", "type": "Directory"}
    assert containers(made)[-1]["volumeMounts"][-1] == {"name": "store", "mountPath": "/mnt/two words"}


def test_the_plan_in_the_config_map_has_the_same_settings_as_the_original(any_backup: Backup, tmp_path: Path) -> None:
    """What push and prune read there says the same of store, keys and keeping."""
    inside = tmp_path / "inside.yaml"
    inside.write_text(cronjob(any_backup)[0]["data"]["backup.yaml"])
    read = load_backup(inside)[0]
    for name in ("name", "store", "compress", "recipients", "keep"):
        assert getattr(read, name) == getattr(any_backup, name)
    assert read.schedule.effective_cron == any_backup.schedule.effective_cron
    assert read.metrics is None
    assert [node.name for node in read.hosts.nodes] == [node.name for node in any_backup.hosts.nodes]


def test_the_plan_for_the_pod_has_no_ssh_settings_or_local_paths(tmp_path: Path) -> None:
    ssh = {"user": "ops", "identityFile": "/home/ops/.ssh/key", "jump": "bastion.internal"}
    inside = str(plan_for_pod(make_backup_plan(tmp_path, ssh=ssh, metrics="/var/lib/metrics")))
    assert not [word for word in ("ops", "bastion", "/var/lib/metrics") if word in inside]


@pytest.mark.parametrize(
    ("changes", "says"),
    [
        pytest.param({"schedule": {"etcdImage": ""}}, "spec.schedule.etcdImage", id="no etcd image"),
        pytest.param(
            {"schedule": {"etcdImage": ""}},
            "kubectl -n kube-system get pod -l component=etcd -o jsonpath=",
            id="no etcd image: how to find it",
        ),
        pytest.param(
            {"schedule": {"etcdImage": "registry.k8s.io/etcd"}},
            "'registry.k8s.io/etcd'",
            id="an etcd image without a tag",
        ),
        pytest.param(
            {"schedule": {"etcdImage": "registry.k8s.io/etcd:latest"}},
            "etcd:latest",
            id="an etcd image whose tag is no version",
        ),
        pytest.param(
            {"schedule": {"etcdImage": "registry.k8s.io:5000/etcd"}}, ":5000/etcd", id="a registry port is no tag"
        ),
        pytest.param({"schedule": {"image": ""}}, "spec.schedule.image", id="no runbook image"),
        pytest.param({"store": {"url": "host://m1/backups"}}, "spec.store.url", id="a store on a host"),
        pytest.param(
            {"nodes": [NODES[0], {**NODES[1], "paths": {"etcdCert": "/pki/x.crt"}}]},
            "spec.nodes: etcdCA, etcdCert",
            id="certificate paths differ between nodes",
        ),
        pytest.param(
            {"nodes": [NODES[0], {**NODES[1], "clientURLs": ["https://10.0.1.11:4001"]}]},
            "https://$(HOST_IP):4001)",
            id="client ports differ between nodes",
        ),
        pytest.param(
            {"nodes": [NODES[0], {**NODES[1], "clientURLs": ["https://[fd00::1]:2379"]}]},
            "https://[$(HOST_IP)]:2379)",
            id="IP versions differ between nodes",
        ),
        pytest.param(
            {"schedule": {"cron": "*/20 * * * *"}}, "spec.schedule.deadline", id="the deadline is after the next run"
        ),
    ],
)
def test_a_plan_that_cannot_run_as_a_cronjob_is_refused_with_the_key_at_fault(
    tmp_path: Path, changes: dict[str, Any], says: str
) -> None:
    plan = make_backup_plan(tmp_path, **changes)
    with pytest.raises(UsageError) as error:
        render(plan, "kubernetes")
    assert f"{plan.file}: spec." in error.value.message
    assert says in str(error.value)
    golden(error.value.message)
    assert error.value.next


def test_all_reasons_to_refuse_a_cronjob_are_reported_at_once(tmp_path: Path) -> None:
    plan = make_backup_plan(tmp_path, store={"url": "host://m1/backups"}, schedule=dict.fromkeys(IMAGES, ""))
    with pytest.raises(UsageError) as error:
        cronjob(plan)
    assert len(error.value.message.splitlines()) == 3


@pytest.mark.parametrize(
    "more",
    [
        pytest.param([], id="by default"),
        pytest.param(["--systemd"], id="systemd units"),
        pytest.param(["--only", "cronjob"], id="only the CronJob"),
        pytest.param(["--only", "rules"], id="only the rules"),
    ],
)
@pytest.mark.parametrize(
    "store",
    [pytest.param(None, id="s3"), pytest.param({"url": "gs://backups/x"}, id="gs"), pytest.param(FILE, id="file")],
)
def test_shared_credentials_are_warned_of(store: Json | None, more: list[str], tmp_path: Path) -> None:
    """The job saves and prunes with the same credentials; in a directory there are none, and rules use none."""
    spec: dict[str, Any] = {"store": store} if store else {}
    file = make_backup_plan(tmp_path, **spec).file
    done = invoke("snapshot", "schedule", str(file), *more)
    assert done.exit_code == 0, done.output
    assert (SHARED_CREDENTIALS_WARNING in done.stderr) is (store is not FILE and "rules" not in more)
    assert SHARED_CREDENTIALS_WARNING not in done.stdout


def test_the_pod_gets_its_logins_and_prunes_the_log_by_the_plan(tmp_path: Path) -> None:
    schedule = {"imagePullSecret": "registry", "serviceAccount": "backups"}
    config, job = cronjob(make_backup_plan(tmp_path, schedule=schedule, follow={"keep": "168h"}))
    pod = job["spec"]["jobTemplate"]["spec"]["template"]["spec"]
    assert pod["imagePullSecrets"] == [{"name": "registry"}]
    assert pod["serviceAccountName"] == "backups"
    assert schema_violations(job, VERSIONS[0]) == []
    inside, _ = read_backup(config["data"]["backup.yaml"].encode(), tmp_path / "inside.yaml")
    assert inside.follow.keep == 168 * 3600
