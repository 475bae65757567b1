"""Encryption at rest: the names that a host tells of its configuration, and what is judged by them."""

import base64
import json
import os
import socket
import subprocess
from collections.abc import Callable
from pathlib import Path

import pytest
import yaml
from hypothesis import HealthCheck, given, settings
from hypothesis import strategies as st

from runbook.control_plane.facts.collecting import CollectorJob, Visit
from runbook.control_plane.supervisors.static_pods import manifest_files
from runbook.plan.finding import Severity
from runbook.plan.step import Result, Target
from runbook.restore.checks.preflight import encryption
from runbook.restore.checks.preflight.encryption import parse_key_names
from tests.support.encrypted_snapshots import ENC, HELD, encrypted
from tests.support.examples import examples
from tests.support.golden import golden
from tests.support.healthy_cluster import (
    PLAN,
    RUN_INPUTS,
    Change,
    change_answer,
    fixed_answer,
    manifest,
    manifests_output,
)
from tests.support.snapshot_content import POD, findings_of_check, plan_with_history
from tests.support.snapshot_file import History

pytestmark = pytest.mark.usefixtures("kubectl")
OK, WARNS, BLOCKS = Severity.OK, Severity.WARNS, Severity.BLOCKS
SECRET = base64.b64encode(b"0123456789abcdef0123456789abcdef").decode()
CONFIG = f"""# the keys of 2026
apiVersion: apiserver.config.k8s.io/v1
kind: EncryptionConfiguration
resources:
  - resources:
      - secrets
      - "*.apps"
    providers:
      - aescbc:
          keys:
            - name: key2   # the newest
              secret: {SECRET}
            - secret: "{SECRET}"
              name: 'key1'
      - kms:
          apiVersion: v2
          name: vault
          endpoint: unix:///run/kms/vault.sock
          timeout: 3s
      - identity: {{}}
"""
TAKEN = [("aescbc", ["key2", "key1"]), ("kms", ["vault"]), ("identity", [])]


def format_provider(kind: str, *names: str, version: str = "", socket_path: str = "") -> str:
    lines = [f"provider {kind}"]
    if version:
        lines.append(f"version {version}")
    lines += [f"name {name}" for name in names]
    if socket_path:
        lines.append(f"socket {socket_path}")
    return "\n".join(lines)


def format_key_names(
    *providers: str,
    path: str = "/srv/enc/config.yaml",
    is_parsed: bool = True,
    has_unknown_parts: bool = False,
    socket_state: str = "",
) -> str:
    """Return what ``KEY_NAMES_SCRIPT`` prints about one configuration file."""
    lines = [f"file {path}"]
    if is_parsed:
        lines.append("form")
    lines += providers
    if has_unknown_parts:
        lines.append("unknown")
    if socket_state:
        lines.append(f"{socket_state} /srv/enc/kms.sock")
    return "\n".join(lines) + "\n"


BOTH_KEYS = format_provider("aescbc", "key1", "key2")
IDENTITY = format_provider("identity")
PLUGIN = format_provider("kms", "vault", version="v2", socket_path="/etc/kubernetes/enc/kms.sock")
PLUGIN_V1 = format_provider("kms", "vault", socket_path="/etc/kubernetes/enc/kms.sock")


def serve_key_names(names: str) -> list[Change]:
    """All hosts have the manifest; m2's file is taken apart to these lines, the others' are in order."""
    good = format_key_names(BOTH_KEYS, IDENTITY)

    def add_encryption_flag(target: Target, result: Result) -> Result:
        lines = []
        for line in result.out.splitlines():
            kind, name, body = (*line.split(), "")[:3]
            if base64.b64decode(name) == b"kube-apiserver.yaml":
                body = base64.b64encode(encrypted(base64.b64decode(body).decode()).encode()).decode()
            lines.append(f"{kind} {name} {body}")
        return Result(0, "\n".join(lines) + "\n")

    return [
        change_answer(manifest_files.READ_SCRIPT, add_encryption_flag, on=""),
        change_answer(encryption.KEY_NAMES_SCRIPT, fixed_answer(good), on=""),
        change_answer(encryption.KEY_NAMES_SCRIPT, fixed_answer(names)),
    ]


KMS = [*HELD, (4, b"/registry/secrets/a/2", b"k8s:enc:kms:v2:vault:xx")]
PLAIN = [*HELD, (5, b"/registry/secrets/a/3", b"{}")]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("names", "held", "severity"),
    [
        pytest.param(format_key_names(BOTH_KEYS, IDENTITY), HELD, OK, id="all keys"),
        pytest.param(format_key_names(format_provider("aescbc", "key1")), HELD, BLOCKS, id="one key"),
        pytest.param(format_key_names(format_provider("aesgcm", "key1", "key2")), HELD, BLOCKS, id="other provider"),
        pytest.param(format_key_names(IDENTITY), HELD, BLOCKS, id="only identity"),
        pytest.param(format_key_names(BOTH_KEYS, path="/etc/enc/config.yaml"), HELD, BLOCKS, id="other path"),
        pytest.param("", HELD, BLOCKS, id="no file"),
        pytest.param(format_key_names(BOTH_KEYS, has_unknown_parts=True), HELD, WARNS, id="unknown line"),
        pytest.param(format_key_names(BOTH_KEYS, is_parsed=False), HELD, WARNS, id="no form"),
        pytest.param(format_key_names(), HELD, WARNS, id="no provider"),
        pytest.param(format_key_names(BOTH_KEYS), PLAIN, BLOCKS, id="plain Secret"),
        pytest.param(format_key_names(BOTH_KEYS, IDENTITY), KMS, BLOCKS, id="no plugin"),
        pytest.param(format_key_names(BOTH_KEYS, PLUGIN, IDENTITY), KMS, WARNS, id="socket not tried"),
        pytest.param(format_key_names(BOTH_KEYS, PLUGIN, IDENTITY, socket_state="listens"), KMS, WARNS, id="plugin"),
        pytest.param(format_key_names(BOTH_KEYS, PLUGIN_V1, IDENTITY), KMS, BLOCKS, id="plugin v1"),
        pytest.param(format_key_names(BOTH_KEYS, PLUGIN, IDENTITY), HELD, OK, id="unused plugin"),
    ],
)
def test_a_host_whose_encryption_configuration_lacks_a_key_of_the_snapshot_blocks(
    tmp_path: Path, names: str, held: History, severity: Severity
) -> None:
    findings_by_name = {
        finding.host: finding
        for finding in findings_of_check("Encryption", *serve_key_names(names), plan=plan_with_history(tmp_path, held))
    }
    assert findings_by_name["m2"].severity is severity, findings_by_name["m2"]
    golden(findings_by_name["m2"].saw)
    assert bool(findings_by_name["m2"].do) == (severity is not OK)


def test_hosts_without_an_encryption_configuration_block_only_an_encrypted_snapshot(tmp_path: Path) -> None:
    reported_findings = findings_of_check("Encryption", plan=plan_with_history(tmp_path, HELD))
    assert {(finding.host, finding.severity) for finding in reported_findings} == {
        (host, BLOCKS) for host in ("m1", "m2", "m3")
    }
    assert "--encryption-provider-config" in reported_findings[0].saw
    golden(reported_findings[0].saw)
    assert {
        finding.severity
        for finding in findings_of_check("Encryption", plan=plan_with_history(tmp_path, [(2, POD, b"v")]))
    } == {OK}


def run_key_names_script(tmp_path: Path, config: str, edit: Callable[[str], str] = lambda text: text) -> Result:
    """What the host prints of this configuration, if its manifest is edited so; nothing if nothing more is asked."""
    there = tmp_path / "enc"
    there.mkdir(exist_ok=True)
    (there / "config.yaml").write_text(config)
    text = edit(encrypted(manifest(PLAN.nodes[0], "kube-apiserver")).replace("/srv/enc", str(there)))
    read = Result(0, manifests_output({"kube-apiserver.yaml": text}))
    job = CollectorJob(encryption.ENCRYPTION, Visit(Target(PLAN, RUN_INPUTS, PLAN.nodes[0])))
    job.advance({"config": read})
    if not job.questions:
        return Result(0)
    completed = subprocess.run(job.questions["names"].unmasked_argv(), capture_output=True, text=True, check=False)
    return Result(completed.returncode, completed.stdout, completed.stderr)


def convert_to_json(text: str) -> str:
    return json.dumps(yaml.safe_load(text))


EDITS: dict[str, Callable[[str], str]] = {
    "as kubeadm writes it": lambda text: text,
    "in quotes": lambda text: text.replace(
        f"--encryption-provider-config={ENC}", f'"--encryption-provider-config={ENC}"'
    ),
    "in two words": lambda text: text.replace(f"config={ENC}", f"config\n    - {ENC}"),
    "JSON": convert_to_json,
    "in flow style": lambda text: yaml.safe_dump(yaml.safe_load(text), default_flow_style=True, width=9999),
    "JSON in lines": lambda text: json.dumps(json.loads(convert_to_json(text)), indent=1),
}


@pytest.mark.parametrize("edit", EDITS)
@pytest.mark.parametrize("form", ["YAML", "anchor", "JSON", "JSON in lines"])
def test_key_names_are_read_from_every_form_of_the_encryption_configuration(
    tmp_path: Path, edit: str, form: str
) -> None:
    config = {
        "YAML": CONFIG,
        "anchor": CONFIG.replace(f"secret: {SECRET}", f"secret: &s {SECRET}").replace(f'"{SECRET}"', "*s"),
        "JSON": convert_to_json(CONFIG),
        "JSON in lines": json.dumps(json.loads(convert_to_json(CONFIG)), indent=2),
    }
    result = run_key_names_script(tmp_path, config[form], EDITS[edit])
    assert result.code == 0
    assert result.err == ""
    (names,) = [n for path, n in parse_key_names(result.out).items() if path == f"{tmp_path}/enc/config.yaml"]
    assert [(provider.kind, provider.names) for provider in names.providers] == TAKEN
    assert names.providers[1].version == "v2"
    assert names.providers[1].socket == "/run/kms/vault.sock"
    assert names.is_parsed is True
    assert names.has_unknown_parts is False
    assert SECRET not in result.out


def test_the_socket_is_asked_and_not_its_file(tmp_path: Path) -> None:
    config = CONFIG.replace("unix:///run/kms/vault.sock", "unix:///etc/kubernetes/enc/k.sock")
    (tmp_path / "enc").mkdir()
    place = tmp_path / "enc/k.sock"
    with socket.socket(socket.AF_UNIX) as plugin:
        plugin.bind(str(place))
        plugin.listen()
        assert f"listens {place}" in run_key_names_script(tmp_path, config).out.splitlines()
    assert f"dead {place}" in run_key_names_script(tmp_path, config).out.splitlines()
    place.unlink()
    assert f"dead {place}" in run_key_names_script(tmp_path, config).out.splitlines()


def test_a_kms_plugin_on_an_abstract_socket_is_reported_as_listening_or_dead(tmp_path: Path) -> None:
    name = f"kms-test-{os.getpid()}"
    config = CONFIG.replace("/run/kms/vault.sock", f"/@{name}")
    with socket.socket(socket.AF_UNIX) as plugin:
        plugin.bind(f"\0{name}")
        plugin.listen()
        assert f"listens /@{name}" in run_key_names_script(tmp_path, config).out.splitlines()
    assert f"dead /@{name}" in run_key_names_script(tmp_path, config).out.splitlines()


NO_API = change_answer("get", fixed_answer(code=1, err="connection refused"), on="")
UNHEALTHY = change_answer(
    "/readyz?verbose", fixed_answer(code=1, err="[+]ping ok\n[-]kms-providers failed: reason withheld\n")
)


@pytest.mark.parametrize(
    ("state", "changes", "severity"),
    [
        pytest.param("listens", [], OK, id="the plugin listens"),
        pytest.param("dead", [], BLOCKS, id="the plugin is dead"),
        pytest.param("listens", [UNHEALTHY], BLOCKS, id="the plugin listens but is unhealthy"),
        pytest.param("dead", [NO_API], WARNS, id="the plugin and the API are dead"),
    ],
)
def test_a_dead_plugin_blocks_while_the_api_serves(tmp_path, state, changes, severity) -> None:
    """The snapshot does not use the plugin, but the API server waits for it."""
    hosts = serve_key_names(format_key_names(BOTH_KEYS, PLUGIN, IDENTITY, socket_state=state))
    findings = findings_of_check("Encryption", *hosts, *changes, plan=plan_with_history(tmp_path, HELD))
    assert [finding.severity for finding in findings if finding.host == "m2"] == [severity]


@pytest.mark.parametrize(
    "config",
    [
        pytest.param(CONFIG.replace("secret: ", "secret: ["), id="no YAML"),
        pytest.param(CONFIG.replace("identity: {}", f"identity: {SECRET}"), id="a text for a provider"),
        pytest.param(CONFIG.replace("name: key2", f"name: {SECRET}"), id="a secret for a name"),
    ],
)
def test_an_encryption_configuration_with_unknown_parts_is_flagged_without_leaking_secrets(
    tmp_path: Path, config: str
) -> None:
    result = run_key_names_script(tmp_path, config)
    assert parse_key_names(result.out)[f"{tmp_path}/enc/config.yaml"].has_unknown_parts
    assert SECRET not in result.out


def test_nothing_is_printed_without_an_encryption_configuration_file_or_flag(tmp_path: Path) -> None:
    no_file = run_key_names_script(tmp_path, CONFIG, lambda text: text.replace("enc/config.yaml", "enc/none.yaml"))
    assert no_file.out == ""
    not_mounted = run_key_names_script(
        tmp_path, CONFIG, lambda text: text.replace("config=/etc/kubernetes/enc", "config=/nowhere")
    )
    assert not_mounted.out == ""
    plain = manifest(PLAN.nodes[0], "kube-apiserver")
    assert run_key_names_script(tmp_path, CONFIG, lambda _: plain).out == ""


LINES = (
    "- secret: {}",
    "secret: '{}'",
    '{{"secret":"{}","name":"k"}}',
    "secret: >-\n  {}",
    "# {}",
    "name: k",
    "aescbc: {{keys: [{{secret: {}, name: k}}]}}",
    "secret: {} # name",
    "? secret\n: {}",
    "- {}",
    "secret:\n  {}",
    "secret: [{}]",
    "kms: {{endpoint: 'tcp://{}', name: k}}",
)
SECRETS = st.binary(min_size=16, max_size=32).map(lambda b: base64.b64encode(b"\xff\xee" + b).decode())


@given(
    secrets=st.lists(SECRETS, min_size=1, max_size=3),
    lines=st.lists(st.sampled_from(LINES), min_size=1, max_size=8),
)
@settings(max_examples=examples(60), deadline=None, suppress_health_check=[HealthCheck.function_scoped_fixture])
def test_no_encryption_key_leaves_the_host_whatever_the_file_looks_like(
    tmp_path_factory: pytest.TempPathFactory, secrets: list[str], lines: list[str]
) -> None:
    """Whatever the file looks like: what follows ``secret`` stays on the host."""
    text = "".join(line.format(secrets[i % len(secrets)]) + "\n" for i, line in enumerate(lines))
    inside = CONFIG + "      - aesgcm:\n" + "".join(f"          {line}\n" for line in text.splitlines())
    out = run_key_names_script(tmp_path_factory.mktemp("enc"), inside).out
    assert not any(secret in out or secret.rstrip("=") in out for secret in secrets)
