"""Turn an error of an object store or the library into one line for the responder, without credentials."""

from __future__ import annotations

import html
import re

from runbook.stores.base import FULL, StoreTrouble, server_message
from runbook.stores.bucket import PROVIDERS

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


def is_missing(said: str) -> bool:
    """Return True if only the object is missing, not its bucket or the account."""
    code = _CODE.search(said)
    if code:
        return code[1] in _NO_OBJECT
    return not _bucket_missing(said)


def _bucket_missing(said: str) -> bool:
    return any(code in said for code in _NO_BUCKET) or "specified container does not exist" in said


def is_taken(said: str) -> bool:
    """Return True if a write was refused because of another writer. A store has many other reasons for status 409."""
    code, number, _ = _answer(said)
    return (
        number in ("304", "412") or code in ("BlobAlreadyExists", "InvalidBlockList") or (number, code) == ("409", "")
    )


def _answer(said: str) -> tuple[str, str, str]:
    """Return the error code, the HTTP status and the server's own message; "" for what it did not send."""
    code, status, message = _CODE.search(said), _STATUS.search(said), _MESSAGE.search(said)
    text = message[1] if message else re.sub(r"<[^>]*>", " ", status[2]) if status and not code else ""
    return code[1] if code else "", status[1] if status else "", html.unescape(text).strip(" :\n")


def trouble(url: str, what: str, said: str, *, removing: bool = False) -> StoreTrouble:
    """Return the error "cannot ``what`` ``url``" with reason and fix, derived from ``said``, the library's message."""
    provider = PROVIDERS[url.partition(":")[0]]
    said = said.partition("Debug source")[0]
    code, number, message = _answer(said)
    words = f"{code} {message}"
    own = re.sub(r"<Error>.*|\S*/\S*", "", said, flags=re.DOTALL)  # the library's words, without names and the response
    do = "check the bucket with the provider's own tools"
    if any(word in own for word in _NO_CREDENTIALS) or any(path in said for path in _METADATA):
        reason, why, do = "no-credentials", "no working credentials found", f"set {provider.CREDENTIALS}"
        message = message or said.partition("get-access-token' command failed:")[2]
    elif _bucket_missing(said) or (number == "404" and not code):
        reason, why, do = "no-bucket", "no such bucket", "create the bucket, or correct the URL"
    elif code in _ARCHIVED:
        reason, why = "archived", "the object is archived"
        do = "bring it back from the archive with the provider's own tools, which can take hours"
    elif number == "400" and not removing and _CHECKSUM.search(words):
        reason, why = "checksum", "the store refuses the upload's checksum, or its absence"
    elif number == "501" or code == "NotImplemented" or (number == "400" and _CONDITION.search(words)):
        reason, why = "not-implemented", "the store does not support this request"
    elif number == "507" or code.endswith(("QuotaExceeded", "StorageFull")):
        reason, why, do = FULL, "the store is full", "raise its quota, or lower spec.keep or spec.follow.keep"
    elif number.startswith("5") or number in ("408", "429", "499") or code in _BUSY:
        reason, why, do = "server-error", "the store reports an internal error", "try again later"
    elif code in _REGION or "incorrectly configured region" in said:
        reason, why = "wrong-region", "the bucket is in another region"
        do = "set the bucket's region: --region, or region in the plan"
    elif code in _WRONG_KEY or number == "401":
        reason, why = "wrong-credentials", f"{provider.NAME} rejects these credentials"
        do = f"check {provider.CREDENTIALS}"
    elif _LOCKED.search(re.sub(r"\S*[/:]\S*", "", words)) or (removing and (number, code) == ("409", "")):
        reason, why, do = "locked", "the object is locked", "wait until its retention period or legal hold has ended"
    elif "kms" in code.lower():
        reason, why, do = (
            "kms-key",
            "the KMS key cannot be used",
            "check that it is enabled, and allowed for these credentials",
        )
    elif code in _DENIED or number == "403" or "necessary privileges" in said:
        reason, why = "denied", "access denied"
        do = f"allow this for the credentials in use, which come from {provider.CREDENTIALS}"
    elif not number and not code and any(word in own for word in _UNREACHABLE):
        reason, why = "unreachable", "the store does not answer"
        do = "check the endpoint, the network, the proxy and the certificate"
    else:
        reason, why = "", "the store refuses" if code or number else server_message(said)
    answer = ": ".join(filter(None, (code or number, server_message(message))))
    return StoreTrouble(f"cannot {what} {url}: {why}{f' ({answer})' if answer else ''}", do, reason)
