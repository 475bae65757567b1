"""Azure Blob Storage."""

import shutil
from collections.abc import Mapping
from pathlib import Path
from typing import Any

from runbook.plan.plan import StoreLocation
from runbook.snapshots.stores.base import StoreTrouble
from runbook.snapshots.stores.providers import Access, require_no_s3_settings

NAME = "Azure Blob Storage"
CREDENTIALS = (
    "AZURE_STORAGE_CONNECTION_STRING, or AZURE_STORAGE_ACCOUNT_NAME with a key, a SAS token, a service principal, "
    "`az login` or the machine's identity"
)
_SECRETS = (
    "AZURE_STORAGE_KEY", "AZURE_STORAGE_ACCOUNT_KEY", "AZURE_STORAGE_ACCESS_KEY", "AZURE_STORAGE_MASTER_KEY",
    "AZURE_STORAGE_SAS_KEY", "AZURE_STORAGE_SAS_TOKEN", "AZURE_STORAGE_TOKEN", "AZURE_CLIENT_SECRET",
    "AZURE_STORAGE_CLIENT_SECRET", "AZURE_FEDERATED_TOKEN_FILE",
)  # fmt: skip
_IDENTITY = ("IDENTITY_ENDPOINT", "AZURE_MSI_ENDPOINT", "AZURE_IDENTITY_ENDPOINT")
ASSET_TAG = Path("/sys/class/dmi/id/chassis_asset_tag")
_AZURE_VM = "7783-7084-3265-9085-8269-3286-77"
"""The asset tag of every virtual machine in Azure."""


def access(location: StoreLocation, env: Mapping[str, str]) -> Access:
    """Return the options for a store in Azure Blob Storage. Raises StoreTrouble for invalid settings."""
    require_no_s3_settings(location)
    account = env.get("AZURE_STORAGE_ACCOUNT_NAME") or env.get("AZURE_STORAGE_ACCOUNT")
    has_secret = any(env.get(name) for name in _SECRETS)
    options: dict[str, Any] = {"account_name": account}
    connection = _parse_connection_string(env.get("AZURE_STORAGE_CONNECTION_STRING", ""))
    if connection and (not account or (account == connection["account_name"] and not has_secret)):
        options = connection
    elif not account:
        raise StoreTrouble(f"cannot use {location.url}: no storage account given", f"set {CREDENTIALS}")
    elif key := env.get("AZURE_STORAGE_KEY"):  # the variable of the az command; the library knows the others
        options["account_key"] = key
    elif not has_secret and "AZURE_USE_AZURE_CLI" not in env and shutil.which("az") and not _has_identity(env):
        options["use_azure_cli"] = True
    if endpoint := location.endpoint or env.get("AZURE_STORAGE_ENDPOINT") or env.get("AZURE_ENDPOINT"):
        options["endpoint"] = endpoint
    return Access(options)


def _parse_connection_string(text: str) -> dict[str, Any]:
    """Return the library's options for a connection string; none if it names no account."""
    pairs = (part.partition("=") for part in text.split(";"))
    settings = {key.strip().lower(): value.strip() for key, _, value in pairs}
    endpoint = settings.get("blobendpoint", "")
    account = settings.get("accountname") or endpoint.partition("://")[2].partition(".")[0]
    if not account:
        return {}
    protocol = settings.get("defaultendpointsprotocol", "https")
    suffix = settings.get("endpointsuffix", "core.windows.net")
    options = {
        "account_name": account,
        "endpoint": endpoint.rstrip("/") or f"{protocol}://{account}.blob.{suffix}",
        "account_key": settings.get("accountkey"),
        "sas_key": settings.get("sharedaccesssignature"),
    }
    return {key: value for key, value in options.items() if value}


def _has_identity(env: Mapping[str, str]) -> bool:
    """Return True if this machine may have a managed identity, which comes before `az login`."""
    try:
        in_azure = ASSET_TAG.read_text().strip() == _AZURE_VM
    except OSError:
        in_azure = False
    return in_azure or any(env.get(name) for name in _IDENTITY)
