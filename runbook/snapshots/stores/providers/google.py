"""Google Cloud Storage."""

import json
import os
import shutil
import subprocess
from collections.abc import Mapping
from datetime import UTC, datetime, timedelta
from functools import partial
from pathlib import Path
from typing import Any

from runbook.plan.plan import StoreLocation
from runbook.snapshots.stores.base import StoreTrouble, server_message
from runbook.snapshots.stores.providers import Access, require_no_s3_settings

NAME = "Google Cloud Storage"
CREDENTIALS = "GOOGLE_APPLICATION_CREDENTIALS or GOOGLE_SERVICE_ACCOUNT (a file), or the machine's service account"
_PREFERRED = ("GOOGLE_SERVICE_ACCOUNT", "GOOGLE_SERVICE_ACCOUNT_PATH", "GOOGLE_SERVICE_ACCOUNT_KEY", "SERVICE_ACCOUNT")
"""With one of these, the library does not read the application default credentials."""
_KNOWN_TYPES = ("service_account", "authorized_user")
"""The types of credential files that the library reads. gcloud turns any other into a token."""
_PRINT_TOKEN = ("auth", "application-default", "print-access-token")
_TOKEN_LIFETIME = timedelta(minutes=10)
"""The shortest life that a token can be given."""
_tokens: dict[tuple[str, str], dict[str, Any]] = {}
"""This process's tokens, by the paths of gcloud and of the file with the credentials."""


def access(location: StoreLocation, env: Mapping[str, str]) -> Access:
    """Return the options and the login for Google Cloud Storage. Raises StoreTrouble for invalid settings."""
    require_no_s3_settings(location)
    endpoint = location.endpoint or env.get("GOOGLE_BASE_URL", "")
    options: dict[str, Any] = {"base_url": endpoint.rstrip("/")} if endpoint else {}
    if endpoint.startswith("http://"):  # a test server: a real token would be sent in the clear
        return Access(options | {"bearer_token": "none"})
    if any(env.get(name) for name in (*_PREFERRED, "GOOGLE_BEARER_TOKEN")):
        return Access(options)
    default_file = os.path.expanduser("~/.config/gcloud/application_default_credentials.json")
    file = env.get("GOOGLE_APPLICATION_CREDENTIALS") or default_file
    kind = _read_credentials_type(file)
    if kind in ("", *_KNOWN_TYPES):
        return Access(options)
    if gcloud := shutil.which("gcloud"):
        return Access(options, partial(_login, location.url, gcloud, file))
    raise StoreTrouble(
        f"cannot use {location.url}: {file} has credentials of the type {server_message(kind)}, "
        "and gcloud is not on PATH",
        "install gcloud, which can log in with such credentials, or use a service account's key",
        "no-credentials",
    )


def _read_credentials_type(file: str) -> str:
    """Return the ``type`` in a file of credentials; "" if the file is missing or invalid, which the library reports."""
    try:
        return str(json.loads(Path(file).read_bytes())["type"])
    except OSError, ValueError, LookupError, TypeError:
        return ""


def _login(url: str, gcloud: str, file: str) -> dict[str, Any]:
    """Return the token that all stores of this process share, and renew it after half of its life."""
    token = _tokens.get((gcloud, file))
    if not token or token["expires_at"] - datetime.now(UTC) < _TOKEN_LIFETIME / 2:
        token = _tokens[gcloud, file] = _fetch_token(url, gcloud)
    return token


def _fetch_token(url: str, gcloud: str) -> dict[str, Any]:
    try:
        process = subprocess.run(
            [gcloud, *_PRINT_TOKEN], stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=60, check=False
        )
    except (OSError, subprocess.TimeoutExpired) as error:
        reason = str(error)
    else:
        if process.returncode == 0 and process.stdout.strip():
            return {"token": process.stdout.strip(), "expires_at": datetime.now(UTC) + _TOKEN_LIFETIME}
        reason = process.stderr
    what = f"cannot use {url}: gcloud cannot log in: {server_message(reason)}"
    raise StoreTrouble(what, f"try it: gcloud {' '.join(_PRINT_TOKEN)}", "no-credentials")
