"""A stand-in for crictl: ps, pods, images, exec, stop, rm, stopp, rmp, logs, inspect, version; with the real JSON.

A host with /etc/crio has CRI-O beside an idle containerd, which crictl asks unless it is given an endpoint
(cri-tools, `main_unix.go`). CRI-O's images are those of its store (`server/image_status.go`), and no container outlives
a reboot (`wipeIfAppropriate` in `server/server.go`).
"""

from __future__ import annotations

import getopt
import json
import os
import re
import sys
import time
from collections.abc import Callable
from typing import Any

from runbook.lab.guest.wire import EXITED, PROGRAMS, READY, ROOT, RUNNING, STATE, ask

Json = dict[str, Any]
PATH = f"{PROGRAMS}:/usr/bin:/bin"
LISTED_FIELDS = ("id", "podSandboxId", "metadata", "image", "imageRef", "state", "createdAt", "labels", "annotations")
HAS_CRIO = os.path.isdir(f"{ROOT}/etc/crio")
ENDPOINT = "CONTAINER_RUNTIME_ENDPOINT"
SHORT_OPTIONS = "aqlo:r:i:t:p:f"
LONG_OPTIONS = [
    "all", "quiet", "latest", "no-trunc", "force", "output=", "name=", "state=", "label=", "pod=", "id=", "namespace=",
    "template=", "timeout=", "tail=", "since=", "runtime-endpoint=", "image-endpoint=", "config=",
]  # fmt: skip


def fail(text: str) -> int:
    """Print an error like crictl's logger."""
    print(
        f'time="{time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime())}" level=fatal msg={json.dumps(text)}',
        file=sys.stderr,
    )
    return 1


def asks_crio() -> bool:
    """Return True if the endpoint is CRI-O's."""
    return os.environ.get(ENDPOINT, "").endswith("/crio.sock")


def show_stored_image(options: dict[str, str], name: str) -> int:
    """Show an image of CRI-O's store."""
    with open(f"{ROOT}/var/lib/containers/storage/overlay-images/images.json") as file:
        matches = [image for image in json.load(file) if name in image.get("names", ())]
    if not (matches and asks_crio()):
        return fail(f'no such image "{name}" present')
    document = {"status": {"id": matches[0]["id"], "repoTags": matches[0]["names"]}}
    return show_part(document, options["template"]) if "template" in options else show(document)


def containers(kind: str = "containers") -> list[Json]:
    """Return all containers, newest first; or all ``sandboxes``."""
    if HAS_CRIO and not asks_crio():
        return []
    with open(f"{STATE}/all.json") as file:
        items: list[Json] = json.load(file)[kind]
    return items


def filter_by_labels(items: list[Json], options: dict[str, str]) -> list[Json]:
    """Return the items that have all requested labels."""
    wanted = [pair.partition("=") for pair in options.get("label", "").split(",") if pair]
    return [item for item in items if all(item["labels"].get(key) == value for key, _, value in wanted)]


def show(document: Json) -> int:
    """Print JSON as crictl does."""
    print(json.dumps(document, indent=2))
    return 0


def show_part(document: Json, template: str) -> int:
    """Print one value of a document, like `--output go-template --template '{{.a.b}}'`."""
    value: Any = document
    for key in template.strip("{} ").strip(".").split("."):
        value = value.get(key, "<no value>") if isinstance(value, dict) else "<no value>"
    print(value)
    return 0


def print_table(rows: list[list[str]]) -> int:
    """Print padded columns."""
    widths = [max(len(row[column]) for row in rows) + 3 for column in range(len(rows[0]))]
    for row in rows:
        print("".join(cell.ljust(width) for cell, width in zip(row, widths, strict=True)).rstrip())
    return 0


def format_age(created: str) -> str:
    """Format a time like crictl's `Created` column."""
    seconds = int(time.time() - int(created) / 1e9)
    for size, unit in ((86400, "day"), (3600, "hour"), (60, "minute")):
        if seconds >= size:
            count = seconds // size
            return f"{count} {unit}{'s' if count > 1 else ''} ago"
    return f"{seconds} seconds ago"


def select_containers(options: dict[str, str], arguments: list[str]) -> list[Json]:
    """Return the containers that `ps` should list."""
    selected = containers()
    state = options.get("state", "")
    if state:
        selected = [container for container in selected if container["state"].lower().endswith(state.lower())]
    elif "all" not in options:
        selected = [container for container in selected if container["state"] == RUNNING]
    selected = filter_by_labels(selected, options)
    selected = [
        container for container in selected if re.search(options.get("name", ""), container["metadata"]["name"])
    ]
    selected = [container for container in selected if container["podSandboxId"].startswith(options.get("pod", ""))]
    id_prefix = options.get("id", arguments[0] if arguments else "")
    selected = [container for container in selected if container["id"].startswith(id_prefix)]
    return selected[:1] if "latest" in options else selected


def ps(options: dict[str, str], arguments: list[str]) -> int:
    """List containers."""
    selected = select_containers(options, arguments)
    if "quiet" in options:
        print("\n".join(container["id"] for container in selected), end="\n" if selected else "")
        return 0
    if options.get("output") == "json":
        return show({"containers": [{key: container[key] for key in LISTED_FIELDS} for container in selected]})
    rows = [["CONTAINER", "IMAGE", "CREATED", "STATE", "NAME", "ATTEMPT", "POD ID", "POD"]]
    for container in selected:
        state = container["state"].removeprefix("CONTAINER_").capitalize()
        name = container["metadata"]["name"]
        attempt = str(container["metadata"]["attempt"])
        pod = container["labels"]["io.kubernetes.pod.name"]
        rows.append(
            [
                container["id"][:13],
                container["imageRef"],
                format_age(container["createdAt"]),
                state,
                name,
                attempt,
                container["podSandboxId"][:13],
                pod,
            ]
        )
    return print_table(rows)


def pods(options: dict[str, str], _: list[str]) -> int:
    """List pod sandboxes."""
    selected = filter_by_labels(containers("sandboxes"), options)
    state = options.get("state", "").lower()
    if state not in ("", "ready", "notready"):
        print(f"{time.strftime('%Y/%m/%d %H:%M:%S')} --state should be ready or notready", file=sys.stderr)
        return 1
    if state:
        selected = [sandbox for sandbox in selected if (sandbox["state"] == READY) == (state == "ready")]
    for key in ("name", "namespace"):
        selected = [sandbox for sandbox in selected if re.search(options.get(key, ""), sandbox["metadata"][key])]
    selected = [sandbox for sandbox in selected if sandbox["id"].startswith(options.get("id", ""))]
    selected = selected[:1] if "latest" in options else selected
    if "quiet" in options:
        print("\n".join(sandbox["id"] for sandbox in selected), end="\n" if selected else "")
        return 0
    if options.get("output") == "json":
        return show({"items": selected})
    rows = [["POD ID", "CREATED", "STATE", "NAME", "NAMESPACE", "ATTEMPT", "RUNTIME"]]
    for sandbox in selected:
        state = "Ready" if sandbox["state"] == READY else "NotReady"
        meta = sandbox["metadata"]
        names = [meta["name"], meta["namespace"], str(meta["attempt"])]
        rows.append([sandbox["id"][:13], format_age(sandbox["createdAt"]), state, *names, "(default)"])
    return print_table(rows)


def images(options: dict[str, str], _: list[str]) -> int:
    """List images: here, only those that containers name."""
    names = sorted({container["imageRef"] for container in containers()})
    if options.get("output") == "json":
        return show(
            {
                "images": [
                    {"id": name, "repoTags": [name], "repoDigests": [], "size": "0", "pinned": False} for name in names
                ]
            }
        )
    rows = [["IMAGE", "TAG", "IMAGE ID", "SIZE"]]
    for name in names:
        repository, _, tag = name.rpartition(":")
        rows.append([repository, tag, name[:13], "0B"])
    return print_table(rows)


def stop_or_remove_sandboxes(arguments: list[str], verb: str) -> int:
    """Run `stopp` or `rmp` for each named sandbox."""
    if not arguments:
        return fail("ID cannot be empty")
    code = 0
    for id_prefix in arguments:
        matches = [sandbox for sandbox in containers("sandboxes") if sandbox["id"].startswith(id_prefix)]
        if len(matches) != 1:
            code = fail(f"{verb} sandbox {id_prefix}: rpc error: code = NotFound desc = not found")
            continue
        answer = ask({"op": verb, "id": matches[0]["id"]})
        if "error" in answer:
            code = fail(f"{verb} sandbox {id_prefix}: {answer['error']}")
        else:
            print(f"{'Stopped' if verb == 'stopp' else 'Removed'} sandbox {id_prefix}")
    return code


def stop_or_remove_containers(options: dict[str, str], arguments: list[str], verb: str) -> int:
    """Run `stop` or `rm` for each named container; like crictl's, the default grace period is 0."""
    if not arguments:
        return fail("ID cannot be empty")
    code = 0
    for id_prefix in arguments:
        matches = [container for container in containers() if container["id"].startswith(id_prefix)]
        if len(matches) != 1:
            code = fail(
                "rpc error: code = NotFound desc = "
                f"an error occurred when try to find container {id_prefix!r}: not found"
            )
            continue
        stop = {"op": "stop", "id": matches[0]["id"], "grace": float(options.get("timeout", "0")), "wait": True}
        answer: Json = {}
        if verb == "stop" or "force" in options:
            answer = ask(stop)
        if verb == "rm" and "error" not in answer:
            answer = ask({"op": "remove", "id": matches[0]["id"]})
        if "error" in answer:
            code = fail(f"{verb} container {id_prefix}: {answer['error']}")
        else:
            print(id_prefix)
    return code


def logs(options: dict[str, str], arguments: list[str]) -> int:
    """Print a container's log on standard error, because the lab's containers log there, like etcd."""
    for container in containers():
        if arguments and container["id"].startswith(arguments[0]):
            with open(container["logPath"], errors="replace") as file:
                lines = file.readlines()
            count = int(options.get("tail", "-1"))
            sys.stderr.writelines(lines[-count:] if count > 0 else lines)
            return 0
    return fail(f"rpc error: code = NotFound desc = container {arguments[:1]} not found")


def inspect(options: dict[str, str], arguments: list[str]) -> int:
    """Print containers in full, one after the other; Go templates can only be a path, such as `{{.info.pid}}`."""
    if arguments[1:]:
        return inspect(options, arguments[:1]) or inspect(options, arguments[1:])
    for container in containers():
        if arguments and container["id"].startswith(arguments[0]):
            status = {key: container[key] for key in LISTED_FIELDS if key != "podSandboxId"}
            status |= {
                "exitCode": container["exitCode"],
                "finishedAt": container["finishedAt"],
                "logPath": container["logPath"],
            }
            reason = "Completed" if container["exitCode"] == 0 else "Error"
            status |= {"reason": reason if container["state"] == EXITED else "", "message": ""}
            document: Json = {
                "status": status,
                "info": {"pid": container["pid"], "sandboxID": container["podSandboxId"]},
            }
            return (
                show_part(document, options["template"]) if options.get("output") == "go-template" else show(document)
            )
    return fail(f"rpc error: code = NotFound desc = container {arguments[:1]} not found")


def execute(arguments: list[str]) -> int:
    """Run a program in a container. The lab's own programs are found even if they are not on the host's PATH."""
    if any(container["id"].startswith(arguments[0]) and container["state"] == RUNNING for container in containers()):
        os.execvpe(arguments[1], arguments[1:], {**os.environ, "PATH": PATH})  # noqa: S606 - intended
    return fail(f'rpc error: code = NotFound desc = an error occurred when try to find container "{arguments[0]}"')


def inspect_image(options: dict[str, str], names: list[str]) -> int:
    """Show images. A host has every release in the lab's own repository, and whatever a container names."""
    if HAS_CRIO:
        return max(show_stored_image(options, name) for name in names)
    named = {container["imageRef"] for container in containers()}
    for name in names:
        if name not in named and not re.fullmatch(r"images\.lab\.invalid/[a-z-]+:v?[1-9]\.\d+\.\d+(-\d+)?", name):
            return fail(f'no such image "{name}" present')
        show({"status": {"id": name, "repoTags": [name]}})
    return 0


def version(_: dict[str, str], __: list[str]) -> int:
    """Print the runtime's version."""
    print("Version:  0.1.0\nRuntimeName:  runbook-lab\nRuntimeVersion:  0\nRuntimeApiVersion:  v1")
    return 0


VERBS: dict[str, Callable[[dict[str, str], list[str]], int]] = {
    "ps": ps,
    "pods": pods,
    "images": images,
    "logs": logs,
    "inspect": inspect,
    "inspecti": inspect_image,
    "version": version,
}
NAMES = {
    "-a": "all",
    "-q": "quiet",
    "-l": "latest",
    "-o": "output",
    "-r": "runtime-endpoint",
    "-t": "timeout",
    "-p": "pod",
}


def main(argv: list[str]) -> int:
    """Run one command."""
    if argv[:1] == ["exec"] and len(argv) > 2:
        return execute(argv[1:])
    try:
        global_options, rest = getopt.getopt(argv, SHORT_OPTIONS, LONG_OPTIONS)
        verb = rest[0] if rest else ""
        # After the verb, short flags may have other meanings: `rm -f`.
        verb_options, arguments = getopt.gnu_getopt(rest[1:], SHORT_OPTIONS, LONG_OPTIONS)
    except getopt.GetoptError as error:
        return fail(str(error))
    names = {**NAMES, "-f": "force", "-i": "image-endpoint"}
    options: dict[str, str] = {}
    for flag, value in [*global_options, *verb_options]:
        name = names.get(flag, flag.removeprefix("--"))
        options[name] = f"{options[name]},{value}" if name == "label" and name in options else value
    os.environ[ENDPOINT] = options.get("runtime-endpoint", os.environ.get(ENDPOINT, ""))
    if HAS_CRIO and asks_crio() and not os.path.exists("/run/crio/crio.sock"):
        return fail("validate service connection: dial unix /var/run/crio/crio.sock: no such file or directory")
    try:
        if verb in ("stopp", "rmp"):
            return stop_or_remove_sandboxes(arguments, verb)
        if verb in ("stop", "rm"):
            return stop_or_remove_containers(options, arguments, verb)
        if verb in VERBS:
            return VERBS[verb](options, arguments)
    except PermissionError as error:
        return fail(f"connect: permission denied: {error.filename}")
    return fail(f"the lab's crictl does not support the command {verb!r}")


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
