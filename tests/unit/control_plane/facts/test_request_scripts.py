"""The scripts that touch keys, Secrets and passwords, with the real shell and openssl: none of these is printed."""

import json
from base64 import b64encode

import pytest

from runbook.control_plane.facts.causes.client import SECRETS_UNREADABLE
from runbook.control_plane.facts.certificate_flaws import find_flaws
from runbook.control_plane.facts.collectors import certificates
from runbook.control_plane.facts.collectors.api import READ_SECRETS_SCRIPT
from runbook.control_plane.facts.collectors.member import parse_usage
from runbook.control_plane.facts.collectors.routes import THROUGH_PROXY_SCRIPT
from runbook.control_plane.facts.records.certificates import (
    ADMIN,
    API_SERVING,
    KUBELET_CLIENT,
    KUBELET_CONFIG,
    Credential,
    CredentialKind,
)
from runbook.control_plane.facts.records.certificates import CA as CLIENT_CA
from runbook.lab.pki import CLIENT, Authority
from runbook.plan.step import Result
from tests.support.kubeconfigs import kubeconfig
from tests.support.request_scripts import run

CA = Authority("ca")
CERTIFICATE, KEY = CA.issue("system:node:w1", [CLIENT])
OTHER, OTHER_KEY = Authority("ca").issue("other", [CLIENT])


def read(file, key):
    answer = run(*certificates.question([file]).unmasked_argv())
    private = key.decode().splitlines()[:2]  # the later lines of an elliptic key are its public half
    assert not [line for line in private if line in answer.out + answer.err]
    return certificates.parse_answer([file], answer)


@pytest.mark.parametrize(
    ("certificate", "key", "found"),
    [
        pytest.param(CERTIFICATE, KEY, [], id="sound"),
        pytest.param(KEY + CERTIFICATE, KEY, [], id="in one file"),
        pytest.param(CERTIFICATE, OTHER_KEY, ["key-mismatch"], id="other key"),
        pytest.param(OTHER, OTHER_KEY, ["certificate-issuer"], id="other CA"),
        pytest.param(CERTIFICATE, b"", ["certificate-unreadable"], id="empty key"),
        pytest.param(CERTIFICATE[:200] + b"\n" + KEY, KEY, ["certificate-unreadable"], id="cut off before a key"),
    ],
)
def test_a_pair_is_judged_without_its_key(tmp_path, certificate, key, found):
    for name, content in {"a.crt": certificate, "a.key": key, "ca.crt": CA.crt}.items():
        (tmp_path / name).write_bytes(content)
    file = Credential(role="a", path=f"{tmp_path}/a.crt", key=f"{tmp_path}/a.key", ca=f"{tmp_path}/ca.crt")
    assert [flaw.cause.id for flaw in find_flaws(read(file, key))] == found


@pytest.mark.slow
@pytest.mark.usefixtures("kubectl")
def test_a_kubeconfig_leads_to_the_kubelets_certificate(tmp_path):
    pem, conf = tmp_path / "current.pem", tmp_path / "kubelet.conf"
    old, key = CA.issue("system:node:w1", [CLIENT], days=-1)
    pem.write_bytes(old + key)
    conf.write_text(kubeconfig({"client-certificate": pem.name, "client-key": pem.name}))
    file = Credential(role=KUBELET_CONFIG, path=str(conf), kind=CredentialKind.KUBECONFIG)
    found = read(file, key)
    assert (found.expired, found.node_name, found.files[0].server) == ((str(pem),), "w1", "https://cp1.invalid:6443")
    conf.write_bytes(key)
    assert [flaw.cause.id for flaw in find_flaws(read(file, key))] == ["kubeconfig-invalid"]


@pytest.mark.parametrize(("code", "out"), [(0, ""), (1, "no matching prefix found\n")])
def test_no_secret_is_printed(code, out):
    client = f"echo hunter2; echo 'hunter2: no matching prefix found: hunter2' >&2; exit {code}"
    assert run("sh", "-c", READ_SECRETS_SCRIPT, "x", SECRETS_UNREADABLE.pattern, "sh", "-c", client) == Result(
        code, out
    )


@pytest.mark.parametrize(
    ("more", "is_tried"),
    [
        ("export no_proxy='a, b'  # ours", True),
        ("export no_proxy=$(hostname -i)", False),
        ("unset https_proxy", False),
    ],
)
def test_a_logins_proxy_is_tried_without_showing_its_password(tmp_path, more, is_tried):
    (tmp_path / ".bashrc").write_text(f'export https_proxy="http://me:hunter2@squid:3128"\n{more}\n')
    script = f"getent() {{ echo :::::{tmp_path}; }}\n" + THROUGH_PROXY_SCRIPT.replace("/etc/", f"{tmp_path}/")
    client = '[ "$HTTPS_PROXY $NO_PROXY" = "http://me:hunter2@squid:3128 a,b" ]'
    said = run("sh", "-c", script, "x", "login", "me", "sh", "-c", client)
    assert said == Result(0, f"{tmp_path}/.bashrc\nsquid:3128\n" if is_tried else "")


def test_skipped_keys_count_like_those_that_were_read():
    found = parse_usage("page 1030\nkind 20 50 50 /a/\nkind 80 800 1600 /b/\npage 10\nkind 10 900 900 /c/\nend\n")
    assert [(one.name, one.keys, one.size) for one in found.kinds] == [
        ("/b", 1000, 10000),
        ("/c", 10, 900),
        ("/a", 20, 50),
    ]


@pytest.mark.slow
@pytest.mark.usefixtures("kubectl")
@pytest.mark.parametrize(
    ("trusted", "wrong"), [("serving", []), ("clients", [API_SERVING]), ("third", [API_SERVING, ADMIN])]
)
def test_an_api_server_may_have_a_ca_of_its_own_if_its_clients_trust_that(tmp_path, trusted, wrong):
    authorities = {"serving": Authority("serving"), "clients": CA, "third": Authority("third")}
    cluster = {
        "server": "https://cp1.invalid",
        "certificate-authority-data": b64encode(authorities[trusted].crt).decode(),
    }
    config = {
        "current-context": "a",
        "contexts": [{"name": "a", "context": {"cluster": "a", "user": "a"}}],
        "clusters": [{"name": "a", "cluster": cluster}],
        "users": [{"name": "a", "user": {"client-certificate-data": b64encode(CERTIFICATE).decode()}}],
    }
    (admin := tmp_path / "admin.conf").write_text(json.dumps(config))
    (ca := tmp_path / "ca.crt").write_bytes(CA.crt)
    (serving := tmp_path / "api.crt").write_bytes(authorities["serving"].issue("api", [CLIENT])[0])
    files = [
        Credential(role=CLIENT_CA, path=str(ca), kind=CredentialKind.AUTHORITY),
        Credential(role=API_SERVING, path=str(serving), ca=str(ca)),
        Credential(role=ADMIN, path=str(admin), kind=CredentialKind.KUBECONFIG, ca=str(ca)),
    ]
    found = certificates.parse_answer(files, run(*certificates.question(files).unmasked_argv()))
    assert [flaw.file.role for flaw in find_flaws(found)] == wrong


@pytest.mark.usefixtures("kubectl")
@pytest.mark.parametrize(("stored", "wrong"), [(CERTIFICATE, []), (OTHER, [KUBELET_CLIENT])], ids=["same", "former"])
def test_a_kubelet_prefers_its_stored_certificate_to_a_new_kubeconfig(tmp_path, stored, wrong):
    config = {
        "current-context": "a",
        "contexts": [{"name": "a", "context": {"cluster": "a", "user": "a"}}],
        "clusters": [{"name": "a", "cluster": {"server": "https://cp1.invalid"}}],
        "users": [{"name": "a", "user": {"client-certificate-data": b64encode(CERTIFICATE).decode()}}],
    }
    (kubeconfig := tmp_path / "kubelet.conf").write_text(json.dumps(config))
    (ca := tmp_path / "ca.crt").write_bytes(CA.crt)
    (current := tmp_path / "kubelet-client-current.pem").write_bytes(stored)
    files = [
        Credential(role=KUBELET_CONFIG, path=str(kubeconfig), kind=CredentialKind.KUBECONFIG, ca=str(ca)),
        Credential(role=KUBELET_CLIENT, path=str(current), ca=str(ca)),
    ]
    found = certificates.parse_answer(files, run(*certificates.question(files).unmasked_argv()))
    assert [flaw.file.role for flaw in find_flaws(found)] == wrong


def test_a_kubelets_current_certificate_must_be_a_link(tmp_path):
    current = tmp_path / "kubelet-client-current.pem"
    current.write_bytes(CERTIFICATE + KEY)
    files = [Credential(role=KUBELET_CLIENT, path=str(current))]
    question = certificates.question(files).unmasked_argv()
    plain = certificates.parse_answer(files, run(*question))
    current.symlink_to(current.rename(tmp_path / "dated.pem"))
    linked = certificates.parse_answer(files, run(*question))
    assert (plain.not_links, linked.not_links, plain.files) == ((str(current),), (), linked.files)
