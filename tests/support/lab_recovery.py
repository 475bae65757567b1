"""Kill the lab's etcd, and read the notes of a recovery."""

from typing import Any

from runbook.lab import Lab
from tests.support.driver.lab import LabDriver

NAMESPACE, VALUE = "/registry/namespaces/payments", "never-to-be-shown"


def notes(responder: LabDriver) -> dict[str, Any]:
    return {note["id"]: note["data"] for note in responder.lines()[0]["recovered"]["notes"]}


def kill_etcd(lab: Lab, host: str, then: str = ":") -> None:
    """Etcd dies, and cannot start again until the restore."""
    kill = "kill -9 $(crictl inspect -o go-template --template '{{.info.pid}}' $(crictl ps -q --name '^etcd$'))"
    lab.exec(host, ["sh", "-ec", f"systemctl stop kubelet; {kill}; {then}"], check=True)
