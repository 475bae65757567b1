"""What a bucket refuses, and what cannot be meant: told in one line with what to do, and no secret in it."""

import os
import ssl
import subprocess
from dataclasses import replace
from pathlib import Path

import pytest

from runbook.plan.plan import StoreLocation
from runbook.snapshots.stores.buckets import ObjectStorage
from tests.integration.stores.conftest import Site
from tests.integration.stores.servers import BUCKET, S3, Azure, closed_port
from tests.integration.stores.signing import azure_token
from tests.integration.stores.store_calls import NAME, everything, pieces, told
from tests.integration.stores.wire import wire
from tests.support.golden import golden

pytestmark = [pytest.mark.stores, pytest.mark.sampled]


def test_a_bucket_that_is_not_there(bucket: Site) -> None:
    assert bucket.server
    store = ObjectStorage(bucket.server.place("p", "no-such-bucket"))
    works = everything(store)
    del works["remove"]  # what is not there need not be removed: a provider that does not tell is no trouble
    for work in works.values():
        assert "URL" in told(work, "no-bucket")


@pytest.mark.parametrize(
    ("name", "value"),
    [
        pytest.param("AWS_SECRET_ACCESS_KEY", "not-this-secret-0123456789", id="wrong-secret"),
        pytest.param("AWS_ACCESS_KEY_ID", "AKIDNOBODY", id="unknown-key-id"),
    ],
)
def test_a_wrong_key(aws: Site, monkeypatch: pytest.MonkeyPatch, name: str, value: str) -> None:
    assert aws.server
    monkeypatch.setenv(name, value)
    for work in everything(aws.open()).values():
        assert value not in told(work, "wrong-credentials")


@pytest.mark.parametrize(
    ("name", "value"),
    [
        pytest.param("AZURE_STORAGE_ACCOUNT_KEY", "bm90IHRoaXMgc2VjcmV0", id="account-key"),
        pytest.param(
            "AZURE_STORAGE_SAS_TOKEN",
            "sv=2023-11-03&sp=rwl&sr=c&se=2040-01-01T00:00:00Z&sig=bm90IHRoaXMgc2ln",
            id="sas-token",
        ),
    ],
)
@pytest.mark.long
def test_a_wrong_key_of_azure(azure: Site, monkeypatch: pytest.MonkeyPatch, name: str, value: str) -> None:
    monkeypatch.delenv("AZURE_STORAGE_ACCOUNT_KEY")
    monkeypatch.setenv(name, value)
    for work in everything(azure.open()).values():
        assert value[-12:] not in told(work, "wrong-credentials", "denied")


@pytest.mark.long
def test_an_invalid_azure_key_is_reported_without_showing_the_key(azure: Site, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("AZURE_STORAGE_ACCOUNT_KEY", "this is no base64!")
    text = told(azure.open)
    golden(text.replace(azure.place().url, "<URL>"))
    assert "this is" not in text
    monkeypatch.delenv("AZURE_STORAGE_ACCOUNT_NAME")
    golden(told(azure.open).replace(azure.place().url, "<URL>"))


@pytest.mark.long
def test_a_read_only_token_can_read_but_is_denied_writes(azure: Site, monkeypatch: pytest.MonkeyPatch) -> None:
    """A token that allows to list and to read, and nothing else."""
    assert isinstance(azure.server, Azure)
    azure.foreign("old.db", b"old")
    monkeypatch.delenv("AZURE_STORAGE_ACCOUNT_KEY")
    token = azure_token(azure.server.account, BUCKET, "rl")
    monkeypatch.setenv("AZURE_STORAGE_SAS_TOKEN", token)
    store = azure.open()
    assert b"".join(store.read("old.db")) == b"old"
    works = everything(store)
    for work in (works["write"], works["write much"], lambda: store.remove("old.db")):
        text = told(work, "denied")
        assert token[-20:] not in text
    assert [entry.name for entry in store.entries()] == ["old.db"]


def test_no_credentials(aws: Site, monkeypatch: pytest.MonkeyPatch, soon: None) -> None:
    """Nor a machine that has a role."""
    monkeypatch.delenv("AWS_SECRET_ACCESS_KEY")
    golden(told(aws.open).replace(aws.place().url, "<URL>"))
    monkeypatch.delenv("AWS_ACCESS_KEY_ID")
    for work in everything(aws.open()).values():
        told(work, "no-credentials")


def test_keys_of_a_profile(aws: Site, monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> None:
    """As the aws command has it."""
    keys = {name: os.environ[name] for name in ("AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY")}
    for name in keys:
        monkeypatch.delenv(name)
    lines = "".join(f"{name.lower()} = {value}\n" for name, value in keys.items())
    (tmp_path / "aws-credentials").write_text(f"[backup]\n{lines}[default]\naws_access_key_id = no\n")
    monkeypatch.setenv("AWS_PROFILE", "backup")
    aws.open().write(NAME, [b"x"])
    assert [entry.name for entry in aws.open().entries()] == [NAME]


@pytest.mark.parametrize("size", [pytest.param(1, id="one-part"), pytest.param(20, id="many-parts")])
def test_checksums_as_amazon_gets_them(aws: Site, monkeypatch: pytest.MonkeyPatch, size: int) -> None:
    """The server verifies them, here in a bucket with Object Lock."""
    monkeypatch.setattr("runbook.snapshots.stores.providers.aws._is_amazon", lambda _: True)
    aws.server.make_locked_bucket(name := f"locked-{size}")
    with wire(aws.server.port) as one:
        store = ObjectStorage(replace(aws.server.place("p", name), endpoint=f"http://127.0.0.1:{one.port}"))
        store.write(NAME, pieces(size))
        assert b"x-amz-checksum-sha256: " in one.sent
        assert [entry.size for entry in store.entries()] == [size << 20]


def test_a_wrong_region_is_reported(aws: Site) -> None:
    assert aws.server
    for work in everything(ObjectStorage(replace(aws.place(), region="eu-central-1"))).values():
        assert "(AuthorizationHeaderMalformed: " in told(work, "wrong-region")


@pytest.mark.parametrize(
    "url",
    [
        pytest.param("s3://", id="only-a-scheme"),
        pytest.param("s3:///x", id="no-bucket"),
        pytest.param("http://x/y", id="another-scheme"),
        pytest.param("s3://key:secret@bucket/x", id="with-credentials"),
        pytest.param("s3://bucket/x?secret=1", id="with-a-query"),
        pytest.param("", id="empty"),
    ],
)
def test_an_invalid_bucket_url_is_refused_with_the_expected_form(url: str) -> None:
    text = told(lambda: ObjectStorage(StoreLocation(url)))
    assert "s3://BUCKET/PREFIX" in text
    assert "secret@" not in text


@pytest.mark.parametrize("url", [pytest.param("gs://bucket/x", id="google"), pytest.param("az://bucket/x", id="azure")])
def test_server_side_encryption_is_refused_for_stores_other_than_s3(url: str) -> None:
    assert "serverSideEncryption" in told(lambda: ObjectStorage(StoreLocation(url, server_side="AES256")))


@pytest.mark.parametrize("size", [pytest.param(1, id="one-part"), pytest.param(20, id="many-parts")])
def test_encryption_is_asked_for(aws: Site, size: int) -> None:
    """As the request on the wire says."""
    assert aws.server
    with wire(aws.server.port) as one:
        key = f"arn:aws:kms:{S3.kms_key}"
        place = replace(aws.place(), endpoint=f"http://127.0.0.1:{one.port}", server_side="aws:kms", kms_key=key)
        ObjectStorage(place).write(NAME, pieces(size))
        assert b"x-amz-server-side-encryption: aws:kms\r\n" in one.sent
        assert f"x-amz-server-side-encryption-aws-kms-key-id: {key}\r\n".encode() in one.sent
        one.sent.clear()
        ObjectStorage(replace(place, server_side="AES256", kms_key="")).write("b.db", pieces(size))
        assert b"x-amz-server-side-encryption: AES256\r\n" in one.sent


def test_nobody_listens(bucket: Site, soon: None, monkeypatch: pytest.MonkeyPatch) -> None:
    with closed_port() as port:
        place = replace(bucket.place(), endpoint=bucket.place().endpoint.replace(str(bucket.server.port), str(port)))
        works = everything(ObjectStorage(place))
        for what in ("list", "read", "write much"):
            golden(told(works[what], "unreachable").replace(place.url, "<URL>"))


def test_a_certificate_of_ones_own(aws: Site, monkeypatch: pytest.MonkeyPatch, tmp_path: Path, soon: None) -> None:
    """Its authority is named by AWS_CA_BUNDLE, as for AWS' own tools; without it, nothing is sent."""
    assert aws.server
    authority = ["-CA", "ca.pem", "-CAkey", "ca.key", "-CAcreateserial"]
    new = ["-newkey", "rsa:2048", "-nodes", "-keyout"]
    (tmp_path / "names").write_text("subjectAltName=IP:127.0.0.1\n")
    for argv in (
        ["req", "-x509", *new, "ca.key", "-subj", "/CN=ours", "-out", "ca.pem"],
        ["req", *new, "key.pem", "-subj", "/CN=store", "-out", "asked.pem"],
        ["x509", "-req", "-in", "asked.pem", "-out", "cert.pem", "-extfile", "names", *authority],
    ):
        subprocess.run(["openssl", *argv], cwd=tmp_path, check=True, capture_output=True)
    server = S3(tmp_path)
    (tmp_path / "s3" / BUCKET).mkdir(parents=True)
    (tmp_path / "certs").mkdir()
    (tmp_path / "cert.pem").rename(tmp_path / "certs/public.crt")
    (tmp_path / "key.pem").rename(tmp_path / "certs/private.key")
    server.trust = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    server.trust.load_verify_locations(tmp_path / "ca.pem")
    server.start()
    try:
        place = StoreLocation(f"s3://{BUCKET}/p", endpoint=f"https://127.0.0.1:{server.port}")
        golden(told(ObjectStorage(place).entries, "unreachable"))
        monkeypatch.setenv("AWS_CA_BUNDLE", str(tmp_path / "ca.pem"))
        store = ObjectStorage(place)
        store.write(NAME, pieces(20))
        assert [entry.size for entry in store.entries()] == [20 << 20]
        monkeypatch.setenv("AWS_CA_BUNDLE", "/nowhere.pem")
        assert "/nowhere.pem (AWS_CA_BUNDLE)" in told(lambda: ObjectStorage(place))
    finally:
        server.kill()
