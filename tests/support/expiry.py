"""A script with the renewal's arguments that lets the certificates expire yesterday. It needs OpenSSL 3.0."""

from runbook.base.shell import load
from runbook.cluster.repair_files import CERTIFICATES
from runbook.procedures.etcd.repair import scripts

EXPIRE = (
    CERTIFICATES + 'renewed() { signed_again "$1" "$2" "$(public_key "$1")" -1; }' + load(scripts.__file__, "renew")
)
