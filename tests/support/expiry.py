"""A script with the renewal's arguments that lets the certificates expire."""

from runbook.hosts.programs.repair_files import CERTIFICATES
from runbook.repair.scripts import RENEW

_RENEWED = """
renewed() {
  # A newer OpenSSL refuses an end before the start, so there the certificate expires now and not yesterday.
  signed_again "$1" "$2" "$(public_key "$1")" -1 || signed_again "$1" "$2" "$(public_key "$1")" 0
}
"""
assert CERTIFICATES in RENEW
EXPIRE = RENEW.replace(CERTIFICATES, CERTIFICATES + _RENEWED)
