"""S3: the plan's settings, then the environment's, then the profile's."""

from collections.abc import Mapping
from dataclasses import replace
from functools import partial
from pathlib import Path
from typing import Any
from urllib.parse import urlsplit

from runbook.plan.network_address import parse_ip_address
from runbook.plan.plan import BUCKET_IN_HOST, StoreLocation
from runbook.snapshots.stores.base import StoreTrouble
from runbook.snapshots.stores.providers import Access, aws_profile

NAME = "S3"
CREDENTIALS = aws_profile.CREDENTIALS
DEFAULT_REGION = "us-east-1"
"""Also that of self-hosted servers."""
_ENDPOINTS = ("AWS_ENDPOINT_URL_S3", "AWS_ENDPOINT_URL", "AWS_ENDPOINT")


def access(location: StoreLocation, env: Mapping[str, str]) -> Access:
    """Return the options and the login for an S3 store. Raises StoreTrouble for invalid settings.

    The library reads keys in the environment by itself. botocore finds all other credentials.
    """
    has_keys = bool(env.get("AWS_ACCESS_KEY_ID"))
    profile = aws_profile.read_optional(location.url, env) if has_keys else aws_profile.Profile(location.url, env)
    settings = profile.settings if profile else {}
    endpoint = location.endpoint or next((env[name] for name in _ENDPOINTS if env.get(name)), "")
    if profile and not endpoint:
        endpoint = profile.endpoint()
    endpoint = replace(location, endpoint=endpoint).endpoint_option
    region = location.region or env.get("AWS_REGION") or env.get("AWS_DEFAULT_REGION") or settings.get("region")
    options: dict[str, Any] = {"region": region or DEFAULT_REGION}
    options["disable_bulk_delete"] = True  # not every server has it
    if endpoint:  # under both names: the environment's endpoint for S3 would override the plan's
        options |= {"endpoint": endpoint, "aws_endpoint_url_s3": endpoint}
    if _is_amazon(endpoint) and not env.get("AWS_CHECKSUM_ALGORITHM"):
        options["checksum_algorithm"] = "SHA256"  # Object Lock needs it; some other servers refuse it
    if location.addressing == "host" or BUCKET_IN_HOST in endpoint:
        _require_host_name(location, endpoint)
        options["virtual_hosted_style_request"] = True
    if location.server_side:
        options["server_side_encryption"] = location.server_side
    if location.kms_key:
        options["sse_kms_key_id"] = location.kms_key
    certificate = _read_ca_bundle(location, env, profile)
    if has_keys or not profile:
        return Access(options, certificate=certificate)
    return Access(options, partial(profile.login, options["region"]), certificate, profile.find_failed_renewal)


def _require_host_name(location: StoreLocation, endpoint: str) -> None:
    server = endpoint.replace(BUCKET_IN_HOST, "://")
    if parse_ip_address(urlsplit(server).hostname or ""):
        raise StoreTrouble(
            f"cannot use {location.url}: the bucket cannot be part of the host name, because {server} is an IP address",
            "give the server's name as the endpoint, or use addressing: path",
        )


def _is_amazon(endpoint: str) -> bool:
    host = urlsplit(endpoint).netloc.lower().partition(":")[0]
    return not endpoint or host.endswith((".amazonaws.com", ".amazonaws.com.cn", ".api.aws"))


def _read_ca_bundle(location: StoreLocation, env: Mapping[str, str], profile: aws_profile.Profile | None) -> bytes:
    setting = "AWS_CA_BUNDLE"
    path = env.get(setting)
    if profile and not path:
        setting = f"ca_bundle of the profile {profile.name}"
        path = profile.settings.get("ca_bundle")
    try:
        return Path(path).expanduser().read_bytes() if path else b""
    except OSError as error:
        raise StoreTrouble(
            f"cannot use {location.url}: cannot read {path} ({setting}): {error.strerror}",
            f"correct or unset {setting}",
        ) from None
