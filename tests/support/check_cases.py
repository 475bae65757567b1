"""Read a case of a check: hosts that are healthy but for the answers in a YAML file, and the findings to expect.

``docs/dev/recipes.md`` describes the files.

A command is named as it is typed, but without options like ``--name=value``. A script is named by its name, or by
its name and its first or last argument.
"""

import base64
import json
import re
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, fields, is_dataclass, replace
from pathlib import Path
from typing import Any

import yaml

from runbook.base.shell import Script
from runbook.control_plane.supervisors.static_pods import manifest_files
from runbook.hosts.programs import certificate_files
from runbook.plan.custom_step import CustomStep
from runbook.plan.finding import Finding, reference_of_check
from runbook.plan.plan import Plan
from runbook.plan.step import Command, Result, Target
from tests.support.healthy_cluster import (
    PLAN,
    certificate,
    certificates_text,
    four_manifests,
    manifests_output,
    plain_argv,
    sample,
)

ANSWER = {"out", "err", "code", "sample", "replace", "append", "json", "add"}


@dataclass
class CheckCase:
    """One YAML file. ``asked`` collects the answers that were used, ``sent`` the names of all commands."""

    plan: Mapping[str, Any] = field(default_factory=dict)
    hosts: Mapping[str, Mapping[str, Mapping[str, Any]]] = field(default_factory=dict)
    finds: Sequence[Mapping[str, Any]] = ()
    also: Sequence[str] = ()
    asked: set[tuple[str, str]] = field(default_factory=set)
    sent: set[str] = field(default_factory=set)

    def change(self, target: Target, command: Command, healthy: Result) -> Result:
        """Return the case's answer to a command, or the healthy one."""
        names = command_names(command)
        self.sent.add(min(names, key=len))
        for host in ("all", target.name):
            differences = self.hosts.get(host, {})
            for key in names & differences.get("answers", {}).keys():
                self.asked.add((host, key))
                healthy = _answer(differences["answers"][key], healthy)
            if manifest_files.READ_SCRIPT.name in names and "manifests" in differences:
                files = four_manifests(target.node)
                edited = {name: _file(files, name, edit) for name, edit in differences["manifests"].items()}
                healthy = Result(
                    0, manifests_output({name: text for name, text in (files | edited).items() if text is not None})
                )
            if certificate_files.READ_SCRIPT.name in names and "certificates" in differences:
                made = {end: _certificate(end, what) for end, what in differences["certificates"].items()}
                healthy = Result(0, certificates_text(target.node, made))
        return healthy

    @property
    def unused(self) -> set[tuple[str, str]]:
        """The answers to commands that no check has sent."""
        return {(host, key) for host, told in self.hosts.items() for key in told.get("answers", {})} - self.asked

    def expected(self, finding: Finding) -> bool:
        """Return True if the case expects this finding."""
        return any(
            finding.host in hosts_of(one)
            and str(finding.severity) == one["severity"]
            and finding.reference == one.get("reference", reference_of_check(finding.check))
            and all(text in finding.saw for text in _listed(one.get("saw", "")))
            and all(text in finding.do for text in _listed(one.get("do", "")))
            for one in self.finds
        )


def read_case(path: Path) -> tuple[CheckCase, Plan]:
    """Read a case, and return it with its plan."""
    case = CheckCase(**yaml.load(path.read_text(), yaml.CSafeLoader))
    plan = apply_changes(PLAN, case.plan)
    return case, replace(plan, steps=tuple(CustomStep(**keys) for keys in plan.steps))


def mask_times(text: str) -> str:
    """Mask what depends on the clock, for a golden file: ages and offsets."""
    return re.sub(
        r"\b\d+ d( \d+ h)?( \d+ min)?\b|\b\d+ h( \d+ min)?\b|\b\d+ min( \d+ s)?\b|\b\d+\.\d s\b|(?<=clock is )\d+ s",
        "<DURATION>",
        text,
    )


def hosts_of(expected: Mapping[str, Any]) -> list[str]:
    """Return the hosts of an expected finding; ``plan`` stands for the whole plan."""
    return ["" if host == "plan" else host for host in _listed(expected["host"])]


def _listed(value: str | list[str]) -> list[str]:
    return value if isinstance(value, list) else [value]


def command_names(command: Command) -> set[str]:
    """Return the names of a command in a case."""
    words = plain_argv(command)
    if words[:2] == ("sh", "-c"):
        name = words[2].name if isinstance(words[2], Script) else "script"
        return {name, *(f"{name} {word}" for word in (*words[4:5], words[-1]))}
    options = words.index("get") if words[0].endswith("kubectl") else 1  # kubectl's are words of their own
    typed = " ".join([words[0], *(w for w in words[options:] if not (w.startswith("--") and "=" in w))])
    return {typed, typed.partition("?labelSelector")[0]}


def apply_changes(value: Any, changes: Any) -> Any:
    """Return a part of the plan with these changes; those of a tuple of nodes apply to each node."""
    if is_dataclass(value) and not isinstance(value, type):
        known = {f.name for f in fields(value)}
        assert set(changes) <= known, f"the plan has no {set(changes) - known}, but {sorted(known)}"
        return replace(value, **{key: apply_changes(getattr(value, key), new) for key, new in changes.items()})
    if isinstance(value, tuple) and isinstance(changes, dict):
        return tuple(apply_changes(one, changes) for one in value)
    if isinstance(changes, list):
        return tuple(apply_changes(None, one) for one in changes)
    return Path(changes) if isinstance(value, Path) else changes


def _answer(told: Any, healthy: Result) -> Result:
    """Return a host's answer: the whole output as text, or a mapping with the keys of ``ANSWER``."""
    if isinstance(told, str):
        return Result(0, told)
    assert set(told) <= ANSWER, f"an answer has no {set(told) - ANSWER}, but {sorted(ANSWER)}"
    edits = set(told) & {"replace", "append", "json", "add"}
    out = healthy.out if edits else told.get("out", "")
    out = sample(told["sample"]) if "sample" in told else out
    if "add" in told:
        out = re.sub(r"\d+", lambda number: str(int(number[0]) + told["add"]), out, count=1)
    if "json" in told:
        out = _json(out, told["json"])
    return Result(
        told.get("code", 0), _replaced(out, told.get("replace", {})) + told.get("append", ""), told.get("err", "")
    )


def _replaced(text: str, pairs: Mapping[str, str]) -> str:
    for old, new in pairs.items():
        assert old in text, f"not in the healthy answer: {old!r}"
        text = text.replace(old, new)
    return text


def _json(text: str, edits: Mapping[str, Any]) -> str:
    """Set values by their path, such as ``items/0/status``; null removes them."""
    document = json.loads(text)
    for path, value in edits.items():
        *parents, last = [int(key) if key.isdecimal() else key for key in path.split("/")]
        place = document
        for key in parents:
            place = place[key]
        if value is None:
            del place[last]
        elif isinstance(place, list) and last == len(place):
            place.append(value)
        else:
            place[last] = value
    return json.dumps(document)


def _file(files: Mapping[str, str | None], name: str, edit: Any) -> str | None:
    """Return a manifest: its text, null to remove it, or a mapping with ``copy`` (of which file) and ``replace``."""
    if edit is None or isinstance(edit, str):
        return edit
    return _replaced(files[edit.get("copy", name)] or "", edit.get("replace", {}))


def _certificate(path: str, told: Any) -> str:
    """Return a file of the PKI: its text, or a certificate with these properties."""
    if isinstance(told, str):
        return told
    made = certificate(**told)
    return base64.b64encode(made.encode()).decode() + "\n" if path.endswith(".conf") else made
