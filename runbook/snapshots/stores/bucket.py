"""The library's clients for a plan's bucket. This module does not connect to anything."""

import os
from dataclasses import replace
from datetime import timedelta
from typing import Any

from obstore.exceptions import BaseError
from obstore.store import AzureStore, GCSStore, ObjectStore, S3Store

from runbook.base.redaction.typed import mask_input
from runbook.plan.file.locations import check_endpoint_url
from runbook.plan.plan import BUCKET_IN_HOST, StoreLocation
from runbook.snapshots.stores.base import StoreTrouble
from runbook.snapshots.stores.providers import aws, azure, google

PROVIDERS = {"s3": aws, "gs": google, "az": azure}
_CLIENTS: dict[str, Any] = {"s3": S3Store, "gs": GCSStore, "az": AzureStore}
CONNECT_TIMEOUT = timedelta(seconds=5)
"""Timeout for a connection."""
_NO_LIMIT = timedelta(days=1)
"""Timeout for a whole response, which may be a snapshot. The limit that matters is the time without data."""
_BACKOFF = {"init_backoff": timedelta(milliseconds=100), "max_backoff": timedelta(seconds=3), "base": 2}


class Bucket:
    """A place's bucket, below its prefix."""

    def __init__(self, location: StoreLocation) -> None:
        """Read the provider's settings for this location. Raises StoreTrouble if they are invalid."""
        self._url = location.url
        self._scheme, self._name, self._prefix = split_url(location.url)
        self._access = PROVIDERS[self._scheme].access(location, os.environ)
        self._options = dict(self._access.options)
        for key in ("endpoint", "aws_endpoint_url_s3"):
            if key in self._options:
                self._options[key] = self._options[key].replace(BUCKET_IN_HOST, f"://{self._name}.")
        self._clients: dict[tuple[float, float], ObjectStore] = {}
        self.login_failure: StoreTrouble | None = None
        """Why the last attempt to get credentials failed. The library passes on only its text."""

    def client(self, patience: float, silence: float) -> ObjectStore:
        """Return a client. Raises StoreTrouble for invalid settings.

        A failed request is retried for ``patience`` seconds. It has failed if no data arrives for ``silence`` seconds.
        """
        if (patience, silence) not in self._clients:
            self._clients[patience, silence] = self._create_client(
                timedelta(seconds=patience), timedelta(seconds=silence)
            )
        return self._clients[patience, silence]

    def add_checksums(self) -> bool:
        """Send a checksum with every upload from now on. Return False if that changes nothing."""
        if self._scheme != "s3" or "checksum_algorithm" in self._options:
            return False
        self._options["checksum_algorithm"] = "SHA256"
        self._clients = {}
        return True

    def explain(self, trouble: StoreTrouble) -> StoreTrouble:
        """Return the failed renewal in place of its consequence, if the store has rejected expired credentials."""
        return (trouble.reason == "wrong-credentials" and self._access.find_failed_renewal()) or trouble

    def _create_client(self, patience: timedelta, silence: timedelta) -> ObjectStore:
        options = dict(self._options)
        client_options: dict[str, Any] = {
            "connect_timeout": CONNECT_TIMEOUT,
            "read_timeout": silence,
            "timeout": _NO_LIMIT,
        }
        client_options["allow_http"] = options.get("endpoint", options.get("base_url", "")).startswith("http://")
        if self._access.certificate:
            client_options["root_certificate"] = self._access.certificate
        if self._access.login:
            options["credential_provider"] = self._login
        retries = {"max_retries": 1000 if patience else 0, "retry_timeout": patience, "backoff": _BACKOFF}
        try:
            store: ObjectStore = _CLIENTS[self._scheme](
                self._name, prefix=self._prefix or None, client_options=client_options, retry_config=retries, **options
            )
        except (BaseError, ValueError, OSError) as error:
            reason = str(error).splitlines()[0]
            if "InvalidAccessKey" in str(error):  # the message reveals a character of the key
                reason = "the account's key is not valid base64"
            do = f"check {PROVIDERS[self._scheme].CREDENTIALS}"
            raise StoreTrouble(f"cannot use {self._url}: {reason}", do) from None
        return store

    def _login(self) -> dict[str, Any] | None:
        try:
            credentials = self._access.login() if self._access.login else None
        except StoreTrouble as error:
            self.login_failure = error
            raise
        self.login_failure = None
        return credentials


def with_shell_settings(location: StoreLocation) -> StoreLocation:
    """Add this shell's endpoint and region, for a plan: a service or a colleague would ask the provider's own store."""
    try:
        scheme, _, _ = split_url(location.url)
        options = PROVIDERS[scheme].access(location, os.environ).options
    except StoreTrouble:  # no bucket, or settings whose first use says what is wrong
        return location
    endpoint = options.get("endpoint") or options.get("base_url") or ""
    region = options.get("region", "")
    return replace(
        location,
        endpoint=location.endpoint or ("" if check_endpoint_url(endpoint) else endpoint),
        region=location.region or ("" if region == aws.DEFAULT_REGION else region),
    )


def split_url(url: str) -> tuple[str, str, str]:
    """Return scheme, bucket and prefix, the last without slashes at its ends. Raises StoreTrouble."""
    scheme, separator, rest = url.partition("://")
    name, _, prefix = rest.partition("/")
    if not separator or scheme not in PROVIDERS or not name or set(rest) & set("@?#\\"):
        known = ", ".join(f"{scheme}://BUCKET/PREFIX" for scheme in PROVIDERS)
        raise StoreTrouble(f"{mask_input(url)[:80]!r} is not the URL of an object store", f"use {known}")
    return scheme, name, prefix.strip("/")
