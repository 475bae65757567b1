"""The forms in which a pod can spell the same flags."""

import json
from collections.abc import Callable
from typing import Any

import yaml

Pod = dict[str, Any]


def command(pod: Pod) -> list[str]:
    words: list[str] = pod["spec"]["containers"][0]["command"]
    return words


def _each(change: Callable[[str], list[str]]) -> Callable[[Pod], None]:
    def edit(pod: Pod) -> None:
        words = command(pod)
        words[1:] = [new for word in words[1:] for new in change(word)]

    return edit


def _args(pod: Pod) -> None:
    words = command(pod)
    pod["spec"]["containers"][0]["args"] = words[1:]
    words[1:] = []


def _only_args(pod: Pod) -> None:
    pod["spec"]["containers"][0]["args"] = pod["spec"]["containers"][0].pop("command")


def _variables(pod: Pod) -> None:
    words = command(pod)
    pairs = [word[2:].split("=", 1) for word in words[1:]]
    env = [{"name": "ETCD_" + key.upper().replace("-", "_"), "value": value} for key, value in pairs]
    pod["spec"]["containers"][0]["env"] = env
    words[1:] = []


def _references(pod: Pod) -> None:
    """All values by reference to literal variables, as the kubelet fills them in."""
    words = command(pod)
    pairs = [word[2:].split("=", 1) for word in words[1:]]
    pod["spec"]["containers"][0]["env"] = [{"name": f"V{i}", "value": v} for i, (_, v) in enumerate(pairs)]
    words[1:] = [f"--{key}=$(V{i})" for i, (key, _) in enumerate(pairs)]


def _repeated(pod: Pod) -> None:
    command(pod).insert(1, "--initial-cluster=x=https://10.9.9.9:2380")


def _second(pod: Pod) -> None:
    """A sidecar stands first: the position decides nothing."""
    pod["spec"]["containers"].insert(0, {"name": "metrics", "image": "x", "command": ["/exporter", "--name=x"]})


def _init(pod: Pod) -> None:
    pod["spec"]["initContainers"] = [{"name": "prepare", "image": "x", "command": ["/prepare", "--name=x"]}]


def _path(pod: Pod) -> None:
    command(pod)[0] = "/usr/local/bin/etcd"


def _bare_boolean(pod: Pod) -> None:
    command(pod)[1:] = [w.removesuffix("=true") if "client-cert-auth" in w else w for w in command(pod)[1:]]


FORMS: dict[str, Callable[[Pod], None]] = {
    "kubeadm's": lambda pod: None,
    "two words": _each(lambda word: word.split("=", 1)),
    "one dash": _each(lambda word: [word[1:]]),
    "one dash, two words": _each(lambda word: word[1:].split("=", 1)),
    "args": _args,
    "only args": _only_args,
    "variables": _variables,
    "references": _references,
    "repeated": _repeated,
    "second container": _second,
    "init container": _init,
    "path": _path,
    "bare boolean": _bare_boolean,
}
BOOLEANS_IN_TWO_WORDS = ("two words", "one dash, two words")
"""`--client-cert-auth true`: Go's package stops at the word `true`, and etcd refuses to start."""


def block_scalar(pod: Pod) -> str:
    words = command(pod)
    pod["spec"]["containers"][0]["command"] = [f"@{i}" for i in range(len(words))]
    text = yaml.safe_dump(pod, width=9999)
    for i, word in reversed(list(enumerate(words))):
        text = text.replace(f"    - '@{i}'\n", f"    - >-\n      {word}\n")
    return text


def quoted(mark: str) -> Callable[[Pod], str]:
    def dump(pod: Pod) -> str:
        text = yaml.safe_dump(pod, width=9999)
        for word in command(pod)[1:]:
            text = text.replace(f"- {word}\n", f"- {mark}{word}{mark}\n")
        assert f"{mark}--initial-cluster=" in text
        return text

    return dump


def nulls(pod: Pod) -> str:
    """As programs write a manifest that they hold as typed data: what is not set is there, and null."""
    keys = ("args", "env", "envFrom", "lifecycle", "securityContext", "workingDir")
    pod["spec"]["containers"][0] |= dict.fromkeys(keys)
    pod["spec"] |= dict.fromkeys(("initContainers", "securityContext"))
    pod["spec"]["volumes"] = [{"emptyDir": None, **volume} for volume in pod["spec"]["volumes"]]
    return yaml.safe_dump(pod, width=9999)


SPELLINGS: dict[str, Callable[[Pod], str]] = {
    "block": lambda pod: yaml.safe_dump(pod, width=9999),
    "folded lines": lambda pod: yaml.safe_dump(pod, width=20),
    "flow": lambda pod: yaml.safe_dump(pod, width=99999, default_flow_style=True),
    "json": lambda pod: json.dumps(pod),
    "json, indented": lambda pod: json.dumps(pod, indent=2),
    "json, tabs": lambda pod: json.dumps(pod, indent="\t"),
    "single quotes": quoted("'"),
    "double quotes": quoted('"'),
    "block scalars": block_scalar,
    "null": nulls,
    "json, null": lambda pod: json.dumps(yaml.safe_load(nulls(pod))),
    "null as ~": lambda pod: nulls(pod).replace(": null\n", ": ~\n"),
    "byte order mark": lambda pod: f"\ufeff{yaml.safe_dump(pod, width=9999)}",
    "CRLF": lambda pod: yaml.safe_dump(pod, width=9999).replace("\n", "\r\n"),
    "marker at the end": lambda pod: f"{yaml.safe_dump(pod, width=9999)}---\n",
    "more documents": lambda pod: f"{yaml.safe_dump(pod, width=9999)}---\nkind: ConfigMap\n--- {{{{\n",
    "document marker and comments": lambda pod: f"# mine\n---\n{yaml.safe_dump(pod, width=9999)}# end\n",
}
