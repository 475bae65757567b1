"""Turn an error of an object store or the library into one line for the responder, without credentials."""

from __future__ import annotations

import re

from runbook.base.redaction import redact
from runbook.snapshots.stores.base import StoreTrouble
from runbook.snapshots.stores.bucket import CREDENTIALS, PROVIDERS

_CODE = re.compile(r"<Code>\s*([A-Za-z0-9.]+)\s*</Code>")
_STATUS = re.compile(r"(?:status code: |\(code: )(\d{3})")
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
_NO_CREDENTIALS = ("token request", "credential", "/latest/api/token", "/latest/meta-data", "/metadata/identity")
"""The last three are URLs for the machine's role, which are requested only if there are no other credentials."""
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


def trouble(url: str, what: str, said: str) -> StoreTrouble:
    """Return the error "cannot ``what`` ``url``" with reason and fix, derived from ``said``, the library's message."""
    scheme = url.partition(":")[0]
    provider, credentials = PROVIDERS.get(scheme, scheme), CREDENTIALS.get(scheme, "the credentials")
    said = said.partition("Debug source")[0]
    found, status = _CODE.search(said), _STATUS.search(said)
    code = found[1] if found else ""
    number = status[1] if status else ""
    shown = f" ({code or number})" if code or number else ""
    if _bucket_missing(said) or (number == "404" and not code):
        reason = "no-bucket"
        why, do = f"no such bucket{shown}", "create the bucket, or correct the URL"
    elif any(word in said for word in _NO_CREDENTIALS):
        reason = "no-credentials"
        why, do = "no working credentials found", f"set {credentials}"
    elif code in _REGION or "incorrectly configured region" in said:
        reason = "wrong-region"
        why, do = f"the bucket is in another region{shown}", "set the bucket's region: --region, or region in the plan"
    elif code in _WRONG_KEY or number == "401":
        reason = "wrong-credentials"
        why, do = f"{provider} rejects these credentials{shown}", f"check {credentials}"
    elif code in _DENIED or number == "403" or "necessary privileges" in said:
        reason = "denied"
        why, do = f"access denied{shown}", f"allow this for the credentials in use, which come from {credentials}"
    elif code.startswith("KMS") or "kms" in code.lower():
        reason = "kms-key"
        why, do = f"the KMS key cannot be used{shown}", "check kmsKey, and that the credentials may use that key"
    elif number.startswith("5") or code in ("SlowDown", "InternalError", "ServerBusy"):
        reason = "server-error"
        why, do = f"the store reports an internal error{shown}", "try again later"
    elif any(word in said for word in _UNREACHABLE):
        reason = "unreachable"
        why, do = "the store does not answer", "check the endpoint, the network, the proxy and the certificate"
    else:
        line = redact(" ".join(re.sub(r"https?://\S+", "…", said).split()))[:200]
        reason = ""
        why, do = f"{code or line}", "check the bucket with the provider's own tools"
    return StoreTrouble(f"cannot {what} {url}: {why}", do, reason)
