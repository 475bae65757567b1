"""Write notes into the cluster, and ask etcd and the API servers about them. None of this uses runbook.

A note is a ConfigMap with one text. A reader asks every host, and returns the set of their answers. So a set with one
text means that all hosts agree. A missing note is read as "".
"""

import json

from tests.support.driver.lab import LabDriver
from tests.support.patience import eventually


def write_note(you: LabDriver, text: str, *, name: str = "note", namespace: str = "default") -> None:
    """Create or replace a note through the API server of m1."""
    note = {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": name}, "data": {"text": text}}
    path = f"/api/v1/namespaces/{namespace}/configmaps/{name}"
    _wait_for_api_server(you, "m1")
    you.kubectl("replace", "--raw", path, "--filename=-", input=json.dumps(note))


def read_from_etcd(you: LabDriver, *, name: str = "note", namespace: str = "default") -> set[str]:
    key = f"/registry/configmaps/{namespace}/{name}"
    return {_extract_text(you.get(node.name, key)) for node in you.lab.nodes}


def read_from_api(you: LabDriver, *, name: str = "note", namespace: str = "default") -> set[str]:
    get = ("get", "configmap", name, f"--namespace={namespace}", "--output=json", "--ignore-not-found")
    for node in you.lab.nodes:
        _wait_for_api_server(you, node.name)
    return {_extract_text(you.kubectl(*get, host=node.name)) for node in you.lab.nodes}


def list_ready_api_servers(you: LabDriver) -> list[str]:
    """Return the hosts whose API server is ready at this moment."""
    ask = ["kubectl", "--kubeconfig=/etc/kubernetes/admin.conf", "get", "--raw=/readyz"]
    return [node.name for node in you.lab.nodes if you.lab.exec(node.name, ask).stdout == "ok"]


def read_member_ids(you: LabDriver) -> dict[str, int]:
    """Return etcd's ID of each member, by name."""
    listed = json.loads(you.etcdctl("m1", "member", "list", "--write-out=json"))
    return {member["name"]: member["ID"] for member in listed["members"]}


def _extract_text(note: str) -> str:
    return json.loads(note)["data"]["text"] if note.strip() else ""


def _wait_for_api_server(you: LabDriver, host: str) -> None:
    """An API server that has just started is ready, but refuses requests until it has loaded the RBAC rules."""
    eventually(f"the API server of {host} serves", lambda: you.kubectl("get", "--raw=/api", host=host))
