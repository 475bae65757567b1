"""Reads the real API over one connection. A poll costs a small fraction of a start of kubectl."""

from runbook.lab import Lab
from runbook.lab.errors import LabError
from runbook.lab.health import api_client
from tests.cluster.real.api import Api, Json


class QuickApi(Api):
    """Not for several threads. ``kinds`` has each resource that can be deleted, with its version."""

    def __init__(self, lab: Lab) -> None:
        super().__init__(lab, lab.api_hosts[0])
        self._client = api_client(lab, lab.api_hosts[0], 30)
        self.kinds: list[tuple[str, Json]] = []

    def close(self) -> None:
        self._client.close()

    def get(self, path: str) -> Json:
        """One object or list; {} if there is none. Raises LabError."""
        try:
            code, answer = self.lab.in_operator(lambda: self._client.request("GET", path))
        except OSError as error:
            self.close()
            raise LabError(f"{path}: {error}") from error
        if code not in (200, 404):
            raise LabError(f"{path}: {code}: {answer}")
        return answer if code == 200 else {}

    def discover(self) -> None:
        """Each resource counts once, in the first version that has it."""
        found = {}
        groups = self.get("/apis")["groups"]
        for version in ("v1", *(one["groupVersion"] for group in groups for one in group["versions"])):
            for one in self.get(_root(version))["resources"]:
                if {"list", "delete"} <= set(one["verbs"] or ()):
                    found.setdefault((version.rpartition("/")[0], one["name"]), (version, one))
        self.kinds = list(found.values())

    def everything(self, but: tuple[str, ...]) -> list[Json]:
        """All objects of the cluster, except those of these resources."""
        return [
            {**one, "apiVersion": version, "kind": resource["kind"]}
            for version, resource in self.kinds
            if resource["name"] not in but
            for one in self.items(f"{_root(version)}/{resource['name']}") or ()
        ]

    def exists(self, namespace: str, typed: str) -> bool:
        """``typed`` is KIND/NAME."""
        kind, name = typed.split("/")
        version, resource = next((version, one) for version, one in self.kinds if one["kind"].lower() == kind)
        within = f"/namespaces/{namespace}" if resource["namespaced"] else ""
        return bool(self.get(f"{_root(version)}{within}/{resource['name']}/{name}"))


def _root(version: str) -> str:
    return f"/apis/{version}" if "/" in version else f"/api/{version}"
