"""Check that every host's API server can decrypt the snapshot.

The EncryptionConfiguration contains the keys, so it stays on the host. A script there prints only the types of
providers, the names of keys, and the names and sockets of KMS plugins. None of these is secret: etcd stores them in
clear text before each value.
"""

import contextlib
import re
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field

from runbook.base.shell import Script
from runbook.base.text import listed, plural
from runbook.base.untrusted import ParseError
from runbook.control_plane.checks.facts.cluster import CONTROL_PLANE_NODES
from runbook.control_plane.checks.facts.host import CONFIG
from runbook.control_plane.checks.scripts import shell
from runbook.control_plane.checks.surveyed import Fact, on_api_hosts
from runbook.control_plane.facts.collecting import Collecting, Cost, Visit
from runbook.hosts.commands import read_only_script, ssh_command
from runbook.hosts.programs import kubernetes
from runbook.hosts.programs.clients import kubectl
from runbook.hosts.programs.host_config import ApiServerConfig
from runbook.hosts.programs.host_yaml import KEY_NAMES
from runbook.plan.check import Answers
from runbook.plan.finding import Finding, Rank, Severity
from runbook.plan.plan import Node, Plan, Worker
from runbook.plan.step import Command, Result, Target
from runbook.restore.checks.preflight.snapshot_content import ContentCheck
from runbook.snapshots.etcd_files.format.content import Content, Encrypted

FLAG = "encryption-provider-config"

KEY_NAMES_SCRIPT = Script("encryption.NAMES", KEY_NAMES + shell("encryption_key_names", "encryption.NAMES"))

_SOCKET = re.compile(r"/[^\x00-\x1f]{1,200}")
_NOT_ASKED = Result(0)


@dataclass
class Provider:
    """One provider: its type, version (KMS only), names of its keys or of the plugin, and socket."""

    kind: str
    version: str = ""
    names: list[str] = field(default_factory=list)
    socket: str = ""


@dataclass
class KeyNames:
    """The names in one configuration file. ``is_parsed``: the file could be parsed."""

    is_parsed: bool = False
    has_unknown_parts: bool = False
    providers: list[Provider] = field(default_factory=list)
    listens: dict[str, bool] = field(default_factory=dict)
    """Whether a socket takes a connection, by its path on the host, as far as that is known."""

    def can_decrypt(self, group: Encrypted) -> bool:
        """Return True if these values can be decrypted, judged by names."""
        kind, _, version = group.provider.partition(" ")
        return any(
            provider.kind == kind and group.key in provider.names and version in ("", provider.version or "v1")
            for provider in self.providers
        )


def parse_key_names(text: str) -> Mapping[str, KeyNames]:
    """Parse the output of :data:`KEY_NAMES_SCRIPT`, by file on the host."""
    files: dict[str, KeyNames] = {}
    current = KeyNames()
    for line in text.splitlines():
        keyword, _, word = line.partition(" ")
        provider = current.providers[-1] if current.providers else Provider("")
        match keyword:
            case "file":
                current = files.setdefault(word, KeyNames())
            case "form":
                current.is_parsed = True
            case "unknown":
                current.has_unknown_parts = True
            case "provider":
                current.providers.append(Provider(word))
            case "version":
                provider.version = word
            case "name":
                provider.names.append(word)
            case "socket" if _SOCKET.fullmatch(word):
                provider.socket = word
            case "listens" | "dead":
                current.listens[word] = keyword == "listens"
    return files


@dataclass(frozen=True)
class EncryptionAnswers:
    """The names in an API server's encryption configuration, and its /readyz. Both are empty if it has no such file."""

    names: Result = _NOT_ASKED
    health: Result = _NOT_ASKED


def _read_encryption(visit: Visit) -> Collecting[EncryptionAnswers]:
    api = (yield from CONFIG.collect(visit)).api
    container_path = api.flag(FLAG) if api else ""
    host_path = api.on_host(container_path) if api and container_path else None
    if api is None or host_path is None:
        return EncryptionAnswers()
    names = read_only_script(KEY_NAMES_SCRIPT, host_path, *(word for mount in api.mounts for word in mount))
    return EncryptionAnswers(**(yield {"names": names, "health": _readyz_question(visit.target)}))


ENCRYPTION = Fact(
    "encryption",
    "the encryption configuration",
    Cost.REQUEST,
    _read_encryption,
    on_api_hosts,
    lambda target: [read_only_script(KEY_NAMES_SCRIPT, "$CONFIG", "$MOUNT", "$PATH"), _readyz_question(target)],
    keeps_failures=True,
)


class Encryption(ContentCheck, id="Encryption"):
    """Every API server can decrypt the snapshot's encrypted objects."""

    rank = Rank.DATA
    advice = "Give the API server the encryption keys from the time of the snapshot, and start its KMS plugins."
    if_ignored = "the API server cannot read the encrypted objects, and may not become ready"
    collectors = (CONFIG, CONTROL_PLANE_NODES, ENCRYPTION)

    def concerns(self, plan: Plan, host: Node | Worker) -> bool:
        """Select the hosts of the API servers."""
        return host in plan.api_hosts

    def judge_content(self, plan: Plan, content: Content, answers: Answers, now: float) -> Iterator[Finding]:
        """Judge each host separately: if one of three lacks a key, every third request fails."""
        serves = any(listing.answer.ok for listing in CONTROL_PLANE_NODES.of(answers).values())
        for node, config in CONFIG.of(answers).items():
            api = config.api
            encryption = ENCRYPTION.of(answers)[node]
            names = encryption.names
            if api is None:
                continue  # reported by the checks of the manifests
            if not names.ok:
                used_keys = _describe_keys(content.encrypted) or "no encryption"
                error = names.tail() or "no answer"
                saw = f"cannot read the API server's encryption configuration: {error}; the snapshot uses {used_keys}"
                do = (
                    "open the file that the API server's --encryption-provider-config names, "
                    "and look for the snapshot's keys"
                )
                yield self.warns(node.name, saw, do)
                continue
            files = parse_key_names(names.out)
            key_finding = self._judge_configuration(node, api, content, files)
            failure = _describe_plugin_failure(api, files, encryption.health)
            if not failure or key_finding.severity is Severity.BLOCKS:
                yield key_finding
            if failure:
                yield self._report_dead_plugin(node, failure, serves=serves)

    def _report_dead_plugin(self, node: Node, failure: str, *, serves: bool) -> Finding:
        """Report a KMS plugin that does not work, and block only if the cluster serves.

        A dead cluster has nothing to lose, and its plugin may only be waiting for the kubelet or for the API.
        """
        saw = f"{failure}; the API server does not become ready without its plugin"
        if serves:
            do = (
                "get the plugin to work, then check again; if the plugin ran from an object that was deleted, "
                "such as a DaemonSet, apply that object again, or ignore this check so that the restore brings the "
                "object back"
            )
            return self.blocks(node.name, saw, do)
        return self.warns(node.name, saw, "start the plugin first, unless it starts together with the control plane")

    def _judge_configuration(
        self, node: Node, api: ApiServerConfig, content: Content, files: Mapping[str, KeyNames]
    ) -> Finding:
        container_path = api.flag(FLAG)
        path = api.on_host(container_path) if container_path else ""
        used_keys = _describe_keys(content.encrypted)
        if not container_path:
            if content.encrypted:
                saw = f"the API server has no --{FLAG}, but the snapshot is encrypted with {used_keys}"
                do = "give the API server an encryption configuration with these keys, as when the snapshot was taken"
                return self.blocks(node.name, saw, do)
            return self.ok(node.name, "neither the snapshot nor the API server uses encryption at rest")
        if path is None or path not in files:
            on_host = path or "no host path is mounted there"
            saw = f"--{FLAG} is {container_path}, but that file does not exist ({on_host})"
            command = ssh_command(node, "ls", "-l", path or container_path)
            return self.blocks(node.name, saw, f"put the encryption configuration back; to check the path: {command}")
        names = files[path]
        if not names.is_parsed or names.has_unknown_parts or not names.providers:
            saw = f"runbook cannot parse {path} reliably; the snapshot uses {used_keys or 'no encryption'}"
            do = f"check manually that this file has the snapshot's keys: {ssh_command(node, 'less', path)}"
            if not content.encrypted:
                return self.ok(node.name, f"nothing in the snapshot is encrypted; {path} was not parsed")
            return self.warns(node.name, saw, do)
        return self._compare_keys(node, api, content, path, names)

    def _compare_keys(self, node: Node, api: ApiServerConfig, content: Content, path: str, names: KeyNames) -> Finding:
        missing = [group for group in content.encrypted if not names.can_decrypt(group)]
        if missing:
            available = listed(f"{provider.kind} {listed(provider.names)}".strip() for provider in names.providers)
            do = (
                f"add the missing keys, with their old values, to {path}; otherwise the restored API server cannot "
                "read these objects"
            )
            return self.blocks(
                node.name,
                f"the snapshot is encrypted with {_describe_keys(missing)}, but {path} has only {available}",
                do,
            )
        if content.encrypted and not any(provider.kind == "identity" for provider in names.providers):
            encrypted_count = sum(group.count for group in content.encrypted if group.kind == "secrets")
            plain_count = content.kinds.get("secrets", 0) - encrypted_count
            if plain_count > 0:
                saw = (
                    f"the snapshot has {plural(plain_count, 'unencrypted Secret')}, but {path} has no identity provider"
                )
                do = f"to make them readable, add `identity: {{}}` as the last provider for Secrets in {path}"
                # Only an encrypted Secret shows that the file's providers apply to Secrets at all.
                report = self.blocks if encrypted_count else self.warns
                return report(node.name, saw, do)
        plugins = [
            provider
            for provider in names.providers
            if provider.kind == "kms" and _is_needed(provider, content.encrypted)
        ]
        if plugins:
            where = listed(
                f"{provider.names[0]} at {provider.socket or 'an unknown socket'}"
                f"{_describe_socket(provider, api, names)}"
                for provider in plugins
            )
            do = "make sure that the plugin runs while the control plane is down: it must decrypt the restored objects"
            return self.warns(node.name, f"the snapshot needs the KMS plugin {where}", do)
        return self.ok(
            node.name, f"{path} has all keys that the snapshot needs: {_describe_keys(content.encrypted) or 'none'}"
        )


def _is_needed(plugin: Provider, encrypted: Sequence[Encrypted]) -> bool:
    return bool(plugin.names) and any(
        group.provider.startswith("kms ") and group.key in plugin.names for group in encrypted
    )


def _readyz_question(target: Target) -> Command:
    return kubectl(target, "get", "--raw", "/readyz?verbose", timeout=8, early=True)


def _is_listening(plugin: Provider, api: ApiServerConfig, names: KeyNames) -> bool | None:
    """Return whether the plugin takes a connection; None if that is unknown."""
    path = plugin.socket if plugin.socket.startswith("/@") else api.on_host(plugin.socket)
    return names.listens.get(path or "")


def _describe_plugin_failure(api: ApiServerConfig, files: Mapping[str, KeyNames], health: Result) -> str:
    """Return the proof that a plugin does not work, or "". The API server needs each one, whatever the snapshot has."""
    for names in files.values():
        for plugin in names.providers:
            if plugin.socket and _is_listening(plugin, api, names) is False:
                return f"nothing listens on {plugin.socket}, the socket of the KMS plugin {listed(plugin.names)}"
    with contextlib.suppress(ParseError):
        for check in kubernetes.parse_readyz(f"{health.out}\n{health.err}"):
            if check.startswith("kms-provider"):
                return f"a KMS plugin fails the check {check} of the API server's /readyz"
    return ""


def _describe_socket(plugin: Provider, api: ApiServerConfig, names: KeyNames) -> str:
    if not plugin.socket:
        return ""
    if _is_listening(plugin, api, names):
        return " (it listens now)"
    if api.on_host(plugin.socket) is None:
        return " (the API server's manifest does not mount this socket from the host)"
    return " (runbook could not try this socket)"


def _describe_keys(encrypted: Sequence[Encrypted]) -> str:
    """Describe the keys in use, and the objects that they encrypt."""
    keys: dict[tuple[str, str], list[str]] = {}
    for group in encrypted:
        keys.setdefault((group.provider, group.key), []).append(f"{group.kind}: {group.count}")
    return listed(f"{provider} {key} ({listed(counts)})" for (provider, key), counts in keys.items())
