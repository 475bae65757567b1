"""What may never leave a host: planted secrets of every kind, in whatever stands around them; and what must stay."""

import ast
import base64
import json
import re
import time
from collections.abc import Iterator
from pathlib import Path

import pytest
from hypothesis import assume, given, settings
from hypothesis import strategies as st

from runbook.base import redaction
from runbook.base.redaction import MASK, masked, redact
from runbook.engine.runs.journal import without_secrets
from runbook.lab.layout import Host
from runbook.lab.manifests import manifests
from runbook.plan.file.writer import Commented, format_document
from runbook.plan.finding import Finding, Severity
from runbook.snapshots.etcd_files.format.trailer import SnapshotFacts
from runbook.snapshots.sources.opening import flaws
from tests.support.examples import examples
from tests.support.golden import golden
from tests.support.patience import scale_seconds

B64 = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/"
WORD = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789"
PEM = "-----BEGIN {0}PRIVATE KEY-----\n{1}\n{2}\n-----END {0}PRIVATE KEY-----"


def b64(text: str) -> str:
    return base64.b64encode(text.encode()).decode()


# By kind: a text with {} for the secret. Each is tried with many secrets, in many surroundings.
NAMED = {
    "yaml": "password: {}",
    "yaml quoted": 'db-password: "{}"',
    "yaml in a list": "  - adminPassword: '{}'",
    "yaml below": "token:\n    {}",
    "yaml folded": "clientSecret: >-\n  {}\n",
    "yaml literal": "    token: |\n      {}\n      more\n",
    "yaml with blanks": "password: {} and more",
    "ini": "secret_key = {}",
    "shell": "export API_KEY={}",
    "environment of etcd": "ETCDCTL_PASSWORD={}",
    "json": '{{"user": "root", "password": "{}", "x": 1}}',
    "json list": '{{"tokens": 1, "token": ["{}"]}}',
    "json escaped": '{{"msg": "said {{\\"apiKey\\":\\"{}\\"}}"}}',
    "json pretty": '{{\n  "secret": "{}",\n  "x": 1\n}}',
    "logfmt": 'level=info msg="login" password={} user=x',
    "query": "GET /x?access_token={}&page=2",
    "header": "X-Auth-Token: {}",
    "odd scheme": "curl -H 'Authorization: Token {}' https://x",
    "cookie": "Set-Cookie: session={}; HttpOnly",
    "option": "kubectl --token {} get nodes",
    "option with =": "mysql --password={} -h x",
    "option in an array": '["x", "--client-secret", "{}"]',
    "option in a list": "  - --oidc-client-secret\n  - {}\n",
    "curl": "curl -u admin:{} https://x",
    "user of etcdctl": "etcdctl --user root:{} get /",
    "netrc": "machine x login me password {}",
    "url": "https://ops:{}@10.0.1.10:2379/health",
    "url without user": "redis://:{}@cache:6379/0",
    "bearer": "Authorization: Bearer {}",
    "environment": "env:\n  - name: SOMETHING\n    value: {}\n",
    "environment turned": "env:\n- value: '{}'\n  name: SOMETHING\n",
    "environment in flow": "env: [{{name: SOMETHING, value: {}}}]",
    "environment in JSON": '{{"env":[{{"name":"SOMETHING","value":"{}"}}]}}',
    "environment in JSON, pretty": '"env": [\n  {{\n    "name": "SOMETHING",\n    "value": "{}"\n  }}\n]',
    "environment over lines": "- name: SOMETHING\n  value: |\n    {}\n    x: {}\n- name: NODE_NAME\n  value: m1\n",
    "Secret": "kind: Secret\ndata:\n  anything.txt: {}\ntype: Opaque",
    "Secret, kind last": "apiVersion: v1\nstringData:\n  a: |\n    first\n    {}\nkind: Secret",
    "Secret in a list": "items:\n- data:\n    anything: {}\n  kind: Secret",
    "Secret in flow": "data: {{anything: {}}}",
    "Secret in JSON": '{{"apiVersion":"v1","data":{{"anything":"{}"}},"kind":"Secret"}}',
    "Secret in JSON, pretty": '{{\n  "data": {{\n    "anything": "{}"\n  }},\n  "kind": "Secret"\n}}',
    "Secret in an annotation": '  last-applied: "{{\\"data\\":{{\\"anything\\":\\"{}\\"}},\\"kind\\":\\"Secret\\"}}"',
    "kubeconfig": "users:\n- name: admin\n  user:\n    client-key-data: {}\n    token: {}\n",
    "encryption": "providers:\n- aescbc:\n    keys:\n    - name: key1\n      secret: {}\n",
    "connection string": "connectionString: Server=x;Password={};",
    "kubeadm": "kubeadm init --certificate-key {}",
    "dsn": "user:{}@tcp(h:3306)/db",
    "xml": "<dbPassword>{}</dbPassword>",
    "user add": "etcdctl user add root:{}",
    "sshpass": "sshpass -p {} ssh m1",
    "encoded": "client_secret%3D{}",
    "anchored": "data: &x\n  any: {}\n",
    "tagged": "data:\n  any: !!binary |\n    {}\n  other: x\n",
    "registry": ".dockerconfigjson: {}",
    "coloured": "\x1b[36mpassword\x1b[0m=\x1b[1m{}\x1b[0m x=y",
    "with DOS' line ends": "token: |\r\n  first: {}\r\n  {}\r\nother: x\r\n",
    "an option with them": "  - --token\r\n  - {}\r\n",
    "aws": "aws_secret_access_key = {}",
}
FORMED = {
    "cloud key": (st.text("ABCDEFGHIJ0123456789", min_size=16, max_size=16).map("AKIA".__add__), "key {} used"),
    "bootstrap": (st.from_regex(r"[a-z0-9]{6}\.[a-z0-9]{16}", fullmatch=True), "joined with {} there"),
    "jwt": (st.text(WORD, min_size=20, max_size=80).map(lambda t: f"eyJ{t}.eyJ{t}.{t}"), "it said {} and left"),
    "github": (st.text(WORD, min_size=36, max_size=36).map("ghp_".__add__), "cloned with {}"),
    "gitlab": (st.text(WORD, min_size=20, max_size=20).map("glpat-".__add__), "cloned with {}"),
    "slack": (st.text(WORD, min_size=20, max_size=40).map("xoxb-".__add__), "told {} it"),
    "vault": (st.text(WORD, min_size=24, max_size=40).map("hvs.".__add__), "unsealed: {}"),
    "crypt": (st.text(WORD, min_size=40, max_size=86).map("$6$salt$".__add__), "root:{}:19000:0"),
    "token as user": (st.text(WORD, min_size=30, max_size=40), "https://{}@git.example/x.git"),
    "signature": (st.text(WORD, min_size=30, max_size=40), "https://x.blob/y?sv=2&sig={}&se=3"),
}
SECRETS = st.one_of(
    st.text(WORD, min_size=8, max_size=40),
    st.text(B64, min_size=8, max_size=60).map(lambda t: t + "="),
    st.text(WORD, min_size=4, max_size=12).map(lambda t: f"{t}!,{t}.x"),
).filter(lambda s: not s.startswith("-") and len(set(s)) > 3)
LINES = st.lists(
    st.one_of(
        st.text(st.characters(codec="ascii", categories=["L", "N", "Z"]), max_size=60),
        st.sampled_from(
            [
                '{"level":"info","ts":"2026-11-23T09:13:58Z","caller":"etcdmain/etcd.go:73","msg":"Running: "}',
                "I1123 09:13:59.000000       1 server.go:140] Version: v1.30.14",
                "- --data-dir=/var/lib/etcd",
                "    name: etcd",
                "  labels:",
                "",
            ]
        ),
    ),
    max_size=5,
).map("\n".join)


@pytest.mark.parametrize("template", NAMED.values(), ids=NAMED.keys())
def test_a_named_secret_never_survives(template: str) -> None:
    @settings(max_examples=examples(40), deadline=None)
    @given(secret=SECRETS, before=LINES, after=LINES)
    def tried(secret: str, before: str, after: str) -> None:
        tail = secret.rstrip("=")[-6:]
        assume(tail not in before + after + template)
        # `https://HOST:2379/v1@2` has a port there and no password: one that begins so must be written as %2F in a URL
        assume("://" not in template or not re.match(r"\d{1,5}[/,?#]", secret))
        text = f"{before}\n{template.replace('{}', secret).replace('{{', '{').replace('}}', '}')}\n{after}"
        hidden, found = masked(text)
        assert secret not in hidden, hidden
        assert tail not in hidden, hidden
        assert MASK in hidden
        assert found.total() > 0
        assert redact(hidden) == hidden, "what is masked stays as it is"

    tried()


@pytest.mark.slow
@pytest.mark.parametrize(("secrets", "template"), FORMED.values(), ids=FORMED.keys())
def test_a_secret_is_known_by_its_form(secrets: st.SearchStrategy[str], template: str) -> None:
    @settings(max_examples=examples(40), deadline=None)
    @given(secret=secrets, before=LINES, after=LINES)
    def tried(secret: str, before: str, after: str) -> None:
        assume(secret not in before + after)
        hidden, found = masked(f"{before}\n{template.format(secret)}\n{after}")
        assert secret not in hidden, hidden
        assert found.total() > 0
        assert redact(hidden) == hidden

    tried()


@settings(deadline=None)
@given(
    body=st.text(B64, min_size=64, max_size=64),
    last=st.text(B64, min_size=20, max_size=60),
    kind=st.sampled_from(["", "RSA ", "EC ", "OPENSSH ", "ENCRYPTED "]),
    shape=st.sampled_from(["plain", "indented", "json", "cut before", "cut behind", "base64", "journald"]),
    before=LINES,
    after=LINES,
)
def test_a_private_key_never_survives(body: str, last: str, kind: str, shape: str, before: str, after: str) -> None:
    assume(last not in before + after)
    pem = PEM.format(kind, body, last)
    text = {
        "plain": pem,
        "indented": "key: |\n  " + pem.replace("\n", "\n  "),
        "json": json.dumps({"x": pem}),
        "cut before": pem.partition("\n")[2],
        "cut behind": pem.rpartition("\n")[0],
        "base64": f"x: {b64(pem)}",
        "journald": "Nov 23 m1 kubelet[1]: " + pem.replace("\n", "\nNov 23 m1 kubelet[1]: "),
    }[shape]
    text = f"{text}\n{after}" if shape == "cut before" else f"{before}\n{text}\n{after}"
    hidden, found = masked(text)
    assert body not in hidden
    assert last not in hidden
    assert b64(pem)[20:80] not in hidden
    assert found["private key"] >= 1


def test_a_certificate_stays_and_the_key_behind_it_goes() -> None:
    cert = "-----BEGIN CERTIFICATE-----\nMIIBCERT\n-----END CERTIFICATE-----\n"
    pem = PEM.format("", "k" * 64, "last==")
    assert redact(f"certificate-authority-data: {b64(cert)}") == f"certificate-authority-data: {b64(cert)}"
    assert "k" * 64 not in redact(cert + pem)
    assert redact(cert + pem).startswith(cert)
    assert b64(pem)[4:40] not in redact(f"client-certificate-data: {b64(cert + pem)}")


def test_json_stays_json() -> None:
    line = {"token": "hunter22", "say": 'he said {"password": "hunter22"}', "data": {"a": "aHVudGVyMjI="}, "n": 1}
    hidden = redact(json.dumps(line))
    assert json.loads(hidden)["n"] == 1
    assert "hunter22" not in hidden
    assert "aHVudGVyMjI" not in hidden


def test_binary_data_is_masked() -> None:
    """A piece of a snapshot, or any other file that is no text."""
    hidden, found = masked("before\nk8s\x00\n\x0c\x00\x01\x02\x03\x04\x05\x06\x07\x08hunter22\x00\ufffd\ufffd\nbehind")
    assert "hunter22" not in hidden
    assert hidden.startswith("before\n")
    assert hidden.endswith("\nbehind")
    assert found["not text"] >= 1


@pytest.mark.parametrize("name", ["etcd", "kube-apiserver", "kube-controller-manager", "kube-scheduler"])
def test_kubeadms_manifests_stay_as_they_are(name: str) -> None:
    host = Host("m1", "cp1", "10.0.1.10")
    text = manifests(host, [host])[f"{name}.yaml"]
    assert masked(text) == (text, {})


ORDINARY = [
    '{"level":"info","ts":"2026-11-23T09:13:58.1Z","caller":"embed/etcd.go:311","msg":"starting an etcd server",'
    '"initial-cluster-token":"prod-20260409t140000z-0001","auth-token":"simple","data-dir":"/var/lib/etcd",'
    '"initial-cluster":"m1=https://10.0.1.10:2380,m2=https://10.0.1.11:2380"}',
    '{"level":"warn","msg":"apply request took too long","request":"header:<ID:7587 > txn:<compare:<target:MOD '
    'key:\\"/registry/secrets/default/known\\" mod_revision:5 > success:<request_put:<key:\\"/registry/x\\" '
    'value_size:433 >>"}',
    "sha256 " + "ab" * 32,
    "3f1c9ab0" * 8 + "  /var/lib/etcd-runbook/x/snapshot.db",
    "etcdutl snapshot restore /x.db --initial-cluster-token prod-1 --bump-revision 1000000000 --mark-compacted",
    "etcdctl --cacert=/etc/kubernetes/pki/etcd/ca.crt --key=/etc/kubernetes/pki/etcd/server.key member list",
    "https://10.0.1.10:2379,https://10.0.1.11:2379 are healthy",
    "  - --service-account-signing-key-file=/etc/kubernetes/pki/sa.key",
    "  - --enable-bootstrap-token-auth=true\n  - --authorization-mode=Node,RBAC",
    "  automountServiceAccountToken: false\n  imagePullSecrets:\n  - name: regcred",
    "volumes:\n- name: x\n  secret:\n    secretName: known\n    defaultMode: 420",
    "authorization:\n  mode: Webhook\n  webhook:\n    cacheAuthorizedTTL: 0s",
    "- name: ETCD_NAME\n  value: m1\n- name: HTTPS_PROXY\n  value: http://proxy:3128",
    "valueFrom:\n  secretKeyRef:\n    key: x\n    name: y",
    'E1123 09:14:00.1 1 controller.go:1] error syncing "kube-system/known": secrets "known" not found',
    "-----BEGIN CERTIFICATE-----\nMIIB\n-----END CERTIFICATE-----",
    "drwx------ 3 root root 4096 Nov 23 09:13 /var/lib/etcd/member",
    "LISTEN 0 4096 10.0.1.10:2379 0.0.0.0:* users:((\"etcd\",pid=5,fd=7))",
    "c05d6d0776168   registry.k8s.io/etcd:3.5.15-0   11 seconds ago   Running   etcd   0   b48a029f21adc   etcd-m1",
    "Secret default/known can be read; basic authentication is off, the bearer token was not asked for",
    "journalctl -u kubelet -n 100",
    "aescbc:\n  keys:\n  - name: key1",
]  # fmt: skip


@pytest.mark.parametrize("text", ORDINARY)
def test_ordinary_text_stays_as_it_is(text: str) -> None:
    assert masked(text) == (text, {})


@settings(deadline=None)
@given(st.text(max_size=300))
def test_redacting_any_text_repeatedly_gives_a_stable_result(text: str) -> None:
    hidden = redact(text)
    assert redact(hidden) == redact(redact(hidden))


@pytest.mark.slow
@pytest.mark.parametrize(
    "piece",
    ["a.", "://a:", "-----END PRIVATE KEY-----\n", '"data":{', "token=", "- value:\n", "x: |\n ", "eyJ.", "'", "\\"],
)
def test_redacting_a_long_text_is_fast(piece: str) -> None:
    """Nothing here is quadratic: a host's log may hold anything."""
    text = piece * (400_000 // len(piece))
    began = time.process_time()
    redact(text)
    redact(re.sub(r"\n", " ", text))
    assert time.process_time() - began < scale_seconds(20)


# What earlier versions let through.
LEAKS = {
    "etcdctl's user": ("ETCDCTL_USER=root:{}", "Sup3rGeheim!"),
    "etcdctl's user in a manifest": ('- name: x\n  ETCDCTL_USER: "root:{}"', "Sup3rGeheim!"),
    "kubeadm's certificate key": ("[upload-certs] Using certificate key:\n{}", "0a1b" * 16),
    "kubeadm's certificate key, in a log": ("Using certificate key:\nNov 23 m1 kubeadm[1]: {}", "0a1b" * 16),
    "kubeadm's certificate key, in JSON": (r'{{"msg": "Using certificate key:\n{}"}}', "0a1b" * 16),
    "a container in the kubelet's log": ("[]EnvVar{{EnvVar{{Name:LOGIN,Value:{},ValueFrom:nil,}},}}", "Sup3rGeheim!"),
    "apr1": ("ops:{}", "$apr1$abcdefgh$0123456789abcdefghijkl"),
    "mysql": ("mysql -h db -uroot -p{} -e 'show'", "Sup3rGeheim!"),
    "mysqldump": ("mysqldump -p{} all", "Sup3rGeheim!"),
    "keepalived": ("    auth_pass {}", "Sup3rGe!"),
    "haproxy": ("    stats auth admin:{}", "Sup3rGeheim!"),
    "ipsec": (': PSK "{}"', "Sup3rGeheim!"),
    "ldap": ('bindpw = "{}"', "Sup3rGeheim!"),
    "pw": ("user=x pw={} y", "Sup3rGeheim!"),
    "slack's app": ("{}", "xapp-1-A0123456789-abcdefabcdef"),
    "slack's hook": ("https://{}", "hooks.slack.com/services/T01234567/B01234567/abcdefghijklmnop"),
    "telegram": ("bot {} said", "1234567890:AAabcdefghijklmnopqrstuvwxyz0123456"),
    "telegram, in its URL": (
        "https://api.telegram.org/bot{}/sendMessage",
        "1234567890:AAabcdefghijklmnopqrstuvwxyz0123456",
    ),
    "anthropic": ("{}", "sk-ant-api03-abcdefghijklmnopqrst"),
    "openai": ("{}", "sk-proj-abcdefghijklmnopqrst"),
    "hugging face": ("{}", "hf_abcdefghijklmnopqrstuvwxyzABCDEFGH"),
    "pypi": ("{}", "pypi-AgEIcHlwaS5vcmcCJGFiY2RlZmdoaWprbG1ub3A"),
    "docker": ("{}", "dckr_pat_abcdefghijklmnopqrstuvwxyz0"),
    "sendgrid": ("{}", "SG.abcdefghijklmnopqrstuv.abcdefghijklmnopqrstuvwxyz"),
    "stripe": ("{}", "rk_live_abcdefghijklmnopqrstuvwx"),
}


@pytest.mark.parametrize(("template", "secret"), LEAKS.values(), ids=LEAKS.keys())
def test_more_kinds_of_secrets_are_known(template: str, secret: str) -> None:
    hidden, found = masked(f"before\n{template.format(secret)}\nafter")
    assert secret not in hidden
    assert secret[-6:] not in hidden
    assert found.total() > 0
    assert redact(hidden) == hidden
    assert hidden.startswith("before\n")
    assert hidden.endswith("\nafter")


INNER = "\n".join(f"tKws/DxoyVFmOcWFR6M/PlvcbeBg96+NqmFKzm0egedJNqJ4dbYcF9T6dVCX{n:04}" for n in range(5))
ENCODED = base64.encodebytes(PEM.format("RSA ", INNER, "TheEnd==").encode()).decode().strip()
STORED = 'k8s\0\n\x0c\n\x02v1\x12\x06Secret\x12\x05known\x12\0\x1a\x07default"\0\x12\x08hunter22\x1a\x06Opaque\x1a\0"\0'
LONG_LEAKS = {
    "the middle of a key": INNER,
    "and its end": f"{INNER}\ntKws/DxoyVFmOcWFR6M/Plvcbe==",
    "with a prefix": "Nov 23 m1 x[1]: " + INNER.replace("\n", "\nNov 23 m1 x[1]: "),
    "in a list": "    " + INNER.replace("\n", "\n    "),
    "in JSON": json.dumps({"msg": INNER + "\n"}),
    "encoded, with a prefix": "m1: " + ENCODED.replace("\n", "\nm1: "),
    "encoded, its middle": "\n".join(ENCODED.split("\n")[2:-1]),
    "etcdctl get": f"/registry/secrets/default/known\n{STORED}",
    "etcdctl get, as a terminal shows it": f"/registry/secrets/default/known\n{STORED.replace(chr(0), '')}",
    "etcdctl get in a log": json.dumps(STORED).replace("u00", "x"),
    "etcdctl get as JSON": f'{{"value":"{b64(STORED)}"}}',
    "static token": '31ada4fd-adec-460c-809a-9e56ceb75269,admin,1001,"system:masters"',
    "static token, short": 'hunter22,admin,1001,"a,b"',
    "static token, one group": "02b50b05283e98dd0fd71db496ef01e8,kubelet-bootstrap,10001,system:bootstrappers",
    "static token without groups": "/etc/kubernetes/tokens.csv:02b50b05283e98dd0fd71db496ef01e8,kubelet,10",
}


@pytest.mark.parametrize("text", LONG_LEAKS.values(), ids=LONG_LEAKS.keys())
def test_secrets_without_a_name_are_recognised_and_masked(text: str) -> None:
    hidden, found = masked(f"before\n{text}\n/registry/pods/x\nafter")
    said = redact(f"before\n{text}\n/registry/pods/x\nafter")
    for piece in (
        "tKws/D",
        "9T6dVCX",
        "lvcbe==",
        "hunter22",
        b64(STORED)[8:30],
        "31ada4fd",
        "02b50b05",
        ENCODED[200:220],
    ):
        assert piece not in hidden + said
    assert found.total() > 0
    assert redact(hidden) == hidden
    assert hidden.startswith("before\n")
    assert hidden.endswith("\n/registry/pods/x\nafter")


CERTIFICATE = f"-----BEGIN CERTIFICATE-----\n{INNER}\nlast==\n-----END CERTIFICATE-----"


@pytest.mark.parametrize(
    "text",
    [
        CERTIFICATE,
        "  ca: |\n    " + CERTIFICATE.replace("\n", "\n    "),
        json.dumps({"pem": CERTIFICATE}),
        "\n".join(["3f1c9ab0" * 8] * 3),
        "\n".join(f"{n} ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAI{'Abc0' * 10}xyz" for n in ("m1", "m2")),
        "m1,m2,m3",
        "8e9e05c52164694d, started, m1, https://10.0.1.10:2380, https://10.0.1.10:2379, false",
        "NAME,READY,AGE\ncp1.internal.example.com,True,10",
        "/registry/secrets/default/known\n/registry/secrets/default/other",
    ],
)
def test_harmless_lines_that_resemble_secrets_are_not_masked(text: str) -> None:
    assert masked(text) == (text, {})


@pytest.mark.parametrize(
    "text",
    [
        "ops ALL=(ALL) NOPASSWD: ALL",
        "mysql -h db --port 3306",
        "the certificate key: is missing",
        "stats enable",
        "PSK is not used",
        "npw=3",
        "https://[fd00::1]:2379/health",
        "http://h:1/@x and http://h:2379",
    ],
)
def test_harmless_text_that_resembles_a_secret_is_not_redacted(text: str) -> None:
    assert redact(text) == text


# The program's own words.


def texts_in(file: Path) -> Iterator[str]:
    """Yield a script's messages, or a module's texts without its docstrings. A path stands for what is filled in."""
    if file.suffix == ".sh":
        yield from re.findall(r"""\b(?:echo|printf) ("[^"]*"|'[^']*')""", file.read_text())
        return
    left_out = set()
    for node in ast.walk(ast.parse(file.read_text())):
        if isinstance(node, ast.Expr):
            left_out.add(node.value)
        elif isinstance(node, ast.JoinedStr):
            left_out.update(node.values)
            yield "".join(str(part.value) if isinstance(part, ast.Constant) else "/usr/bin/m1" for part in node.values)
        elif isinstance(node, ast.Constant) and isinstance(node.value, str) and node not in left_out:
            yield node.value
            if node.value.endswith(" "):
                yield f"{node.value}/usr/bin/m1"


@pytest.mark.slow
def test_runbooks_own_messages_are_never_masked() -> None:
    """Advice that is masked is no advice. Of a text that fails here: word it otherwise, or add it to ``OWN``."""
    root = Path(redaction.__file__).parents[2]
    modules_by_text = {}
    for file in (*root.rglob("*.py"), *root.rglob("*.sh")):
        module = str(file.relative_to(root))
        if not module.startswith(("base/redaction/", "lab/")):
            modules_by_text |= dict.fromkeys(texts_in(file), module)
    assert len(modules_by_text) > 5000
    masked_texts = {(module, redact(text)) for text, module in modules_by_text.items() if is_masked(text)}
    credentials = {
        ("operate/view/status_page/access.py", f"http/usr/bin/m1:///usr/bin/m1/?token={MASK}"),
    }
    assert masked_texts == credentials


def is_masked(text: str) -> bool:
    return redact(text).count(MASK) > text.count(MASK)


@pytest.mark.slow
def test_recorded_advice_is_never_masked() -> None:
    """The golden files have the sentences as they are put together, with their commands."""
    files = list(Path(__file__).parents[1].rglob("golden/*.txt"))
    assert len(files) > 20
    lines = {line for file in files for line in file.read_text().splitlines() if not line.startswith("=== ")}
    assert list(filter(is_masked, lines)) == []


def test_the_phrases_that_are_kept_are_in_use_and_hide_no_secret() -> None:
    source = "".join(file.read_text() for file in Path(redaction.__file__).parents[2].rglob("*.py"))
    source += format_document({"token": Commented("$RUN", behind="any comment")})  # as `init` writes it
    for phrase in redaction.NEVER_MASKED:
        assert source.count(phrase) > 1, phrase
        assert redact(f"x {phrase} y") == f"x {phrase} y"
        assert redact(redact(f"a {phrase}; password: hunter22")) == f"a {phrase}; password: {MASK}"
        assert "hunter22" not in redact(f"password: hunter22{phrase}")
        assert "hunter22" not in redact(f"password: {phrase} hunter22")
    forged = chr(0xE000)
    assert redaction.NEVER_MASKED[0] not in redact(f"a host says {forged}")


def test_advice_about_a_readable_snapshot_reaches_the_journal() -> None:
    facts = SnapshotFacts("/srv/x.db", 100, "0" * 64, True, 5, 4096, False, False, True)
    (warning,) = [
        flaw.describe("/srv/x.db") for flaw in flaws.find_file_flaws(facts) if flaw.id == flaws.WORLD_READABLE
    ]
    found = Finding("SnapshotWhole", "", Severity.WARNS, warning, "mind it")
    golden(found.saw)
    assert without_secrets({"saw": found.saw}) == {"saw": warning}


# Time.

REPEATED = [
    *("sshpass ", "ipmitool ", "a://b:", "a://", "a://b@", "eyJ-", "eyJa.", "-----BEGIN ", "bearer a "),
    *("-----BEGIN A PRIVATE KEY-----\n", "LS0tLS1CRUdJTi", "authorization: a ", "password=\\", 'password="', "token "),
    *("a@tcp(", "-u a", "login a password", 'data": {', "data: &a ", "value: a\n", "- name: a\n", "value: name "),
    *("name: a, value: ", "value: a, name: ", "value:value:", "\\", '"', "[", "{", "<a.password", "secret:\n", "--a-"),
    *("mysql ", "mysql -p", "stats auth ", "PSK ", "pw=", "123456789:", "SG.a", "certificate key", "ETCDCTL_USER=a:"),
    *("aaaaaaaaaaaaaaaa!", "\ue000", "- --token\n", "ghp_", "xoxb-"),
    *("k8s\0", "k8s\\x00", "/registry/secrets/a\nk8s", "azhzAA", "A" * 64 + "\n", "A" * 64 + "\\n", "a,b,", 'a1,b,c,"'),
]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("before", "unit"),
    [(("", "password: ", "-----END PRIVATE KEY-----")[number % 3], unit) for number, unit in enumerate(REPEATED)],
)
def test_redaction_is_fast_for_long_repetitive_text(unit: str, before: str) -> None:
    """40 kB took a second once, and 2 MB forty minutes: 200 kB are quick now, whatever is repeated."""
    text = before + unit * (200_000 // len(unit))
    began = time.process_time()
    masked(text)
    assert time.process_time() - began < scale_seconds(2)


def test_a_short_slack_webhook_is_masked() -> None:
    assert "SEKRET" not in redact("curl https://hooks.slack.com/services/T0/B0/SEKRET")


@pytest.mark.parametrize("value", ["A" * 40 + "/pw=", "A" * 83 + "+Pw=="])
def test_base64_that_ends_like_a_name_stays(value: str) -> None:
    line = f'{{"sig":"{value}","seq":1}}'
    assert masked(line)[0] == line
