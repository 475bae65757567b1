"""Turn an error of an object store or the library into one line for the responder, without credentials."""

import html
import re
from dataclasses import dataclass
from types import ModuleType

from runbook.base.text import printable
from runbook.snapshots.stores.base import FULL, UNLISTABLE, StoreTrouble, server_message
from runbook.snapshots.stores.bucket import PROVIDERS

_CODE = re.compile(r"<Code>\s*([A-Za-z0-9.]+)\s*</Code>")
_MESSAGE = re.compile(r"<Message>(.*?)(?:RequestId:|</Message>)", re.DOTALL)
_STATUS = re.compile(r"(?:status code: |\(code: )(\d{3})\)?:?(.*)", re.DOTALL)
"""With the rest of the response. The second form is a deletion in Azure, of which only the status line is known."""
_ARCHIVED = ("InvalidObjectState", "BlobArchived", "BlobBeingRehydrated")
_LOCKED = re.compile(r"retention|immutab|legal ?hold|object ?lock|activehold|\bhold\b|\bworm\b", re.IGNORECASE)
_CHECKSUM = re.compile(r"content-?md5|x-amz-checksum", re.IGNORECASE)
_CONDITION = re.compile(r"if-none-match|conditional", re.IGNORECASE)
_BUSY = ("SlowDown", "InternalError", "ServerBusy", "RequestTimeout", "OperationAborted", "ConditionalRequestConflict")
_NO_BUCKET = ("NoSuchBucket", "ContainerNotFound", "ContainerBeingDeleted", "InvalidBucketName")
_DENIED = ("AccessDenied", "AuthorizationPermissionMismatch", "AccountIsDisabled", "AllAccessDisabled")
_WRONG_KEY = (
    "InvalidAccessKeyId", "SignatureDoesNotMatch", "AuthorizationFailure", "AuthenticationFailed", "ExpiredToken",
    "InvalidToken", "TokenRefreshRequired", "XAdminUserNotFound", "InvalidAuthenticationInfo",
    "NoAuthenticationInformation",
)  # fmt: skip
_REGION = (
    "AuthorizationHeaderMalformed",
    "PermanentRedirect",
    "TemporaryRedirect",
    "IllegalLocationConstraintException",
)
_NO_CREDENTIALS = ("token request", "credential", "az account get-access-token")
_METADATA = ("/latest/api/token", "/latest/meta-data", "/metadata/identity")
"""URLs for the machine's role, which are requested only if there are no other credentials."""
_NO_OBJECT = ("NoSuchKey", "BlobNotFound")
_UNREACHABLE = (
    "error sending request",
    "timed out",
    "error decoding response body",
    "error reading a body",
    "connection",
)
_ODD_NAME = re.compile(r'Path "(.*)" contained empty path segment|Error parsing Path "(.*?)": Encountered', re.DOTALL)
"""The library fails a whole listing for one name with an empty part, with . or .., or with a control character."""
_CHECK_BUCKET = "check the bucket with the provider's own tools"


@dataclass(frozen=True)
class _Response:
    """The error code, the HTTP status and the server's own message; "" for what the server did not send."""

    code: str
    status: str
    message: str

    @property
    def text(self) -> str:
        return f"{self.code} {self.message}"

    @property
    def is_bare_conflict(self) -> bool:
        return self.status == "409" and not self.code


@dataclass(frozen=True)
class _Diagnosis:
    """The ``reason`` of a StoreTrouble, the same in words, and what to do."""

    reason: str
    why: str
    do: str = _CHECK_BUCKET


def is_object_missing(error_text: str) -> bool:
    """Return True if only the object is missing, not its bucket or the account."""
    code = _CODE.search(error_text)
    if code:
        return code[1] in _NO_OBJECT
    return not _is_bucket_missing(error_text)


def _is_bucket_missing(error_text: str) -> bool:
    return any(code in error_text for code in _NO_BUCKET) or "specified container does not exist" in error_text


def is_name_taken(error_text: str) -> bool:
    """Return True if a write was refused because of another writer. A store has many other reasons for status 409."""
    response = _parse_response(error_text)
    return (
        response.status in ("304", "412")
        or response.code in ("BlobAlreadyExists", "InvalidBlockList")
        or response.is_bare_conflict
    )


def _parse_response(error_text: str) -> _Response:
    code = _CODE.search(error_text)
    status = _STATUS.search(error_text)
    message = _MESSAGE.search(error_text)
    if message:
        text = message[1]
    elif status and not code:
        text = re.sub(r"<[^>]*>", " ", status[2])
    else:
        text = ""
    return _Response(code[1] if code else "", status[1] if status else "", html.unescape(text).strip(" :\n"))


def translate_error(url: str, action: str, error_text: str, *, removing: bool = False) -> StoreTrouble:
    """Return the error "cannot ``action`` ``url``" with reason and fix, derived from the library's message."""
    provider = PROVIDERS[url.partition(":")[0]]
    error_text = error_text.partition("Debug source")[0]
    response = _parse_response(error_text)
    message = response.message
    if _lacks_credentials(error_text):
        diagnosis = _Diagnosis("no-credentials", "no working credentials found", f"set {provider.CREDENTIALS}")
        message = message or error_text.partition("get-access-token' command failed:")[2]
    else:
        diagnosis = (
            _diagnose_object(error_text)
            or _diagnose_clock(error_text, response)
            or _diagnose_request(error_text, response, removing=removing)
            or _diagnose_server(response)
            or _diagnose_access(error_text, response, provider, removing=removing)
            or _diagnose_other(error_text, response)
        )
    answer = ": ".join(filter(None, (response.code or response.status, server_message(message))))
    detail = f" ({answer})" if answer else ""
    return StoreTrouble(f"cannot {action} {url}: {diagnosis.why}{detail}", diagnosis.do, diagnosis.reason)


def _library_words(error_text: str) -> str:
    """Return the library's own words, without names and the response."""
    return re.sub(r"<Error>.*|\S*/\S*", "", error_text, flags=re.DOTALL)


def _lacks_credentials(error_text: str) -> bool:
    library_words = _library_words(error_text)
    return any(word in library_words for word in _NO_CREDENTIALS) or any(path in error_text for path in _METADATA)


def _diagnose_object(error_text: str) -> _Diagnosis | None:
    """Recognise an object that the store allows, but that the library cannot list or read."""
    if odd_name := _ODD_NAME.search(error_text):
        name = printable(odd_name[1] or odd_name[2])
        why = f'an object has a name that begins with "{name}", and runbook cannot list such a name'
        do = (
            "with the provider's own tools, rename or remove each object with //, /../, /./ or a control character "
            "in its name; until then, you can restore a snapshot by its full URL"
        )
        return _Diagnosis(UNLISTABLE, why, do)
    if "Content-Length Header missing" in error_text:
        why = "the store sends the object without its length, as Google does if the content encoding is gzip"
        return _Diagnosis("", why, "download the object with the provider's own tools, and give runbook that file")
    return None


def _diagnose_clock(error_text: str, response: _Response) -> _Diagnosis | None:
    """Recognise a request that was refused for its time. Azure says that only in the details of a failed login."""
    if response.code == "RequestTimeTooSkewed" or "Request date header too old" in error_text:
        why = "this machine's clock differs too much from the store's clock"
        return _Diagnosis("wrong-clock", why, "compare `date -u` with the true time, and correct the wrong clock")
    return None


def _diagnose_request(error_text: str, response: _Response, *, removing: bool) -> _Diagnosis | None:
    """Recognise a request for something that the store does not have, or cannot do."""
    if _is_bucket_missing(error_text) or (response.status == "404" and not response.code):
        return _Diagnosis("no-bucket", "no such bucket", "create the bucket, or correct the URL")
    if response.code in _ARCHIVED:
        do = "bring it back from the archive with the provider's own tools, which can take hours"
        return _Diagnosis("archived", "the object is archived", do)
    is_bad_request = response.status == "400"
    if is_bad_request and not removing and _CHECKSUM.search(response.text):
        return _Diagnosis(
            "checksum", "the store refuses the upload, because its checksum is missing or is not accepted"
        )
    is_not_implemented = response.status == "501" or response.code == "NotImplemented"
    if is_not_implemented or (is_bad_request and _CONDITION.search(response.text)):
        return _Diagnosis("not-implemented", "the store does not support this request")
    return None


def _diagnose_server(response: _Response) -> _Diagnosis | None:
    """Recognise a store that is full, busy or broken."""
    if response.status == "507" or response.code.endswith(("QuotaExceeded", "StorageFull")):
        return _Diagnosis(FULL, "the store is full", "raise its quota, or lower spec.keep or spec.follow.keep")
    if response.status.startswith("5") or response.status in ("408", "429", "499") or response.code in _BUSY:
        return _Diagnosis("server-error", "the store reports an internal error", "try again later")
    return None


def _diagnose_access(
    error_text: str, response: _Response, provider: ModuleType, *, removing: bool
) -> _Diagnosis | None:
    """Recognise a wrong region or key, a locked object, and a missing permission."""
    if response.code in _REGION or "incorrectly configured region" in error_text:
        do = "set the bucket's region: --region, or region in the plan"
        return _Diagnosis("wrong-region", "the bucket is in another region", do)
    if response.code in _WRONG_KEY or response.status == "401":
        why = f"{provider.NAME} rejects these credentials"
        return _Diagnosis("wrong-credentials", why, f"check {provider.CREDENTIALS}")
    text_without_names = re.sub(r"\S*[/:]\S*", "", response.text)
    if _LOCKED.search(text_without_names) or (removing and response.is_bare_conflict):
        return _Diagnosis("locked", "the object is locked", "wait until its retention period or legal hold has ended")
    if "kms" in response.code.lower():
        do = "check that it is enabled, and allowed for these credentials"
        return _Diagnosis("kms-key", "the KMS key cannot be used", do)
    if response.code in _DENIED or response.status == "403" or "necessary privileges" in error_text:
        do = f"give this permission to the credentials in use, which come from {provider.CREDENTIALS}"
        return _Diagnosis("denied", "access denied", do)
    return None


def _diagnose_other(error_text: str, response: _Response) -> _Diagnosis:
    if response.code or response.status:
        return _Diagnosis("", "the store refuses the request")
    library_words = _library_words(error_text)
    if any(word in library_words for word in _UNREACHABLE):
        do = "check the endpoint, the network, the proxy and the certificate"
        return _Diagnosis("unreachable", "the store does not answer", do)
    return _Diagnosis("", server_message(error_text))
