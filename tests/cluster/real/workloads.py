"""What the scenarios put into a namespace and then lose: a shop with a volume, Jobs, and an account with rights."""

import json

from runbook.lab import Lab
from tests.cluster.real.api import Api, Json, deployment, is_ready, namespace, pod_spec, secret
from tests.cluster.real.judge import eventually

KINDS = "deployments,statefulsets,replicasets,pods,services,secrets,configmaps,serviceaccounts,persistentvolumeclaims"


def within(name: str, *objects: Json) -> list[Json]:
    """A namespace, and these objects in it."""
    return [namespace(name), *({**each, "metadata": {**each["metadata"], "namespace": name}} for each in objects)]


def open_shop(api: Api, name: str, address: str) -> None:
    """A Deployment, a Secret, a Service with this pinned address, and a StatefulSet on a volume that is retained."""
    room = {"accessModes": ["ReadWriteOnce"], "storageClassName": name}
    volume = {
        **room,
        "capacity": {"storage": "1Mi"},
        "hostPath": {"path": f"/var/lib/{name}", "type": "DirectoryOrCreate"},
        "persistentVolumeReclaimPolicy": "Retain",
    }
    claim = {"metadata": {"name": "data"}, "spec": {**room, "resources": {"requests": {"storage": "1Mi"}}}}
    database = deployment("database", 1) | {"kind": "StatefulSet"}
    database["spec"] |= {"serviceName": "database", "volumeClaimTemplates": [claim]}
    database["spec"]["template"]["spec"]["containers"][0]["volumeMounts"] = [{"name": "data", "mountPath": "/data"}]
    service = {"clusterIP": address, "selector": {"app": "web"}, "ports": [{"port": 80}]}
    api.apply(
        {"apiVersion": "v1", "kind": "PersistentVolume", "metadata": {"name": name}, "spec": volume},
        *within(
            name,
            deployment("web", 2),
            database,
            secret("password", "sesame"),
            {"apiVersion": "v1", "kind": "Service", "metadata": {"name": "web"}, "spec": service},
        ),
    )
    wait_for_shop(api, name)


def wait_for_shop(api: Api, name: str) -> None:
    """Wait until its three pods are Ready. One of them needs the volume."""

    def wrong() -> str:
        ready = [each["metadata"]["name"] for each in api.items(f"/api/v1/namespaces/{name}/pods") if is_ready(each)]
        return "" if len(ready) == 3 and "database-0" in ready else f"only {ready}"

    eventually("the shop's pods are Ready", wrong)


def uids(api: Api, name: str) -> set[str]:
    """Kind, name and uid of the shop's objects."""
    each = '{range .items[*]}{.kind}/{.metadata.name}/{.metadata.uid}{"\\n"}{end}'
    return set(api.kubectl("get", KINDS, "-n", name, "-o", f"jsonpath={each}").split())


def delete_namespace(api: Api, name: str) -> int:
    """Delete it, and wait until it is gone; returns the revision at which its deletion began."""
    began = json.loads(api.kubectl("delete", "--raw", f"/api/v1/namespaces/{name}"))["metadata"]["resourceVersion"]
    eventually("the namespace is gone", lambda: api.kubectl("get", "namespace", name, "--ignore-not-found"), 120)
    return int(began)


def start_job(lab: Lab, into: str, name: str) -> None:
    """A Job on the last host, which runs until `complete_job`."""
    api, spec = Api(lab), {**pod_spec(lab.hosts[-1].name), "restartPolicy": "Never"}
    spec["containers"][0]["name"] = name
    job = {"apiVersion": "batch/v1", "kind": "Job", "metadata": {"name": name}, "spec": {"template": {"spec": spec}}}
    api.apply(*within(into, job))
    eventually("the Job runs", lambda: "" if _job_status(api, into, name).get("ready") else "no Ready pod")


def complete_job(lab: Lab, into: str, name: str) -> None:
    """Its container exits with 0 on SIGTERM."""
    stop = 'crictl stop --timeout 30 "$(crictl ps -q --name "^$0$")"'
    lab.exec(lab.hosts[-1].name, ["sh", "-c", stop, name], check=True)
    eventually("the Job is complete", lambda: "" if job_is_complete(Api(lab), into, name) else "it is not")


def job_is_complete(api: Api, into: str, name: str) -> bool:
    """As the Job controller says."""
    return "completionTime" in _job_status(api, into, name)


def _job_status(api: Api, into: str, name: str) -> Json:
    return api.get(f"/apis/batch/v1/namespaces/{into}/jobs/{name}")["status"]


def account(name: str, binding: str) -> list[Json]:
    """A ServiceAccount, and the binding that lets it read its namespace."""
    rbac = "rbac.authorization.k8s.io"
    rights = {
        "roleRef": {"apiGroup": rbac, "kind": "ClusterRole", "name": "view"},
        "subjects": [{"kind": "ServiceAccount", "name": name}],
    }
    return [
        {"apiVersion": "v1", "kind": "ServiceAccount", "metadata": {"name": name}},
        {"apiVersion": f"{rbac}/v1", "kind": "RoleBinding", "metadata": {"name": binding}, **rights},
    ]
