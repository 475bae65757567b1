"""A Job finishes and a volume is rescued. Neither a restore nor a late rollback may repeat the work or the harm."""

import json
from pathlib import Path

import pytest
import yaml

from tests.cluster.real.api import Json, is_ready, pod, pod_spec, unique
from tests.cluster.real.judge import eventually
from tests.cluster.real.workloads import job_is_complete, within
from tests.support.driver.real import RealDriver

pytestmark = pytest.mark.real
WORK = 'echo "$JOB" >> "/out/$0"; while [ ! -e /out/finish ]; do sleep 0.2; done'
FORGET_PODS = 'crictl pods -q --label "job-name=$0" | xargs -r crictl rmp -f'
"""What the kubelet's garbage collection does within minutes."""
HOST_PROGRAMS = {"/usr": "/usr", "/lib": "/usr/lib", "/lib64": "/usr/lib64"}
"""No image here has a shell, so the Jobs use their node's."""


class Payroll:
    """A namespace with a Job, a CronJob and a volume. Each run of a Job appends one line to a file on the node."""

    def __init__(self, responder: RealDriver) -> None:
        self.lab, self.api = responder.lab, responder.api
        self.name = unique("payroll")
        self.node = self.lab.hosts[-1].name
        self.directory = f"/var/lib/{self.name}"

    def start(self) -> None:
        cron_job = {"schedule": "* * * * *", "concurrencyPolicy": "Forbid", "successfulJobsHistoryLimit": 20}
        cron_job["jobTemplate"] = {"spec": self._build_job_spec("report")}
        self.api.apply(
            self._build_volume(),
            *within(
                self.name,
                {
                    "apiVersion": "batch/v1",
                    "kind": "Job",
                    "metadata": {"name": "pay"},
                    "spec": self._build_job_spec("pay"),
                },
                {"apiVersion": "batch/v1", "kind": "CronJob", "metadata": {"name": "report"}, "spec": cron_job},
                self._build_claim(),
                self._build_database(),
            ),
        )
        eventually("the database runs", lambda: "" if is_ready(self.get("pod/database")) else "it does not")
        eventually("both Jobs run", lambda: "" if self.read_lines("pay") and self.read_lines("report") else "no", 180)
        eventually("all pods are Ready", lambda: "" if all(map(is_ready, self.get("pods")["items"])) else "no")

    def _build_job_spec(self, file: str) -> Json:
        mounts = {inside: path for inside, path in HOST_PROGRAMS.items() if Path(path).exists()}
        mounts["/out"] = self.directory
        spec = {**pod_spec(self.node), "restartPolicy": "Never"}
        spec["volumes"] = [
            {"name": inside[1:], "hostPath": {"path": path, "type": "DirectoryOrCreate"}}
            for inside, path in mounts.items()
        ]
        job_name = {"fieldRef": {"fieldPath": "metadata.labels['job-name']"}}
        spec["containers"][0] |= {
            "command": ["/usr/bin/bash", "-c", WORK, file],
            "env": [{"name": "JOB", "valueFrom": job_name}, {"name": "PATH", "value": "/usr/bin"}],
            "volumeMounts": [{"name": inside[1:], "mountPath": inside} for inside in mounts],
        }
        return {"template": {"spec": spec}}

    def _build_volume(self) -> Json:
        """Kubernetes itself deletes a hostPath volume below /tmp."""
        spec = {"accessModes": ["ReadWriteOnce"], "storageClassName": self.name, "capacity": {"storage": "1Mi"}}
        spec |= {"persistentVolumeReclaimPolicy": "Delete", "hostPath": {"path": f"/tmp/{self.name}"}}
        return {"apiVersion": "v1", "kind": "PersistentVolume", "metadata": {"name": self.name}, "spec": spec}

    def _build_claim(self) -> Json:
        spec = {"accessModes": ["ReadWriteOnce"], "storageClassName": self.name, "volumeName": self.name}
        spec["resources"] = {"requests": {"storage": "1Mi"}}
        return {"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": {"name": "data"}, "spec": spec}

    def _build_database(self) -> Json:
        """A pod that uses the claim, and so delays the claim's deletion."""
        database = pod("database", self.node)
        database["spec"]["volumes"] = [{"name": "data", "persistentVolumeClaim": {"claimName": "data"}}]
        return database

    def get(self, what: str) -> Json:
        return json.loads(self.api.kubectl("get", what, "-n", self.name, "--ignore-not-found", "-o", "json") or "{}")

    def read_lines(self, file: str) -> list[str]:
        return self.lab.exec(self.node, ["cat", f"{self.directory}/{file}"]).stdout.split()

    def describe_job(self, name: str) -> str:
        pods = [each["status"] for each in self.get("pods")["items"] if each["metadata"]["name"].startswith(name)]
        return json.dumps({"job": self.get(f"job/{name}")["status"], "pods": pods})

    def finish_jobs(self) -> None:
        """Let the Jobs end, and delete their pods, so that no kubelet remembers them."""
        self.lab.exec(self.node, ["touch", f"{self.directory}/finish"], check=True)
        for job in ("pay", self.read_lines("report")[0]):
            eventually(f"{job} is complete", lambda job=job: "" if job_is_complete(self.api, self.name, job) else "no")
            self.api.kubectl("delete", "pods", "-n", self.name, "-l", f"job-name={job}")
            self.lab.exec(self.node, ["sh", "-c", FORGET_PODS, job])

    def release_volume(self) -> None:
        """Let the deletion of the claim end."""
        self.api.persist("delete", "pod", "database", "-n", self.name, "--ignore-not-found", input="")
        eventually("the claim is gone", lambda: "it exists" if self.get("pvc/data") else "")

    def find_volume_phase(self) -> str:
        return str(self.get(f"pv/{self.name}").get("status", {}).get("phase", "gone"))

    def remove(self) -> None:
        self.api.delete("namespace", self.name)
        self.api.delete("pv", self.name)


def take_snapshot_amid_work(responder: RealDriver) -> Payroll:
    payroll = Payroll(responder)
    payroll.start()
    responder.api.kubectl("delete", "pvc", "data", "-n", payroll.name, "--wait=false")
    responder.take_snapshot()
    return payroll


def finish_and_rescue(responder: RealDriver, payroll: Payroll) -> None:
    payroll.finish_jobs()
    responder.api.kubectl("patch", f"pv/{payroll.name}", "-p", '{"spec":{"persistentVolumeReclaimPolicy":"Retain"}}')
    payroll.release_volume()


def restore_after_rescue(responder: RealDriver, *, protect: bool) -> Payroll:
    payroll = take_snapshot_amid_work(responder)
    finish_and_rescue(responder, payroll)

    responder.init()
    if not protect:
        plan = yaml.safe_load(responder.plan.read_text())
        plan["spec"].setdefault("restore", {})["protect"] = False
        responder.plan.write_text(yaml.safe_dump(plan, sort_keys=False))
    responder.runbook("preview", "--check", responder.plan)
    with responder.outage("run"):
        responder.runbook("run", responder.plan, "--yes")
    payroll.release_volume()
    return payroll


def wait_for_next_report(payroll: Payroll) -> None:
    """A new run of the CronJob also shows that the kubelet and the controllers have worked on the restored objects."""
    known = set(payroll.read_lines("report"))
    eventually("the CronJob runs again", lambda: "" if set(payroll.read_lines("report")) - known else "no new Job", 180)


def run_task(responder: RealDriver, about: str) -> None:
    """Type the command of the task that names this object, on its host."""
    tasks = json.loads(responder.runbook("report", "--output", "json").stdout)["follow_up"]
    (task,) = (task for task in tasks if f" {about}" in task["why"] and "restore has" in task["why"])
    responder.lab.exec(task["on"], ["sh", "-ec", task["command"]], check=True)


def roll_back_after_rescue(responder: RealDriver) -> Payroll:
    """The Jobs still run in the old data. They finish, and the volume is released, only in the restored cluster."""
    payroll = take_snapshot_amid_work(responder)
    responder.init()
    with responder.outage("run"):
        responder.runbook("run", responder.plan, "--yes")
    finish_and_rescue(responder, payroll)

    with responder.outage("rollback"):
        responder.runbook("rollback", "--discard-writes")
    payroll.release_volume()
    return payroll


@pytest.mark.nodes(1)
def test_protected(responder: RealDriver) -> None:
    assert_protected_and_finish(responder, restore_after_rescue(responder, protect=True))
    assert_protected_and_finish(responder, roll_back_after_rescue(responder))


def assert_protected_and_finish(responder: RealDriver, payroll: Payroll) -> None:
    wait_for_next_report(payroll)
    assert payroll.read_lines("pay") == ["pay"]
    reports = payroll.read_lines("report")
    assert sorted(reports) == sorted(set(reports))
    assert job_is_complete(responder.api, payroll.name, "pay")
    assert payroll.find_volume_phase() == "Released"

    run_task(responder, f"jobs/{payroll.name}/pay")
    eventually("the copy of the Job runs", lambda: "" if len(payroll.read_lines("pay")) == 2 else "it does not")
    run_task(responder, f"persistentvolumes/{payroll.name}")
    eventually("the volume is erased", lambda: "" if payroll.find_volume_phase() == "gone" else "it is not")
    responder.api.kubectl("delete", "job", "pay", "-n", payroll.name, "--cascade=foreground")  # no finalizer is stuck
    responder.runbook("finish", "--yes")
    payroll.remove()


@pytest.mark.nodes(1)
def test_unprotected(responder: RealDriver) -> None:
    """With `protect: false`, the same story does the harm."""
    payroll = restore_after_rescue(responder, protect=False)

    eventually("the Job runs again", lambda: "" if payroll.read_lines("pay")[1:] else payroll.describe_job("pay"))
    eventually("the volume is erased", lambda: "" if payroll.find_volume_phase() == "gone" else "it is not")
    responder.runbook("finish", "--yes")
    payroll.remove()
