"""Generate the table that decodes Kubernetes objects: `make kubernetes-types`. It needs Go, but compiles nothing.

A package's generated.proto has each field's number and type. Its Go structs say how the field appears in JSON.
generated.pb.go connects the two, because the protobuf tags of the structs are not reliable.
runbook/snapshots/etcd_files/objects/decoding.py describes the table.
"""

import gzip
import json
import re
import subprocess
import tempfile
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from runbook.snapshots.etcd_files.objects.decoding import LEAVES, TABLE

VERSIONS = ("v0.22.17", "v0.25.16", "v0.28.15", "v0.31.4", "v0.34.4", "v0.37.4")
"""Oldest first. The older ones add removed kinds and fields: a beta version lives for at least three releases."""
CORE = "k8s.io.api.core.v1"
MESSAGE = re.compile(r"^message (\w+) \{\n(.*?)^\}", re.M | re.S)
FIELD = re.compile(r"^  (optional|repeated|map)(?: |<string, )\.?([\w.]+)>? (\w+) = (\d+)", re.M)
STRUCT = re.compile(r"^type (\w+) struct \{\n(.*?)^\}", re.M | re.S)
MEMBER = re.compile(r"^\t(?:(\w+) +)?([^\s/`]+)(?: +`(.*?)`|$)", re.M)
UNMARSHAL = re.compile(r"^func \(m \*(\w+)\) Unmarshal\((.*?)^\}", re.M | re.S)
CASE = re.compile(r"^\t\tcase (\d+):.*?for field (\w+)", re.M | re.S)
Fields = dict[str, list[str]]


def module(name: str, version: str) -> Path:
    argv = ["go", "mod", "download", "-json", f"k8s.io/{name}@{version}"]
    done = subprocess.run(argv, cwd=tempfile.gettempdir(), capture_output=True, check=True)
    return Path(json.loads(done.stdout)["Dir"])


def members(struct: str) -> Iterator[tuple[str, tuple[str, bool]]]:
    """Yield each field's name in Go, its name in JSON, and whether JSON omits its zero value."""
    for name, kind, tags in MEMBER.findall(struct):
        tag = re.search(r'json:"(.*?)"', tags)
        shown, *options = (tag[1] if tag else "").split(",")
        yield name or kind.rpartition(".")[2], (shown or name, "omitempty" in options and not kind.startswith("*"))


def package(directory: Path) -> tuple[dict[str, str], dict[str, Fields]]:
    """Return the kinds and the messages of a Go package. Raises KeyError if a field has no Go counterpart."""
    proto = (directory / "generated.proto").read_text()
    go = "".join(path.read_text() for path in sorted(directory.glob("*.go")) if "generated" not in path.name)
    (own,), (group,) = re.findall(r"^package (.*);", proto, re.M), re.findall(r'\bGroupName += "(.*)"', go)
    structs, kinds, messages = dict(STRUCT.findall(go)), {}, {}
    for name, other in re.findall(r"^type (\w+) v1\.(\w+)$", go, re.M):  # defined as a type of the group's v1
        structs[name] = dict(STRUCT.findall((directory.parent / "v1/types.go").read_text()))[other]
    readers = dict(UNMARSHAL.findall((directory / "generated.pb.go").read_text()))
    for name, body in MESSAGE.findall(proto):
        if name in LEAVES or "ListMeta metadata" in body:  # a list is never stored
            continue
        fields: Fields = {}
        known = dict(members(structs[name])) if name in structs else {"Items": ("", False)}  # a named slice
        in_go = dict(CASE.findall(readers[name]))
        for label, kind, _, number in FIELD.findall(body):
            shown, omitted = known[in_go[number]]
            last = kind.rpartition(".")[2]
            full = last if last in LEAVES else kind if "." in kind else f"{own}.{kind}"
            fields[number] = [shown, full, "omitempty" if omitted and label == "optional" else label]
            if last == "ObjectMeta" and "TypeMeta" in structs[name]:
                kinds[f"{group}/{directory.name}/{name}".lstrip("/")] = f"{own}.{name}"
        messages[f"{own}.{name}"] = fields
    return kinds, messages


def generate() -> dict[str, Any]:
    """Raises KeyError for a type that the decoder does not know."""
    kinds: dict[str, str] = {}
    messages: dict[str, Fields] = {}
    for version in VERSIONS:
        directories = sorted(path.parent for path in module("api", version).glob("*/*/generated.proto"))
        for directory in (module("apimachinery", version) / "pkg/apis/meta/v1", *directories):
            more, described = package(directory)
            kinds |= more
            for name, fields in described.items():
                messages.setdefault(name, {}).update(fields)
    # Until 1.28 a claim had the type of a container's resources, with one more field.
    messages[f"{CORE}.VolumeResourceRequirements"].setdefault("3", messages[f"{CORE}.ResourceRequirements"]["3"])
    used, pending = {}, list(kinds.values())
    while pending:
        if (name := pending.pop()) not in used and name not in LEAVES:
            used[name] = messages[name]
            pending += [kind for _, kind, _ in used[name].values()]
    return {"kubernetes": VERSIONS[-1].replace("v0", "1"), "kinds": kinds, "messages": used}


if __name__ == "__main__":
    TABLE.write_bytes(gzip.compress(json.dumps(generate(), sort_keys=True, indent=0).encode(), mtime=0))
