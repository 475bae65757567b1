"""A script with the renewal's arguments that lets the certificates expire yesterday. It needs OpenSSL 3.0."""

from runbook.hosts.programs.repair_files import CERTIFICATES
from runbook.repair.scripts import RENEW

assert CERTIFICATES in RENEW
EXPIRE = RENEW.replace(CERTIFICATES, CERTIFICATES + 'renewed() { signed_again "$1" "$2" "$(public_key "$1")" -1; }\n')
