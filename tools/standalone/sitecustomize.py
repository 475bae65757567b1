"""Let the interpreter of the one-file program use this machine's CAs and time zones. It would look in conda's."""

import os
import zoneinfo

BUNDLES = ("/etc/ssl/certs/ca-certificates.crt", "/etc/pki/tls/certs/ca-bundle.crt", "/etc/ssl/ca-bundle.pem")

for bundle in filter(os.path.exists, BUNDLES):
    os.environ.setdefault("SSL_CERT_FILE", bundle)
zoneinfo.reset_tzpath(["/usr/share/zoneinfo"])
