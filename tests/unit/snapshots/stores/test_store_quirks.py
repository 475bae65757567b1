"""Object stores as they really behave, against a mock: an upload arrives, and stays whatever fails afterwards."""

import base64
import hashlib
import os
from datetime import UTC, datetime

import pytest

from runbook.plan.plan import StoreLocation
from runbook.snapshots.stores import buckets, catalogue
from runbook.snapshots.stores.base import AlreadyThere, StoreTrouble
from runbook.snapshots.stores.providers import aws
from runbook.snapshots.stores.sidecar import SUFFIX
from runbook.snapshots.stores.upload import SnapshotMetadata, upload_snapshot
from tests.support.mock_store import RESET, StoreAnswer, disable_retries, error, running_mock_store, tag
from tests.support.snapshot_file import keyspace, snapshot

NOW = datetime(2026, 4, 9, 14, 0, tzinfo=UTC)
PART = 4096
GOOD = snapshot(keyspace([(7, b"/registry/pods/default/a", b"x")]))
SIZES = pytest.mark.parametrize("size", [100, PART + 1, 40 * PART], ids=["one request", "two parts", "many parts"])


@pytest.fixture
def mock(monkeypatch, tmp_path):
    monkeypatch.setattr(buckets, "PART_BYTES", PART)
    with running_mock_store(monkeypatch, tmp_path) as store:
        yield store


def write_random_bytes(mock, size, scheme="s3"):
    data = os.urandom(size)
    mock.open(scheme).write("a.db", (data[at : at + 512] for at in range(0, size, 512)))
    return data


def upload_good_snapshot(mock, scheme="s3"):
    return upload_snapshot(mock.open(scheme), [GOOD], SnapshotMetadata("prod", NOW, 7))


def is_completion(request):
    return request.method == "POST" and "uploadId" in request.query


@pytest.mark.parametrize(
    "form",
    [
        pytest.param("{}", id="bare"),
        pytest.param('W/"{}"', id="weak"),
        pytest.param("&quot;{}&quot;", id="escaped quotes"),
        pytest.param("", id="empty"),
        pytest.param('"{}-2"', id="with a count of parts"),
        pytest.param("unrelated", id="unrelated"),
    ],
)
def test_an_upload_is_read_back_only_if_its_etag_cannot_be_compared(mock, form):
    def answer_with_etag(request):
        if is_completion(request):
            mock.usual(request)
            return StoreAnswer(200, f"<Result><ETag>{form.format(tag(mock.files[request.name]))}</ETag></Result>")
        return None

    mock.rules.append(answer_with_etag)
    data = write_random_bytes(mock, 3 * PART)
    assert mock.files == {"a.db": data}
    read_back = [request.method for request in mock.requests][-1] == "GET"
    assert read_back == (form in ('"{}-2"', "unrelated"))


def test_another_writer_s_object_of_the_same_size_is_noticed(mock):
    def replace_the_object(request):
        if request.method == "HEAD":
            mock.files[request.name] = bytes(3 * PART)

    mock.rules.append(replace_the_object)
    with pytest.raises(AlreadyThere):
        write_random_bytes(mock, 3 * PART)
    assert mock.files == {"a.db": bytes(3 * PART)}


@SIZES
@pytest.mark.parametrize(
    "refusal",
    [
        pytest.param(
            error(400, "InvalidRequest", "Content-MD5 OR x-amz-checksum- HTTP header is required with Object Lock"),
            id="a general error code",
        ),
        pytest.param(error(400, "MissingContentMD5"), id="a specific error code"),
    ],
)
def test_a_bucket_with_object_lock_gets_checksums(mock, size, refusal):
    def is_put_without_checksum(request):
        right = base64.b64encode(hashlib.sha256(request.body).digest()).decode()
        return request.method == "PUT" and request.headers["x-amz-checksum-sha256"] != right

    mock.refuse(is_put_without_checksum, refusal)
    data = write_random_bytes(mock, size)
    assert mock.files == {"a.db": data}


@SIZES
def test_a_server_that_asks_for_no_checksum_gets_none(mock, size):
    write_random_bytes(mock, size)
    assert not [key for request in mock.requests for key in request.headers if "checksum" in key]


@pytest.mark.parametrize(
    "endpoint",
    [
        pytest.param("", id="the default endpoint"),
        pytest.param("https://s3.eu-west-1.amazonaws.com", id="a regional endpoint"),
        pytest.param("https://s3.cn-north-1.amazonaws.com.cn/", id="an endpoint in China"),
    ],
)
def test_amazon_always_gets_checksums(mock, endpoint):
    assert aws.access(StoreLocation("s3://bucket", endpoint), os.environ).options["checksum_algorithm"] == "SHA256"


def test_an_upload_is_never_begun_again_without_its_first_pieces(mock):
    mock.refuse(lambda request: request.query.get("partNumber") == "30", error(400, "MissingContentMD5"), times=1)
    with pytest.raises(StoreTrouble) as caught:
        write_random_bytes(mock, 40 * PART)
    assert caught.value.reason == "checksum"
    assert mock.files == {}


@pytest.mark.parametrize(
    "refusal",
    [
        pytest.param(
            error(501, "NotImplemented", "A header you provided implies functionality that is not implemented"),
            id="not implemented",
        ),
        pytest.param(StoreAnswer(501), id="a bare status"),
        pytest.param(error(400, "NotImplemented"), id="not implemented as a bad request"),
        pytest.param(
            error(400, "InvalidArgument", "Unsupported header 'If-None-Match' received for this API call."),
            id="an unsupported header",
        ),
    ],
)
def test_a_store_without_conditional_writes_is_asked_once(mock, refusal):
    mock.refuse(lambda request: "If-None-Match" in request.headers, refusal)
    made = upload_good_snapshot(mock)
    assert sorted(mock.files) == [made.name, made.name + SUFFIX]
    assert sum("If-None-Match" in request.headers for request in mock.requests) == 1
    with pytest.raises(AlreadyThere):
        mock.open().write(made.name, [b"other"])


def test_conditional_writes_can_be_switched_off(mock, monkeypatch):
    monkeypatch.setenv("AWS_CONDITIONAL_PUT", "disabled")
    data = write_random_bytes(mock, 100)
    assert mock.files == {"a.db": data}
    assert not any("If-None-Match" in request.headers for request in mock.requests)


@pytest.mark.parametrize("scheme", ["s3", "az"])
@pytest.mark.parametrize("done", [False, True], ids=["request lost", "answer lost"])
@pytest.mark.parametrize(
    "fault",
    [
        pytest.param(RESET, id="reset"),
        pytest.param(error(500, "InternalError"), id="internal error"),
        pytest.param(StoreAnswer(429), id="too many requests"),
        pytest.param(error(400, "RequestTimeout"), id="timeout"),
        pytest.param(error(409, "ConditionalRequestConflict"), id="conflict"),
        pytest.param(error(499, "ClientDisconnected"), id="client disconnected"),
    ],
)
def test_a_small_write_is_repeated(mock, scheme, fault, done):
    mock.refuse(lambda request: request.method == "PUT", fault, times=1, done=done)
    data = write_random_bytes(mock, 100, scheme)
    assert mock.files == {"a.db": data}


def test_a_repeated_write_does_not_claim_another_writer_s_object(mock):
    def let_another_writer_overtake(request):
        return request.method == "PUT" and mock.files.setdefault("a.db", bytes(100))

    mock.refuse(let_another_writer_overtake, RESET, times=1)
    with pytest.raises(AlreadyThere):
        write_random_bytes(mock, 100)
    assert mock.files == {"a.db": bytes(100)}


@pytest.mark.parametrize("fault", [RESET, error(500, "InternalError")], ids=["reset", "500"])
def test_an_upload_succeeds_although_the_answer_to_its_last_request_is_lost(mock, fault):
    mock.refuse(is_completion, fault, times=1, done=True)
    data = write_random_bytes(mock, 3 * PART)
    assert mock.files == {"a.db": data}


@pytest.mark.parametrize("fault", [RESET, error(403, "AccessDenied")], ids=["reset", "denied"])
@pytest.mark.parametrize("lasting", [False, True], ids=["once", "from then on"])
@pytest.mark.parametrize("done", [False, True], ids=["request lost", "answer lost"])
@pytest.mark.parametrize("number", range(1, 6), ids=["size", "list", "look", "sidecar", "its size"])
def test_no_failing_request_deletes_an_uploaded_snapshot(mock, monkeypatch, number, done, lasting, fault):
    disable_retries(monkeypatch)
    later = []

    def is_failing(request):
        if mock.files:
            later.append(request)
        return len(later) >= number and request.method != "DELETE"

    mock.refuse(is_failing, fault, times=-1 if lasting else 1, done=done)
    if lasting and number < 5:
        with pytest.raises(StoreTrouble) as caught:
            upload_good_snapshot(mock)
        assert min(mock.files) in caught.value.what
    else:
        made = upload_good_snapshot(mock)
        mock.rules.clear()
        assert catalogue.read(mock.open(), NOW).newest().name == made.name
    assert len(later) >= number
    assert min(mock.files).endswith(".db.zst")
    assert "DELETE" not in [request.method for request in mock.requests]


def test_a_snapshot_that_the_list_lacks_stays_with_its_sidecar(mock):
    mock.refuse(lambda request: not request.name, StoreAnswer(200, "<ListBucketResult></ListBucketResult>"))
    with pytest.raises(StoreTrouble):
        upload_good_snapshot(mock)
    assert len(mock.files) == 2


@pytest.mark.parametrize(
    ("scheme", "answer", "reason", "shown"),
    [
        pytest.param(
            "s3",
            error(400, "InvalidRequest", "Ask &quot;ops&quot;"),
            "",
            'InvalidRequest: Ask "ops"',
            id="escaped quotes",
        ),
        pytest.param(
            "s3",
            error(403, "AccessDenied", "no credential policy allows it"),
            "denied",
            "no credential policy allows it",
            id="denied by a policy",
        ),
        pytest.param(
            "s3",
            error(403, "InvalidObjectState", "wrong storage class"),
            "archived",
            "wrong storage class",
            id="archived in S3",
        ),
        pytest.param(
            "s3",
            error(400, "KMS.DisabledException", "key/1 is disabled"),
            "kms-key",
            "key/1 is disabled",
            id="a disabled KMS key",
        ),
        pytest.param("s3", error(403, "QuotaExceeded", "1\n  TiB\x1b[2J"), "full", "1 TiB", id="control characters"),
        pytest.param(
            "s3",
            StoreAnswer(413, "<html><h1>Too large for nginx</h1></html>"),
            "",
            "Too large for nginx",
            id="an HTML page of a proxy",
        ),
        pytest.param(
            "s3",
            error(400, "Bad", "see https://host/a?sig=hidden " + "x " * 500),
            "",
            "see …",
            id="a long message with a signed URL",
        ),
        pytest.param(
            "gs",
            error(403, "UserProjectAccountProblem", "Billing is off."),
            "denied",
            "Billing is off",
            id="billing is off in Google Cloud",
        ),
        pytest.param(
            "az",
            error(409, "BlobArchived", "Archived.\nRequestId:1\nTime:2"),
            "archived",
            "(BlobArchived: Archived)",
            id="archived in Azure",
        ),
        pytest.param(
            "az", error(409, "LeaseIdMissing", "There is a lease"), "", "There is a lease", id="a lease in Azure"
        ),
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
        pytest.param("s3", error(403, "RequestTimeTooSkewed"), id="S3"),
        pytest.param(
            "az",
            error(403, "AuthenticationFailed", "Request date header too old: 'Thu, 09 Apr 2026 14:00:00 GMT'"),
            id="Azure",
        ),
    ],
)
def test_a_wrong_clock_is_not_called_a_missing_permission(mock, scheme, answer):
    mock.refuse(lambda _: True, answer)
    with pytest.raises(StoreTrouble) as caught:
        mock.open(scheme).entries()
    assert caught.value.reason == "wrong-clock"
