"""A profile of the aws command, read by botocore, which is the optional extra ``aws``.

Without botocore, a profile with plain keys and endpoints still works. One that needs more is refused, so that no
request goes to another server or is made as another identity than with the aws command.
"""

from __future__ import annotations

import configparser
import os
import threading
from collections.abc import Mapping
from datetime import UTC, datetime, timedelta
from importlib.util import find_spec
from pathlib import Path
from typing import Any

from runbook.stores.base import StoreTrouble, server_message

INSTALL_ADVICE = 'add botocore: `pipx inject etcd-runbook botocore`, or in a clone of runbook: pip install ".[aws]"'
_INDIRECT_LOGIN_KEYS = ("role_arn", "sso_session", "sso_start_url", "login_session", "credential_process")
"""Settings with which a profile gets its keys from elsewhere."""
_CREDENTIALS_LIFETIME = timedelta(minutes=6)
"""The library asks again five minutes before the end, so every minute. botocore knows when to renew."""


class Profile:
    """A profile's settings, as far as they can be used without botocore."""

    def __init__(
        self, url: str, name: str, settings: Mapping[str, Any], services: Mapping[str, str] | None = None
    ) -> None:
        self.name = name
        self._url = url
        self._settings = settings
        self._services = services or {}

    def get(self, key: str) -> str:
        """Return a setting, or ""."""
        return str(self._settings.get(key) or "")

    def has_login(self) -> bool:
        """Return True if the profile says where its credentials come from."""
        return any(map(self.get, (*_INDIRECT_LOGIN_KEYS, "aws_access_key_id")))

    def endpoint(self) -> str:
        """Return the endpoint for S3, or "". Raises StoreTrouble."""
        if self.get("ignore_configured_endpoint_urls").lower() == "true":
            return ""
        if (section := self.get("services")) and not self._services:
            what = f"cannot use {self._url}: the profile {self.name} needs a section [services {section}]"
            raise StoreTrouble(what, "correct the profile")
        nested = (line.partition("=") for line in self._services.get("s3", "").splitlines())
        s3_settings = {key.strip(): value.strip() for key, _, value in nested}
        return s3_settings.get("endpoint_url") or self.get("endpoint_url")

    def login(self, region: str) -> dict[str, Any]:
        """Return the credentials; a role is assumed in ``region``. Raises StoreTrouble."""
        if key := next(filter(self.get, _INDIRECT_LOGIN_KEYS), ""):
            what = f"cannot use {self._url}: the profile {self.name} has {key}, which needs botocore"
            do = f'{INSTALL_ADVICE}; or first run eval "$(aws configure export-credentials --format env)"'
            raise StoreTrouble(what, do, "no-credentials")
        return _as_credentials(*map(self.get, ("aws_access_key_id", "aws_secret_access_key", "aws_session_token")))


class _BotocoreProfile(Profile):
    def __init__(self, url: str, name: str, session: Any) -> None:
        super().__init__(url, name, session.get_scoped_config())
        self._session = session
        self._mutex = threading.Lock()

    def endpoint(self) -> str:
        from botocore.configprovider import ConfiguredEndpointProvider

        if self._session.get_config_variable("ignore_configured_endpoint_urls"):
            return ""
        try:
            return ConfiguredEndpointProvider(self._session.full_config, self._settings, "s3").provide() or ""
        except Exception as error:
            raise StoreTrouble(f"cannot use {self._url}: {server_message(str(error))}", "correct the profile") from None

    def login(self, region: str) -> dict[str, Any]:
        try:
            with self._mutex:
                self._session.set_config_variable("region", self.get("region") or region)
                credentials = self._session.get_credentials().get_frozen_credentials()
        except Exception as error:  # a credential process or a cache file can cause any kind
            sso = self.get("sso_session") or self.get("sso_start_url")
            do = "log in again: aws sso login" if sso else "try the profile: aws sts get-caller-identity"
            what = f"cannot use {self._url}: the profile {self.name} does not work: {server_message(str(error))}"
            raise StoreTrouble(what, f"{do} --profile {self.name}", "no-credentials") from None
        return _as_credentials(credentials.access_key, credentials.secret_key, credentials.token)


def read(url: str, env: Mapping[str, str], *, needed: bool) -> Profile:
    """Return the chosen profile. Raises StoreTrouble if it is ``needed`` for credentials, and missing or invalid."""
    chosen = env.get("AWS_PROFILE") or env.get("AWS_DEFAULT_PROFILE")
    name = chosen or "default"
    config = Path(env.get("AWS_CONFIG_FILE") or "~/.aws/config")
    credentials = Path(env.get("AWS_SHARED_CREDENTIALS_FILE") or "~/.aws/credentials")
    files = [Path(os.path.expanduser(file)) for file in (config, credentials)]
    profile = None
    if any(map(os.path.isfile, files)):  # else botocore need not be imported
        try:
            profile = (
                _read_with_botocore(url, name, *files)
                if find_spec("botocore")
                else _read_without_botocore(url, name, *files)
            )
        except ValueError as error:
            if needed:
                do = "correct it, or set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY"
                raise StoreTrouble(f"cannot use {url}: {error} is not a valid AWS configuration file", do) from None
    if profile is None and chosen and needed:
        what = f"cannot use {url}: there is no profile {name} in {config} or {credentials}"
        raise StoreTrouble(what, "correct AWS_PROFILE; to list the profiles: aws configure list-profiles")
    return profile or Profile(url, name, {})


def _read_with_botocore(url: str, name: str, config: Path, credentials: Path) -> Profile | None:
    """Read an AWS profile with botocore; return None if there is no such profile.

    Raises ValueError with the name of an invalid file.
    """
    from botocore.config import Config
    from botocore.exceptions import ConfigParseError
    from botocore.session import Session

    session = Session(profile=name)
    session.set_config_variable("config_file", str(config))
    session.set_config_variable("credentials_file", str(credentials))
    session.set_default_client_config(Config(connect_timeout=5, read_timeout=10, retries={"max_attempts": 2}))
    try:
        return _BotocoreProfile(url, name, session) if name in session.available_profiles else None
    except ConfigParseError as error:
        raise ValueError(error.kwargs["path"]) from None


def _read_without_botocore(url: str, name: str, config: Path, credentials: Path) -> Profile | None:
    """Read an AWS profile directly from its two files; return None if there is no such profile.

    Raises ValueError with the name of an invalid file.
    """
    sections = []
    parsers = []
    names_in_config = [f"profile {name}"]
    if name == "default":
        names_in_config.append(name)
    for file, names in ((config, names_in_config), (credentials, [name])):
        parser = configparser.RawConfigParser()
        try:
            parser.read(file, encoding="utf-8")
        except (configparser.Error, UnicodeDecodeError):  # the message quotes the line, which may be a secret
            raise ValueError(file) from None
        sections += [parser.items(section) for section in names if parser.has_section(section)]
        parsers.append(parser)
    settings = {key: value for items in sections for key, value in items}
    section = f"services {settings.get('services')}"
    config_parser, _ = parsers
    services = dict(config_parser.items(section)) if config_parser.has_section(section) else {}
    return Profile(url, name, settings, services) if sections else None


def _as_credentials(key: str, secret: str, token: str | None) -> dict[str, Any]:
    until = datetime.now(UTC) + _CREDENTIALS_LIFETIME
    return {"access_key_id": key, "secret_access_key": secret, "token": token or None, "expires_at": until}
