"""Object stores as they really behave, against a mock: an upload arrives, and stays whatever fails afterwards."""

import base64
import hashlib
import os
from datetime import UTC, datetime

import pytest

from runbook.model.plan import StoreLocation
from runbook.stores import catalogue, objects
from runbook.stores.base import AlreadyThere, StoreTrouble
from runbook.stores.providers import aws
from runbook.stores.sidecar import SUFFIX
from runbook.stores.upload import SnapshotMetadata, upload_snapshot
from tests.support.mock_store import RESET, StoreAnswer, disable_retries, error, running_mock_store, tag
from tests.support.snapshot_file import keyspace, snapshot

NOW = datetime(2026, 4, 9, 14, 0, tzinfo=UTC)
PART = 4096
GOOD = snapshot(keyspace([(7, b"/registry/pods/default/a", b"x")]))
SIZES = pytest.mark.parametrize("size", [100, PART + 1, 40 * PART], ids=["one request", "two parts", "many parts"])


@pytest.fixture
def mock(monkeypatch, tmp_path):
    monkeypatch.setattr(objects, "PART_BYTES", PART)
    with running_mock_store(monkeypatch, tmp_path) as store:
        yield store


def written(mock, size, scheme="s3"):
    data = os.urandom(size)
    mock.open(scheme).write("a.db", (data[at : at + 512] for at in range(0, size, 512)))
    return data


def shipped(mock, scheme="s3"):
    return upload_snapshot(mock.open(scheme), [GOOD], SnapshotMetadata("prod", NOW, 7))


def completes(request):
    return request.method == "POST" and "uploadId" in request.query


@pytest.mark.parametrize("form", ["{}", 'W/"{}"', "&quot;{}&quot;", "", '"{}-2"', "unrelated"])
def test_an_upload_is_read_back_only_if_its_etag_cannot_be_compared(mock, form):
    def rule(request):
        if completes(request):
            mock.usual(request)
            return StoreAnswer(200, f"<Result><ETag>{form.format(tag(mock.files[request.name]))}</ETag></Result>")
        return None

    mock.rules.append(rule)
    data = written(mock, 3 * PART)
    assert mock.files == {"a.db": data}
    read_back = [request.method for request in mock.requests][-1] == "GET"
    assert read_back == (form in ('"{}-2"', "unrelated"))


def test_another_writer_s_object_of_the_same_size_is_noticed(mock):
    def rule(request):
        if request.method == "HEAD":
            mock.files[request.name] = bytes(3 * PART)

    mock.rules.append(rule)
    with pytest.raises(AlreadyThere):
        written(mock, 3 * PART)
    assert mock.files == {"a.db": bytes(3 * PART)}


@SIZES
@pytest.mark.parametrize(
    "refusal",
    [
        error(400, "InvalidRequest", "Content-MD5 OR x-amz-checksum- HTTP header is required with Object Lock"),
        error(400, "MissingContentMD5"),
    ],
)
def test_a_bucket_with_object_lock_gets_checksums(mock, size, refusal):
    def unsummed(request):
        right = base64.b64encode(hashlib.sha256(request.body).digest()).decode()
        return request.method == "PUT" and request.headers["x-amz-checksum-sha256"] != right

    mock.refuse(unsummed, refusal)
    data = written(mock, size)
    assert mock.files == {"a.db": data}


@SIZES
def test_a_server_that_asks_for_no_checksum_gets_none(mock, size):
    written(mock, size)
    assert not [key for request in mock.requests for key in request.headers if "checksum" in key]


@pytest.mark.parametrize(
    "endpoint", ["", "https://s3.eu-west-1.amazonaws.com", "https://s3.cn-north-1.amazonaws.com.cn/"]
)
def test_amazon_always_gets_checksums(mock, endpoint):
    assert aws.access(StoreLocation("s3://bucket", endpoint), os.environ).options["checksum_algorithm"] == "SHA256"


def test_an_upload_is_never_begun_again_without_its_first_pieces(mock):
    mock.refuse(lambda request: request.query.get("partNumber") == "30", error(400, "MissingContentMD5"), times=1)
    with pytest.raises(StoreTrouble) as caught:
        written(mock, 40 * PART)
    assert (caught.value.reason, mock.files) == ("checksum", {})


@pytest.mark.parametrize(
    "refusal",
    [
        error(501, "NotImplemented", "A header you provided implies functionality that is not implemented"),
        StoreAnswer(501),
        error(400, "NotImplemented"),
        error(400, "InvalidArgument", "Unsupported header 'If-None-Match' received for this API call."),
    ],
)
def test_a_store_without_conditional_writes_is_asked_once(mock, refusal):
    mock.refuse(lambda request: "If-None-Match" in request.headers, refusal)
    made = shipped(mock)
    assert sorted(mock.files) == [made.name, made.name + SUFFIX]
    assert sum("If-None-Match" in request.headers for request in mock.requests) == 1
    with pytest.raises(AlreadyThere):
        mock.open().write(made.name, [b"other"])


def test_conditional_writes_can_be_switched_off(mock, monkeypatch):
    monkeypatch.setenv("AWS_CONDITIONAL_PUT", "disabled")
    data = written(mock, 100)
    assert mock.files == {"a.db": data}
    assert not any("If-None-Match" in request.headers for request in mock.requests)


@pytest.mark.parametrize("scheme", ["s3", "az"])
@pytest.mark.parametrize("done", [False, True], ids=["request lost", "answer lost"])
@pytest.mark.parametrize(
    "fault",
    [
        RESET,
        error(500, "InternalError"),
        StoreAnswer(429),
        error(400, "RequestTimeout"),
        error(409, "ConditionalRequestConflict"),
        error(499, "ClientDisconnected"),
    ],
    ids=lambda answer: str(answer.status),
)
def test_a_small_write_is_repeated(mock, scheme, fault, done):
    mock.refuse(lambda request: request.method == "PUT", fault, times=1, done=done)
    data = written(mock, 100, scheme)
    assert mock.files == {"a.db": data}


def test_a_repeated_write_does_not_claim_another_writer_s_object(mock):
    def overtaken(request):
        return request.method == "PUT" and mock.files.setdefault("a.db", bytes(100))

    mock.refuse(overtaken, RESET, times=1)
    with pytest.raises(AlreadyThere):
        written(mock, 100)
    assert mock.files == {"a.db": bytes(100)}


@pytest.mark.parametrize("fault", [RESET, error(500, "InternalError")], ids=["reset", "500"])
def test_an_upload_succeeds_although_the_answer_to_its_last_request_is_lost(mock, fault):
    mock.refuse(completes, fault, times=1, done=True)
    data = written(mock, 3 * PART)
    assert mock.files == {"a.db": data}


@pytest.mark.parametrize("fault", [RESET, error(403, "AccessDenied")], ids=["reset", "denied"])
@pytest.mark.parametrize("lasting", [False, True], ids=["once", "from then on"])
@pytest.mark.parametrize("done", [False, True], ids=["request lost", "answer lost"])
@pytest.mark.parametrize("number", range(1, 6), ids=["size", "list", "look", "sidecar", "its size"])
def test_no_failing_request_deletes_an_uploaded_snapshot(mock, monkeypatch, number, done, lasting, fault):
    disable_retries(monkeypatch)
    later = []

    def failing(request):
        if mock.files:
            later.append(request)
        return len(later) >= number and request.method != "DELETE"

    mock.refuse(failing, fault, times=-1 if lasting else 1, done=done)
    if lasting and number < 5:
        with pytest.raises(StoreTrouble) as caught:
            shipped(mock)
        assert min(mock.files) in caught.value.what
    else:
        made = shipped(mock)
        mock.rules.clear()
        assert catalogue.read(mock.open(), NOW).newest().name == made.name
    assert len(later) >= number
    assert min(mock.files).endswith(".db.zst")
    assert "DELETE" not in [request.method for request in mock.requests]


def test_a_snapshot_that_the_list_lacks_stays_with_its_sidecar(mock):
    mock.refuse(lambda request: not request.name, StoreAnswer(200, "<ListBucketResult></ListBucketResult>"))
    with pytest.raises(StoreTrouble):
        shipped(mock)
    assert len(mock.files) == 2


@pytest.mark.parametrize(
    ("scheme", "answer", "reason", "shown"),
    [
        ("s3", error(400, "InvalidRequest", "Ask &quot;ops&quot;"), "", 'InvalidRequest: Ask "ops"'),
        (
            "s3",
            error(403, "AccessDenied", "no credential policy allows it"),
            "denied",
            "no credential policy allows it",
        ),
        ("s3", error(403, "InvalidObjectState", "wrong storage class"), "archived", "wrong storage class"),
        ("s3", error(400, "KMS.DisabledException", "key/1 is disabled"), "kms-key", "key/1 is disabled"),
        ("s3", error(403, "QuotaExceeded", "1\n  TiB\x1b[2J"), "full", "1 TiB"),
        ("s3", StoreAnswer(413, "<html><h1>Too large for nginx</h1></html>"), "", "Too large for nginx"),
        ("s3", error(400, "Bad", "see https://host/a?sig=hidden " + "x " * 500), "", "see …"),
        ("gs", error(403, "UserProjectAccountProblem", "Billing is off."), "denied", "Billing is off"),
        ("az", error(409, "BlobArchived", "Archived.\nRequestId:1\nTime:2"), "archived", "(BlobArchived: Archived)"),
        ("az", error(409, "LeaseIdMissing", "There is a lease"), "", "There is a lease"),
    ],
)
def test_the_server_s_own_message_is_shown(mock, scheme, answer, reason, shown):
    mock.refuse(lambda _: True, answer)
    with pytest.raises(StoreTrouble) as caught:
        list(mock.open(scheme).read("a.db"))
    assert type(caught.value) is StoreTrouble
    assert caught.value.reason == reason
    assert shown in caught.value.what
    assert caught.value.what.isprintable()
    assert len(caught.value.what) < 400
    assert "hidden" not in str(caught.value)


@pytest.mark.parametrize(
    ("scheme", "answer"),
    [
        ("s3", error(403, "RequestTimeTooSkewed")),
        ("az", error(403, "AuthenticationFailed", "Request date header too old: 'Thu, 09 Apr 2026 14:00:00 GMT'")),
    ],
    ids=["S3", "Azure"],
)
def test_a_wrong_clock_is_not_called_a_missing_permission(mock, scheme, answer):
    mock.refuse(lambda _: True, answer)
    with pytest.raises(StoreTrouble) as caught:
        mock.open(scheme).entries()
    assert caught.value.reason == "wrong-clock"
