"""S3: the plan's settings, then the environment's, then the profile's."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from functools import partial
from pathlib import Path
from typing import Any
from urllib.parse import urlsplit

from runbook.model.plan import StoreLocation
from runbook.stores.base import StoreTrouble
from runbook.stores.providers import Access, aws_profile

NAME = "S3"
CREDENTIALS = "AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY (AWS_SESSION_TOKEN), or AWS_PROFILE, or the machine's role"
DEFAULT_REGION = "us-east-1"
"""Also that of self-hosted servers."""
_ENDPOINTS = ("AWS_ENDPOINT_URL_S3", "AWS_ENDPOINT_URL", "AWS_ENDPOINT")
_IN_ENVIRONMENT = (
    "AWS_ACCESS_KEY_ID",
    "AWS_WEB_IDENTITY_TOKEN_FILE",
    "AWS_CONTAINER_CREDENTIALS_RELATIVE_URI",
    "AWS_CONTAINER_CREDENTIALS_FULL_URI",
)
"""Variables from which the library gets credentials by itself."""


def access(location: StoreLocation, env: Mapping[str, str]) -> Access:
    """Return the options and the login for an S3 store. Raises StoreTrouble for invalid settings."""
    in_environment = any(env.get(name) for name in _IN_ENVIRONMENT)
    profile = aws_profile.read(location.url, env, needed=not in_environment)
    endpoint = location.endpoint or next((env[name] for name in _ENDPOINTS if env.get(name)), "") or profile.endpoint()
    region = location.region or env.get("AWS_REGION") or env.get("AWS_DEFAULT_REGION") or profile.get("region")
    options: dict[str, Any] = {"region": region or DEFAULT_REGION}
    options["disable_bulk_delete"] = True  # not every server has it
    if endpoint:  # under both names: the environment's endpoint for S3 would override the plan's
        options |= {"endpoint": endpoint, "aws_endpoint_url_s3": endpoint}
    if _is_amazon(endpoint) and not env.get("AWS_CHECKSUM_ALGORITHM"):
        options["checksum_algorithm"] = "SHA256"  # Object Lock needs it; some other servers refuse it
    if metadata := env.get("AWS_METADATA_ENDPOINT") or env.get("AWS_EC2_METADATA_SERVICE_ENDPOINT"):
        options["metadata_endpoint"] = metadata.rstrip("/")
    if location.server_side:
        options["server_side_encryption"] = location.server_side
    if location.kms_key:
        options["sse_kms_key_id"] = location.kms_key

    def refuse_login() -> dict[str, Any]:
        raise StoreTrouble(f"cannot use {location.url}: no credentials found", f"set {CREDENTIALS}", "no-credentials")

    login: Callable[[], dict[str, Any]] | None = None
    if not in_environment and profile.has_login():
        login = partial(profile.login, options["region"])
    elif not in_environment and env.get("AWS_EC2_METADATA_DISABLED", "").lower() == "true":
        login = None if env.get("AWS_SECRET_ACCESS_KEY") else refuse_login  # the library names the missing half
    return Access(options, login, _read_ca_bundle(location, env, profile))


def _is_amazon(endpoint: str) -> bool:
    host = urlsplit(endpoint).netloc.lower().partition(":")[0]
    return not endpoint or host.endswith((".amazonaws.com", ".amazonaws.com.cn", ".api.aws"))


def _read_ca_bundle(location: StoreLocation, env: Mapping[str, str], profile: aws_profile.Profile) -> bytes:
    path = env.get("AWS_CA_BUNDLE") or profile.get("ca_bundle")
    setting = "AWS_CA_BUNDLE" if env.get("AWS_CA_BUNDLE") else f"ca_bundle of the profile {profile.name}"
    try:
        return Path(path).expanduser().read_bytes() if path else b""
    except OSError as error:
        raise StoreTrouble(
            f"cannot use {location.url}: cannot read {path} ({setting}): {error.strerror}",
            f"correct or unset {setting}",
        ) from None
