# Argument: kubelet.conf. Replaces the argument by the file with the kubelet's client certificate: the one that
# kubelet.conf names, or else kubelet.conf itself. ``certificates.READ`` follows, which never prints a private key.

set -- "$(certificate_file_of "$1")"
