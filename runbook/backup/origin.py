"""Origin of a pushed snapshot: member, etcd version and CA fingerprints, which the snapshot file does not contain.

``runbook snapshot save`` asks the hosts for them. The CronJob's pod cannot reach the hosts and gets them from its
manifest.
"""

import re
from collections.abc import Callable
from dataclasses import dataclass, field
from pathlib import Path

from runbook.base import untrusted
from runbook.base.errors import UsageError
from runbook.base.pasting import format_word
from runbook.hosts.programs import certificates

CA_FILES = ("etcd/ca.crt", "ca.crt", "front-proxy-ca.crt")
"""CA certificates below the PKI directory, in kubeadm's layout."""
_MAX_CA_BYTES = 1 << 20


@dataclass(frozen=True)
class SnapshotOrigin:
    """Metadata for the sidecar: member name, etcd version, SHA-256 fingerprints by CA. Unknown values are empty."""

    member: str = ""
    etcd: str = ""
    fingerprints: dict[str, str] = field(default_factory=dict)


def read_origin(member: str, etcd: str, pki: Path | None, tell: Callable[[str], None]) -> SnapshotOrigin:
    """Validate the options and read the CA fingerprints. Raises UsageError for an invalid member name or version.

    An unreadable CA only causes a warning: it is no reason to go without a snapshot.
    """
    if member and not re.fullmatch(r"[A-Za-z0-9][A-Za-z0-9._-]{0,252}", member):
        raise _invalid_option_error(
            f"--member {format_word(member)} is not an etcd member's name (letters, digits, . _ -)"
        )
    if etcd and not re.fullmatch(r"\d+\.\d+\.\d+(-[A-Za-z0-9.]+)?", etcd):
        raise _invalid_option_error(f"--etcd {format_word(etcd)} is not an etcd version, such as 3.5.21")
    return SnapshotOrigin(member, etcd, _read_fingerprints(pki, tell) if pki else {})


def _read_fingerprints(pki: Path, tell: Callable[[str], None]) -> dict[str, str]:
    fingerprints = {}
    faults = []
    for name in CA_FILES:
        try:
            with (pki / name).open("rb") as file:
                fingerprints[name] = certificates.parse_certificate(
                    file.read(_MAX_CA_BYTES).decode("utf-8", "replace")
                ).fingerprint
        except FileNotFoundError:
            continue
        except OSError as error:
            faults.append(f"{pki / name}: {error.strerror}")
        except untrusted.ParseError as error:
            faults.append(f"{pki / name}: {error}")
    if not fingerprints and not faults:
        faults.append(f"{pki} has none of {', '.join(CA_FILES)}")
    for fault in faults:
        tell(f"warning: --pki: {fault}; the metadata file will not have this CA's fingerprint")
    return fingerprints


def _invalid_option_error(message: str) -> UsageError:
    return UsageError(
        message,
        reference="origin-invalid",
        facts="nothing was changed",
        meaning="the option only records where the snapshot is from; leave it out if you do not know",
        next=("runbook snapshot push --help",),
    )
