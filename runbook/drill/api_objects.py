"""List every kind of a snapshot through an API server, which decodes and decrypts each object."""

from collections.abc import Iterator, Mapping
from urllib.parse import quote

from runbook.base.text import plural
from runbook.drill.record import DrillRecord, Json
from runbook.lab.guest.jsonhttp import Client
from runbook.plan.kinds import HEARTBEATS

PAGE_SIZE = 25
"""Objects per request. One object may have 1.5 MiB."""
INTERNAL_KINDS = frozenset(["other", "ranges", *HEARTBEATS])
"""Keys that the API does not offer as objects."""
CHANGING_KINDS = frozenset(
    [
        "events",
        "leases",
        "ipaddresses",
        "flowschemas",
        "prioritylevelconfigurations",
        "apiservices.apiregistration.k8s.io",
    ]
)
"""Kinds that expire, or that a starting API server removes itself."""
BLOCKED_SOCKET = "/dev/null/blocked"
"""The socket to which the API server sends its connections to the real cluster. It cannot exist."""
STORED_AS = {"replicationcontrollers": "controllers", "ingresses": "ingress"}
DEFINITIONS = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions"


class ListRefused(Exception):
    """The API server refused a list. Only its status is kept: its message may quote a value."""

    def __init__(self, status: int, answer: Json) -> None:
        super().__init__(status)
        self.needs_webhook = BLOCKED_SOCKET in str(answer.get("message"))
        """The list needs a webhook, which a drill does not call."""


def list_all(client: Client, in_file: Mapping[str, int], record: DrillRecord) -> None:
    """Record whether the API lists at least the file's objects of each kind. The API server adds its own."""
    custom = _custom_kind_paths(client)
    paths = _built_in_kind_paths(client, set(custom)) | custom
    kinds = sorted(set(in_file) - INTERNAL_KINDS)
    unread = [kind for kind in kinds if kind not in paths]
    problems = []
    listed_counts = {}
    for kind in (kind for kind in kinds if kind in paths):
        try:
            listed_counts[kind] = sum(1 for _ in _list_objects(client, paths[kind]))
        except ListRefused as error:
            if error.needs_webhook:
                unread.append(kind)
            else:
                problems.append(f"{kind}: HTTP {error}")
        else:
            if listed_counts[kind] < in_file[kind] and kind not in CHANGING_KINDS:
                problems.append(f"{kind}: {listed_counts[kind]} listed, {in_file[kind]} in the file")
    saw = "; ".join(problems) or f"the API lists the snapshot's objects of {plural(len(listed_counts), 'kind')}"
    record.judge("kinds", bool(listed_counts) and not problems, saw)
    if unread:
        why = "this API server does not serve them, or needs a webhook for them"
        record.note("kinds-not-read", "warned", f"not read, because {why}: {', '.join(unread)}")


def _list_objects(client: Client, path: str) -> Iterator[Json]:
    token = ""
    while True:
        status, page = client.request("GET", f"{path}?limit={PAGE_SIZE}&continue={quote(token)}")
        if status != 200:
            raise ListRefused(status, page)
        yield from page.get("items") or ()
        token = page["metadata"].get("continue", "")
        if not token:
            return


def _custom_kind_paths(client: Client) -> dict[str, str]:
    """Return the path of each custom kind, preferably in its stored version."""
    paths = {}
    try:
        for definition in _list_objects(client, DEFINITIONS):
            name = definition["metadata"]["name"]
            spec = definition["spec"]
            served = [version for version in spec["versions"] if version["served"]]
            for version in sorted(served, key=lambda version: version["storage"]):
                paths[name] = f"/apis/{spec['group']}/{version['name']}/{spec['names']['plural']}"
    except ListRefused:
        pass  # the definitions are a kind too, and fail there
    return paths


def _built_in_kind_paths(client: Client, custom: set[str]) -> dict[str, str]:
    """Return the path of each kind that discovery names, by the names that it may have in etcd."""
    _, group_list = client.request("GET", "/apis")
    groups = group_list.get("groups", [])
    versions = [
        (group["name"], f"/apis/{version['groupVersion']}") for group in groups for version in group["versions"]
    ]
    paths: dict[str, str] = {}
    for group, base in [("", "/api/v1"), *versions]:
        _, resource_list = client.request("GET", base)
        for resource in resource_list.get("resources", []):
            name = resource["name"]
            if "list" in resource["verbs"] and f"{name}.{group}" not in custom:
                for kind in (STORED_AS.get(name, name), f"{name}.{group}"):
                    paths.setdefault(kind, f"{base}/{name}")
    return paths
