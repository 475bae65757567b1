"""Credentials and endpoints as the providers' own tools find them. The mock's requests show which ones were used."""

import datetime
import ipaddress
import json
import os
import re
import ssl
import subprocess
import sys

import pytest
from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec

from runbook.plan.plan import StoreLocation
from runbook.snapshots.stores.base import StoreTrouble
from runbook.snapshots.stores.buckets import ObjectStorage
from runbook.snapshots.stores.providers import aws, azure
from tests.support.mock_store import ACCOUNT, StoreAnswer, error, running_mock_store

KEYS = "aws_access_key_id = base\naws_secret_access_key = SECRET\n"
ROLE = "role_arn = arn:aws:iam::111122223333:role/backup\nsource_profile = backup\n"
SSO = "sso_session = work\nsso_account_id = 1\nsso_role_name = r\n[sso-session work]\nsso_region = eu-west-1\n"
SSO += "sso_start_url = https://127.0.0.1/start\n"
ASSUMED = (
    "<AssumeRoleResponse><AssumeRoleResult><Credentials><AccessKeyId>assumed</AccessKeyId>"
    "<SecretAccessKey>s</SecretAccessKey><SessionToken>token</SessionToken>"
    "<Expiration>2099-01-01T00:00:00Z</Expiration></Credentials></AssumeRoleResult></AssumeRoleResponse>"
)


@pytest.fixture
def mock(monkeypatch, tmp_path):
    with running_mock_store(monkeypatch, tmp_path) as store:
        for service in ("STS", "SSO", "SSO_OIDC"):
            monkeypatch.setenv(f"AWS_ENDPOINT_URL_{service}", store.endpoint)
        yield store


@pytest.fixture
def secure(monkeypatch, tmp_path):
    """A mock with TLS, whose certificate is ca.pem."""
    key, name = ec.generate_private_key(ec.SECP256R1()), x509.Name.from_rfc4514_string("CN=store")
    times = datetime.datetime(2020, 1, 1), datetime.datetime(2099, 1, 1)
    builder = x509.CertificateBuilder(name, name, key.public_key(), 1, *times)
    address = x509.SubjectAlternativeName([x509.IPAddress(ipaddress.ip_address("127.0.0.1"))])
    made = builder.add_extension(address, critical=False).sign(key, hashes.SHA256())
    pem = serialization.Encoding.PEM
    (tmp_path / "ca.pem").write_bytes(made.public_bytes(pem))
    (tmp_path / "key").write_bytes(
        key.private_bytes(pem, serialization.PrivateFormat.PKCS8, serialization.NoEncryption())
    )
    tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    tls.load_cert_chain(tmp_path / "ca.pem", tmp_path / "key")
    with running_mock_store(monkeypatch, tmp_path, tls) as store:
        yield store


@pytest.fixture
def profile(monkeypatch, tmp_path):
    def choose(text):
        (tmp_path / "aws-config").write_text(f"[profile backup]\n{text}")
        monkeypatch.setenv("AWS_PROFILE", "backup")
        monkeypatch.delenv("AWS_ACCESS_KEY_ID")
        monkeypatch.delenv("AWS_SECRET_ACCESS_KEY")

    return choose


@pytest.fixture
def program(monkeypatch, tmp_path):
    """Make a script the only program on PATH."""

    def make(name, text):
        (tmp_path / name).write_text(f"#!/bin/sh\n{text}\n")
        (tmp_path / name).chmod(0o755)
        monkeypatch.setenv("PATH", str(tmp_path))

    return make


def parse_last_signature(mock):
    """Return the ``key`` and the ``region`` of the last request."""
    header = mock.requests[-1].headers["Authorization"]
    return re.search(r"Credential=(?P<key>\w+)/\d+/(?P<region>[\w-]+)/s3/", header)


def require_the_mock_s_endpoint_and_list(mock):
    place = StoreLocation("s3://bucket/p")
    assert aws.access(place, os.environ).options["endpoint"] == mock.endpoint
    ObjectStorage(place).entries()


def require_failure_without_secret(store):
    with pytest.raises(StoreTrouble) as caught:
        store().entries()
    assert "SECRET" not in str(caught.value).replace("AWS_SECRET", "")
    return caught.value


@pytest.mark.slow
def test_keys_region_endpoint_and_ca_are_read_from_a_profile(secure, profile, tmp_path):
    profile(f"{KEYS}region = eu-central-1\nendpoint_url = {secure.endpoint}\nca_bundle = {tmp_path}/ca.pem\n")
    require_the_mock_s_endpoint_and_list(secure)
    signature = parse_last_signature(secure)
    assert signature["key"] == "base"
    assert signature["region"] == "eu-central-1"


def test_the_endpoint_is_read_from_the_services_section_of_a_profile(mock, profile):
    profile(f"{KEYS}services = own\n[services own]\ns3 =\n  endpoint_url = {mock.endpoint}\n")
    require_the_mock_s_endpoint_and_list(mock)
    signature = parse_last_signature(mock)
    assert signature["key"] == "base"
    assert signature["region"] == "us-east-1"


@pytest.mark.parametrize(
    ("text", "endpoint"),
    [
        pytest.param(
            "[services own]\ns3 =\n  endpoint_url = http://127.0.0.1:2\n  other = 1\n",
            "http://127.0.0.1:2",
            id="an endpoint for S3",
        ),
        pytest.param(
            "[services own]\nsqs =\n  endpoint_url = http://127.0.0.1:2\n",
            "http://127.0.0.1:1",
            id="an endpoint for another service",
        ),
        pytest.param(
            "ignore_configured_endpoint_urls = True\n[services own]\ns3 =\n  endpoint_url = http://127.0.0.1:2\n",
            None,
            id="configured endpoints are ignored",
        ),
        pytest.param(
            "[services other]\ns3 =\n  endpoint_url = http://127.0.0.1:2\n", StoreTrouble, id="the section is missing"
        ),
    ],
)
def test_the_services_section_applies_also_with_keys_in_the_environment(mock, tmp_path, text, endpoint):
    """Nothing is sent."""
    (tmp_path / "aws-config").write_text(f"[default]\nendpoint_url = http://127.0.0.1:1\nservices = own\n{text}")
    if endpoint is StoreTrouble:
        with pytest.raises(StoreTrouble, match="own"):
            aws.access(StoreLocation("s3://bucket/p"), os.environ)
    else:
        assert aws.access(StoreLocation("s3://bucket/p"), os.environ).options.get("endpoint") == endpoint


def test_keys_in_the_environment_win_and_leave_the_profile_s_region(mock, tmp_path):
    (tmp_path / "aws-config").write_text(f"[default]\nregion = eu-central-1\n{SSO}")
    mock.open().entries()
    signature = parse_last_signature(mock)
    assert signature["key"] == "dummy"
    assert signature["region"] == "eu-central-1"


def test_the_default_keys_of_the_credentials_file_are_used(mock, profile, monkeypatch, tmp_path):
    profile("region = eu-west-1\n")
    monkeypatch.delenv("AWS_PROFILE")
    (tmp_path / "aws-credentials").write_text(f"[default]\n{KEYS}")
    mock.open().entries()
    signature = parse_last_signature(mock)
    assert signature["key"] == "base"
    assert signature["region"] == "us-east-1"


def test_a_role_is_assumed(mock, profile):
    profile(KEYS + ROLE)
    mock.refuse(lambda request: b"Action=AssumeRole" in request.body, StoreAnswer(200, ASSUMED))
    mock.open().write("a.db", [b"x"])
    assert parse_last_signature(mock)["key"] == "assumed"
    assert mock.requests[-1].headers["x-amz-security-token"] == "token"
    assert sum(b"Action=AssumeRole" in request.body for request in mock.requests) == 1


def test_one_login_serves_every_opening_of_a_store(mock, profile):
    profile(KEYS + ROLE)
    mock.refuse(lambda request: b"Action=AssumeRole" in request.body, StoreAnswer(200, ASSUMED))
    for _ in range(3):
        mock.open().entries()
    assert sum(b"Action=AssumeRole" in request.body for request in mock.requests) == 1


def test_a_failed_renewal_is_named_when_the_store_rejects_the_expired_keys(mock, profile, monkeypatch):
    profile("")
    monkeypatch.setenv("AWS_CONTAINER_CREDENTIALS_FULL_URI", f"{mock.endpoint}/role")
    expired = {"AccessKeyId": "container", "SecretAccessKey": "s", "Token": "t", "Expiration": "2020-01-01T00:00:00Z"}
    mock.refuse(lambda request: request.path == "/role", StoreAnswer(200, json.dumps(expired)))
    mock.refuse(lambda _: True, error(400, "ExpiredToken"))
    caught = require_failure_without_secret(mock.open)
    assert caught.reason == "no-credentials"
    assert "AWS_ACCESS_KEY_ID" not in str(caught)


def test_a_role_that_is_refused_never_falls_back_to_the_base_keys(mock, profile):
    profile(KEYS + ROLE)
    mock.refuse(
        lambda _: True, StoreAnswer(403, f"<Response>{error(403, 'AccessDenied', 'not trusted').body}</Response>")
    )
    caught = require_failure_without_secret(mock.open)
    assert caught.reason == "no-credentials"
    assert "not trusted" in caught.what
    assert {request.path for request in mock.requests} == {"/"}


def test_a_credential_process_supplies_the_keys(mock, profile, tmp_path):
    (tmp_path / "keys").write_text(json.dumps({"Version": 1, "AccessKeyId": "printed", "SecretAccessKey": "s"}))
    profile(f"credential_process = cat {tmp_path}/keys\n")
    mock.open().entries()
    assert parse_last_signature(mock)["key"] == "printed"


@pytest.mark.slow
@pytest.mark.parametrize("logged_in", [pytest.param(True, id="logged in"), pytest.param(False, id="not logged in")])
def test_single_sign_on_works_and_a_missing_login_names_the_login_command(mock, profile, tmp_path, logged_in):
    """In a process of its own, for botocore fixes the place of the login's cache when it is imported."""
    profile(SSO)
    if logged_in:
        (cache := tmp_path / ".aws/sso/cache").mkdir(parents=True)
        login = {"accessToken": "login", "expiresAt": "2099-01-01T00:00:00Z"}
        (cache / "e274eeff768c6396088ec6eb091f4bf4d47ab1e0.json").write_text(json.dumps(login))  # SHA-1 of "work"
    keys = {"accessKeyId": "sso", "secretAccessKey": "s", "sessionToken": "t", "expiration": 4070908800000}
    mock.refuse(
        lambda request: request.path == "/federation/credentials",
        StoreAnswer(200, json.dumps({"roleCredentials": keys})),
    )
    argv = [sys.executable, "-m", "runbook", "snapshot", "list", "s3://bucket/p", "--endpoint", mock.endpoint]
    done = subprocess.run(argv, capture_output=True, text=True, check=False)
    if logged_in:
        assert done.returncode == 0
        assert parse_last_signature(mock)["key"] == "sso"
    else:
        assert done.returncode == 3
        assert mock.requests == []
        assert "aws sso login --profile backup" in " ".join(done.stderr.split())


def test_a_profile_from_aws_login_names_the_command_that_exports_its_keys(mock, profile):
    profile("login_session = arn:aws:iam::111122223333:user/backup\n")
    trouble = require_failure_without_secret(mock.open)
    assert "aws configure export-credentials --format env --profile backup" in trouble.do


@pytest.mark.parametrize(
    ("settings", "key"),
    [
        pytest.param(KEYS, "base", id="a profile's keys come first"),
        pytest.param("region = eu-west-1\n", "container", id="the role with a token as in CloudShell"),
    ],
)
def test_a_container_s_role_comes_after_the_profile(mock, profile, monkeypatch, settings, key):
    profile(settings)
    monkeypatch.setenv("AWS_CONTAINER_CREDENTIALS_FULL_URI", f"{mock.endpoint}/role")
    monkeypatch.setenv("AWS_CONTAINER_AUTHORIZATION_TOKEN", "dummy")
    keys = {"AccessKeyId": "container", "SecretAccessKey": "s", "Token": "t", "Expiration": "2099-01-01T00:00:00Z"}
    mock.refuse(lambda request: request.headers["Authorization"] == "dummy", StoreAnswer(200, json.dumps(keys)))
    mock.open().entries()
    assert parse_last_signature(mock)["key"] == key


def test_a_web_identity_needs_no_configuration_file(mock, monkeypatch, tmp_path):
    monkeypatch.delenv("AWS_ACCESS_KEY_ID")
    monkeypatch.delenv("AWS_SECRET_ACCESS_KEY")
    (tmp_path / "token").write_text("dummy")
    monkeypatch.setenv("AWS_WEB_IDENTITY_TOKEN_FILE", str(tmp_path / "token"))
    monkeypatch.setenv("AWS_ROLE_ARN", "arn:aws:iam::111122223333:role/backup")
    assumed = ASSUMED.replace("AssumeRole", "AssumeRoleWithWebIdentity")
    mock.refuse(lambda request: b"WebIdentityToken=dummy" in request.body, StoreAnswer(200, assumed))
    mock.open().entries()
    assert parse_last_signature(mock)["key"] == "assumed"


def test_keys_in_the_environment_need_no_botocore(mock, monkeypatch):
    monkeypatch.delattr("runbook.snapshots.stores.providers.aws_profile.Session")  # using it now fails
    assert mock.open().entries() == []


@pytest.mark.parametrize("text", ["[default]\n", "aws_secret_access_key = SECRET\n"], ids=["missing", "invalid"])
def test_an_unusable_profile_matters_only_without_keys(mock, profile, monkeypatch, tmp_path, text):
    profile("")
    (tmp_path / "aws-config").write_text(text)
    assert str(tmp_path / "aws-config") in require_failure_without_secret(mock.open).what
    monkeypatch.setenv("AWS_ACCESS_KEY_ID", "dummy")
    monkeypatch.setenv("AWS_SECRET_ACCESS_KEY", "dummy")
    assert mock.open().entries() == []


def test_the_metadata_service_is_not_asked_if_it_is_switched_off(mock, profile):
    profile("region = eu-west-1\n")
    assert require_failure_without_secret(mock.open).reason == "no-credentials"
    assert mock.requests == []


@pytest.mark.parametrize("failures", [pytest.param(0, id="at once"), pytest.param(2, id="at the third attempt")])
def test_a_profile_without_keys_leaves_the_machine_s_role(mock, profile, monkeypatch, failures):
    profile("region = eu-west-1\n")
    monkeypatch.delenv("AWS_EC2_METADATA_DISABLED")  # the metadata service is the mock
    keys = {"AccessKeyId": "machine", "SecretAccessKey": "s", "Token": "t", "Expiration": "2099-01-01T00:00:00Z"}
    mock.refuse(lambda request: request.path.endswith("/role"), StoreAnswer(503), times=failures)
    mock.refuse(lambda request: request.path.endswith("/role"), StoreAnswer(200, json.dumps(keys)))
    mock.refuse(lambda request: request.path.startswith("/latest/"), StoreAnswer(200, "role"))
    mock.open().entries()
    signature = parse_last_signature(mock)
    assert signature["key"] == "machine"
    assert signature["region"] == "eu-west-1"


@pytest.mark.parametrize("kind", ["external_account", "impersonated_service_account"])
def test_gcloud_turns_other_credential_files_into_a_token(secure, program, monkeypatch, tmp_path, kind):
    (tmp_path / "adc.json").write_text(json.dumps({"type": kind}))
    monkeypatch.setenv("GOOGLE_APPLICATION_CREDENTIALS", str(tmp_path / "adc.json"))
    monkeypatch.setenv("SSL_CERT_FILE", str(tmp_path / "ca.pem"))
    program("other", "")
    assert kind in require_failure_without_secret(lambda: secure.open("gs")).what
    program("gcloud", "echo 'Reauthentication failed' >&2; exit 1")
    assert "Reauthentication failed" in require_failure_without_secret(lambda: secure.open("gs")).what
    program("gcloud", '[ "$*" = "auth application-default print-access-token" ] && echo printed')
    secure.open("gs").entries()
    assert [request.headers["Authorization"] for request in secure.requests] == ["Bearer printed"]
    program("gcloud", "exit 1")
    assert secure.open("gs").entries() == [], "the token serves the whole process"


@pytest.mark.parametrize(
    "secret",
    [
        pytest.param("AccountKey=ZHVtbXk=", id="an account key"),
        pytest.param("SharedAccessSignature=sv=1&sig=signed", id="a shared access signature"),
    ],
)
def test_an_azure_connection_string_supplies_the_account_and_endpoint(mock, monkeypatch, secret):
    monkeypatch.delenv("AZURE_STORAGE_ACCOUNT_NAME")
    monkeypatch.delenv("AZURE_STORAGE_ACCOUNT_KEY")
    endpoint = mock.place("az").endpoint
    monkeypatch.setenv("AZURE_STORAGE_CONNECTION_STRING", f"AccountName={ACCOUNT};{secret};BlobEndpoint={endpoint};")
    assert azure.access(StoreLocation("az://bucket/p"), os.environ).options["endpoint"] == endpoint
    ObjectStorage(StoreLocation("az://bucket/p")).entries()
    (request,) = mock.requests
    assert request.query.get("sig") == "signed" or request.headers["Authorization"].startswith(f"SharedKey {ACCOUNT}:")


def test_a_connection_string_sets_the_cloud_but_yields_to_account_variables():
    env = {"AZURE_STORAGE_CONNECTION_STRING": "AccountName=a;AccountKey=ZHVtbXk=;EndpointSuffix=example.test"}
    assert azure.access(StoreLocation("az://c"), env).options["endpoint"] == "https://a.blob.example.test"
    env |= {"AZURE_STORAGE_ACCOUNT_NAME": "b", "AZURE_STORAGE_KEY": "Yg=="}
    assert azure.access(StoreLocation("az://c"), env).options == {"account_name": "b", "account_key": "Yg=="}


def test_az_login_is_used_unless_the_machine_has_an_identity(mock, program, monkeypatch, tmp_path):
    def is_az_used():
        return azure.access(mock.place("az"), os.environ).options.get("use_azure_cli", False)

    token = {"accessToken": "printed", "expiresOn": "2099-01-01 00:00:00.000000", "tokenType": "Bearer"}
    program("az", f"echo '{json.dumps(token)}'")
    monkeypatch.setattr(azure, "ASSET_TAG", tmp_path / "tag")
    monkeypatch.delenv("AZURE_MSI_ENDPOINT")
    assert not is_az_used()
    monkeypatch.delenv("AZURE_STORAGE_ACCOUNT_KEY")
    (tmp_path / "tag").write_text("7783-7084-3265-9085-8269-3286-77\n")
    assert not is_az_used()
    (tmp_path / "tag").unlink()
    assert is_az_used()
    mock.open("az").entries()
    assert mock.requests[-1].headers["Authorization"] == "Bearer printed"
    program("az", "echo 'Please run az login' >&2; exit 1")
    assert "Please run az login" in require_failure_without_secret(lambda: mock.open("az")).what
