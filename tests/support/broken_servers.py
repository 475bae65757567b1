"""Servers on the loopback address that fail as those of a dead cluster do, for the real kubectl and etcdctl."""

import contextlib
import ipaddress
import json
import socket
import ssl
import struct
import threading
from datetime import UTC, datetime, timedelta

from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec

LOOPBACK = "127.0.0.1"


def write_certificate(directory, name, days_left=30):
    """Write a certificate that is its own CA, and return its path. Its key is beside it, with the ending .key."""
    key = ec.generate_private_key(ec.SECP256R1())
    subject = x509.Name([x509.NameAttribute(x509.NameOID.COMMON_NAME, name)])
    now = datetime.now(UTC).replace(tzinfo=None)
    names = [x509.DNSName("kubernetes"), x509.IPAddress(ipaddress.ip_address(LOOPBACK))]
    builder = x509.CertificateBuilder(subject, subject, key.public_key(), 1, now - timedelta(days=60))
    builder = builder.not_valid_after(now + timedelta(days=days_left))
    builder = builder.add_extension(x509.SubjectAlternativeName(names), critical=False)
    certificate = builder.sign(key, hashes.SHA256()).public_bytes(serialization.Encoding.PEM)
    private = key.private_bytes(
        serialization.Encoding.PEM, serialization.PrivateFormat.PKCS8, serialization.NoEncryption()
    )
    path = directory / f"{name}.pem"
    path.write_bytes(certificate)
    path.with_suffix(".key").write_bytes(private)
    return path


@contextlib.contextmanager
def serve(handle):
    """Yield a port at which ``handle`` gets each connection. Without a handler, the port refuses connections."""

    def answer(connection):
        with contextlib.suppress(OSError), connection:
            handle(connection)

    def accept():
        with contextlib.suppress(OSError):
            while True:
                threading.Thread(target=answer, args=(listener.accept()[0],), daemon=True).start()

    with socket.socket() as listener:
        listener.bind((LOOPBACK, 0))
        if handle:
            listener.listen()
            threading.Thread(target=accept, daemon=True).start()
        try:
            yield listener.getsockname()[1]
        finally:
            if handle:
                listener.shutdown(socket.SHUT_RDWR)


def hang_up(connection):
    connection.recv(65536)


def reset(connection):
    connection.recv(65536)
    connection.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))


def stay_silent(connection):
    while connection.recv(65536):
        pass


def reply(status, body, kind="text/plain", missing_bytes=0):
    """Return a handler that gives one HTTP answer."""

    def handle(connection):
        connection.recv(65536)
        head = f"HTTP/1.1 {status} X\r\nContent-Type: {kind}\r\nContent-Length: {len(body) + missing_bytes}\r\n"
        connection.sendall(f"{head}Connection: close\r\n\r\n{body}".encode())

    return handle


def reply_with_status(code, reason, message):
    """Return a handler that fails as an API server does."""
    status = {"kind": "Status", "apiVersion": "v1", "status": "Failure", "code": code}
    return reply(code, json.dumps(status | {"reason": reason, "message": message}), "application/json")


def with_tls(certificate, handle, trusted_client=None):
    """Return the handler behind TLS. With ``trusted_client``, other clients are refused."""
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(certificate, certificate.with_suffix(".key"))
    context.set_alpn_protocols(["http/1.1"])
    if trusted_client:
        context.verify_mode = ssl.CERT_REQUIRED
        context.load_verify_locations(trusted_client)

    def handle_securely(connection):
        with context.wrap_socket(connection, server_side=True) as secure:
            handle(secure)

    return handle_securely
