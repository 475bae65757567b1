"""Show a run on a read-only web page."""

import contextlib
import socket
import ssl
from ipaddress import ip_address
from urllib.parse import urlsplit

import click

from runbook.base.errors import NextStep, RepeatCommand, UsageError
from runbook.base.ip_versions import with_port
from runbook.base.pasting import format_command, format_word
from runbook.base.process import interrupt_on_signals
from runbook.cli.options import OUTPUT, RUN
from runbook.cli.result import show
from runbook.operate.selection import run_selection
from runbook.operate.view.status_page.access import PageAccess
from runbook.operate.view.status_page.content import make_content_reader
from runbook.operate.view.status_page.server import PageServer

LOOPBACK = "127.0.0.1"
UNCHANGED = "nothing was changed, and the run is not affected"


@click.command(epilog="Example: runbook serve")
@RUN
@click.option(
    "--listen",
    metavar="ADDRESS[:PORT]",
    help=(
        "Listen on this IP address, so that other machines can read the page. 0.0.0.0 means all addresses. Needs "
        "--tls or --insecure."
    ),
)
@click.option(
    "--name", metavar="HOST", help="Host name for the URL. Default: the address, or the name of this machine."
)
@click.option(
    "--tls",
    nargs=2,
    metavar="CERTIFICATE KEY",
    help="Serve over TLS. Give two PEM files: first the certificate chain, then the private key.",
)
@click.option(
    "--insecure",
    is_flag=True,
    help="Allow --listen without TLS. Anybody on the network can then read the page and its token.",
)
@OUTPUT
def serve(
    run: str | None, listen: str | None, name: str | None, tls: tuple[str, str] | None, insecure: bool, output: str
) -> None:
    """Serve a live web page about a run, with its steps, outage, findings, lost data and next steps.

    The page is read-only. Only this machine can open it, unless you add --listen. The printed URL contains a token, and
    everybody who has the URL can read the page. Ctrl-C stops the page, and does not affect the run.
    """
    selected_run = run_selection.select_run(run, "serve")
    if listen is not None and not (tls or insecure):
        raise _needs_tls_error()
    address = _parse_listen_address(listen) if listen is not None else (LOOPBACK, 0)
    listen_ip, _ = address
    on_all_addresses = ip_address(listen_ip).is_unspecified
    access = PageAccess(name or (socket.gethostname() if on_all_addresses else listen_ip), secure=bool(tls))
    tls_context = _build_tls_context(*tls) if tls else None
    try:
        server = PageServer(address, access, make_content_reader(selected_run), tls_context)
    except OSError as error:
        raise _unusable_address_error(f"{with_port(*address)}: {error.strerror}") from error
    with server, contextlib.suppress(KeyboardInterrupt), interrupt_on_signals():
        url = access.url(server.port)
        text = f"{url}\n\nThis page shows {selected_run.id}. Ctrl-C ends the page, not the run."
        show({"run": selected_run.id, "url": url}, text, output)
        server.serve_forever()


def _parse_listen_address(listen: str) -> tuple[str, int]:
    """Return the IP address and the port, 0 for any free one. Raises UsageError."""
    try:
        parts = urlsplit(f"//{listen}")
        return str(ip_address(parts.hostname or "")), parts.port or 0
    except ValueError as error:
        raise _unusable_address_error(f"{listen}: not an IP address, or not a port") from error


def _build_tls_context(certificate: str, key: str) -> ssl.SSLContext:
    """Return the settings for TLS. Raises UsageError if the files cannot be used."""
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    try:
        context.load_cert_chain(certificate, key)
    except OSError as error:
        raise UsageError(
            f"--tls {format_word(certificate)} {format_word(key)}: {error.strerror or error}",
            reference="tls-files-unusable",
            facts=UNCHANGED,
            meaning="the first file must have the certificate in PEM format, and the second one its private key",
            next=(format_command(t"ls -l {certificate} {key}"),),
        ) from error
    return context


def _unusable_address_error(detail: str) -> UsageError:
    return UsageError(
        f"the page cannot be served at {detail}",
        reference="listen-address-unusable",
        facts=UNCHANGED,
        meaning="--listen needs an IP address of this machine, and a port that no other program uses",
        next=(NextStep("ip -brief address", "lists the addresses of this machine"),),
    )


def _needs_tls_error() -> UsageError:
    return UsageError(
        "--listen needs TLS",
        reference="listen-needs-tls",
        facts=UNCHANGED,
        meaning="without TLS, everybody in the network can read the page and the token in its URL",
        next=(
            RepeatCommand.changing({"--tls": ("CERTIFICATE", "KEY")}, "with two PEM files"),
            RepeatCommand.changing({"--insecure": True}, "only in a network that you trust"),
        ),
    )
