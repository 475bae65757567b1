"""The settings and credentials that the aws command would use, as botocore finds them."""

import functools
import os
import threading
from collections.abc import Mapping
from datetime import UTC, datetime, timedelta
from typing import Any

lazy from botocore.config import Config
lazy from botocore.configprovider import ConfiguredEndpointProvider, ConstantProvider
lazy from botocore.credentials import RefreshableCredentials
lazy from botocore.exceptions import ConfigParseError, MissingDependencyException, ProfileNotFound
lazy from botocore.session import Session

from runbook.snapshots.stores.base import StoreTrouble, server_message

CREDENTIALS = "AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY (AWS_SESSION_TOKEN), or AWS_PROFILE, or the machine's role"
_CREDENTIALS_LIFETIME = timedelta(minutes=6)
"""The library asks again five minutes before the end, so every minute. botocore knows when to renew."""
_METADATA_SETTINGS = {
    "metadata_service_num_attempts": ("metadata_service_num_attempts", "AWS_METADATA_SERVICE_NUM_ATTEMPTS", 3, int),
    "metadata_service_timeout": ("metadata_service_timeout", "AWS_METADATA_SERVICE_TIMEOUT", 2, int),
}
"""botocore's settings for the machine's role, with higher defaults than its own single attempt of one second.

AWS documents raising both for programs on EC2. Elsewhere, they delay the message that there are no credentials.
"""
_LOGIN_LOCK = threading.Lock()
"""One thread logs in, and perhaps asks for an MFA code. The others wait for its keys."""


class Profile:
    """The chosen profile. If none is chosen and no default exists, it has no settings, but may still find a role."""

    def __init__(self, url: str, env: Mapping[str, str]) -> None:
        """Read the profile. Raises StoreTrouble if it is missing, or if a file is invalid."""
        chosen = env.get("AWS_PROFILE") or env.get("AWS_DEFAULT_PROFILE") or None
        config, credentials = _find_files(env)
        self.name = chosen or "default"
        self._url = url
        self._profile_option = f" --profile {chosen}" if chosen else ""
        self._credentials: Any = None
        variables = frozenset((name, value) for name, value in env.items() if name.startswith("AWS_"))
        try:
            with _LOGIN_LOCK:
                self._session = _open_session(chosen, config, credentials, variables)
        except ConfigParseError as error:  # its cause quotes the line, which may be a secret
            what = f"cannot use {url}: {error.kwargs['path']} is not a valid AWS configuration file"
            raise StoreTrouble(what, "correct it, or set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY") from None
        except ProfileNotFound:
            what = f"cannot use {url}: there is no profile {chosen} in {config} or {credentials}"
            raise StoreTrouble(what, "correct AWS_PROFILE; to list the profiles: aws configure list-profiles") from None
        self.settings: Mapping[str, Any] = self._session.get_scoped_config()

    def endpoint(self) -> str:
        """Return the endpoint for S3, or "". Raises StoreTrouble."""
        if self._session.get_config_variable("ignore_configured_endpoint_urls"):
            return ""
        try:
            return ConfiguredEndpointProvider(self._session.full_config, self.settings, "s3").provide() or ""
        except Exception as error:
            raise StoreTrouble(f"cannot use {self._url}: {server_message(str(error))}", "correct the profile") from None

    def login(self, region: str) -> dict[str, Any]:
        """Return the credentials in the library's form; a role is assumed in ``region``. Raises StoreTrouble."""
        try:
            with _LOGIN_LOCK:
                self._session.set_config_variable("region", self.settings.get("region") or region)
                self._credentials = self._session.get_credentials()
                keys = self._credentials.get_frozen_credentials() if self._credentials else None
        except Exception as error:  # a credential process or a cache file can cause any kind
            what = f"cannot use {self._url}: the login to AWS does not work: {server_message(str(error))}"
            raise StoreTrouble(what, self._advise(error), "no-credentials") from None
        if keys is None:
            raise StoreTrouble(f"cannot use {self._url}: no credentials found", f"set {CREDENTIALS}", "no-credentials")
        return {
            "access_key_id": keys.access_key,
            "secret_access_key": keys.secret_key,
            "token": keys.token or None,
            "expires_at": datetime.now(UTC) + _CREDENTIALS_LIFETIME,
        }

    def find_failed_renewal(self) -> StoreTrouble | None:
        """Return the error for keys that have expired, which explains why a store has rejected them.

        If a renewal fails, botocore only logs that. It returns the expired keys, because AWS may still accept them.
        """
        if isinstance(self._credentials, RefreshableCredentials) and self._credentials.refresh_needed(0):
            what = f"cannot use {self._url}: the login to AWS has expired, and its renewal has failed"
            return StoreTrouble(what, self._advise(), "no-credentials")
        return None

    def _advise(self, error: Exception | None = None) -> str:
        if isinstance(error, MissingDependencyException):  # a profile from `aws login` needs a compiled extension
            export = f"aws configure export-credentials --format env{self._profile_option}"
            return f'take the keys from the aws command: eval "$({export})"'
        if self.settings.get("sso_session") or self.settings.get("sso_start_url"):
            return f"log in again: aws sso login{self._profile_option}"
        return f"try the login: aws sts get-caller-identity{self._profile_option}"


@functools.cache
def _open_session(profile: str | None, config: str, credentials: str, _variables: frozenset[tuple[str, str]]) -> Any:
    """Return this process's session for these settings. It keeps its login, so a role with MFA asks only once."""
    session = Session(session_vars=_METADATA_SETTINGS)
    # With Session(profile=…), botocore would ignore a web identity in the environment.
    session.get_component("config_store").set_config_provider("profile", ConstantProvider(profile))
    session.set_config_variable("config_file", config)
    session.set_config_variable("credentials_file", credentials)
    session.set_default_client_config(Config(connect_timeout=5, read_timeout=10, retries={"max_attempts": 2}))
    session.get_scoped_config()  # raises for an unusable profile, whose session must not be kept
    return session


def read_optional(url: str, env: Mapping[str, str]) -> Profile | None:
    """Return the profile if it exists and is valid. Without a configuration file, botocore is not imported."""
    if not any(map(os.path.isfile, _find_files(env))):
        return None
    try:
        return Profile(url, env)
    except StoreTrouble:
        return None


def _find_files(env: Mapping[str, str]) -> tuple[str, str]:
    config = env.get("AWS_CONFIG_FILE") or "~/.aws/config"
    credentials = env.get("AWS_SHARED_CREDENTIALS_FILE") or "~/.aws/credentials"
    return os.path.expanduser(config), os.path.expanduser(credentials)
