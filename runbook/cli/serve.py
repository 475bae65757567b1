"""Show a run to bystanders on a read-only page."""

from __future__ import annotations

import contextlib
import shlex
import socket
import ssl
from ipaddress import ip_address
from urllib.parse import urlsplit

import click

from runbook.base.errors import NextStep, UsageError
from runbook.base.ip_versions import with_port
from runbook.base.process import polite_end
from runbook.cli.options import OUTPUT, RUN
from runbook.cli.output import show
from runbook.guidance import run_selection
from runbook.view.status_page.access import Access
from runbook.view.status_page.content import follow
from runbook.view.status_page.server import PageServer

LOCAL = "127.0.0.1"
NOTHING = "nothing was changed, and the run is not affected"


@click.command(epilog="Example: runbook serve")
@RUN
@click.option(
    "--listen",
    metavar="ADDRESS[:PORT]",
    help="Let other machines read the page, at this IP address; 0.0.0.0 is all. Needs --tls or --insecure.",
)
@click.option(
    "--name", metavar="HOST", help="Host name for the URL. Default: the address, or the name of this machine."
)
@click.option(
    "--tls", nargs=2, metavar="CERTIFICATE KEY", help="Serve over TLS, with these PEM files: the chain, then the key."
)
@click.option(
    "--insecure", is_flag=True, help="Allow --listen without TLS. The network can read the page and its token."
)
@OUTPUT
def serve(
    run: str | None, listen: str | None, name: str | None, tls: tuple[str, str] | None, insecure: bool, output: str
) -> None:
    """Serve a page that shows a run while it moves: its steps, the outage, findings, lost data and next steps.

    The page is read-only, and only this machine can open it, unless you add --listen. The printed URL has a token:
    everybody who has the URL can read the page. Ctrl-C ends the page, never the run.
    """
    found = run_selection.find(run, "serve")
    if listen is not None and not (tls or insecure):
        raise _unprotected(found.id, listen)
    address = _address(listen) if listen is not None else (LOCAL, 0)
    anywhere = ip_address(address[0]).is_unspecified
    access = Access(name or (socket.gethostname() if anywhere else address[0]), secure=bool(tls))
    context = _context(*tls) if tls else None
    try:
        server = PageServer(address, access, follow(found), context)
    except OSError as error:
        raise _unusable(f"{with_port(*address)}: {error.strerror}") from error
    with server, contextlib.suppress(KeyboardInterrupt), polite_end():
        url = access.url(server.port)
        text = f"{url}\n\nThis page shows {found.id}. Ctrl-C ends the page, not the run."
        show({"run": found.id, "url": url}, text, output)
        server.serve_forever()


def _address(listen: str) -> tuple[str, int]:
    """Return the IP address and the port, 0 for any free one. Raises UsageError."""
    try:
        parts = urlsplit(f"//{listen}")
        return str(ip_address(parts.hostname or "")), parts.port or 0
    except ValueError as error:
        raise _unusable(f"{listen}: not an IP address, or not a port") from error


def _context(certificate: str, key: str) -> ssl.SSLContext:
    """Return the settings for TLS. Raises UsageError if the files cannot be used."""
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    try:
        context.load_cert_chain(certificate, key)
    except OSError as error:
        raise UsageError(
            f"--tls {shlex.join((certificate, key))}: {error.strerror or error}",
            reference="tls-files-unusable",
            true=NOTHING,
            means="the first file must have the certificate in PEM format, and the second one its private key",
            next=(f"ls -l {shlex.join((certificate, key))}",),
        ) from error
    return context


def _unusable(what: str) -> UsageError:
    return UsageError(
        f"the page cannot be served at {what}",
        reference="listen-address-unusable",
        true=NOTHING,
        means="--listen needs an IP address of this machine, and a port that no other program uses",
        next=(NextStep("ip -brief address", "lists the addresses of this machine"),),
    )


def _unprotected(run: str, listen: str) -> UsageError:
    again = f"runbook serve {run} --listen {shlex.quote(listen)}"
    return UsageError(
        "--listen needs TLS",
        reference="listen-needs-tls",
        true=NOTHING,
        means="without TLS, everybody in the network can read the page and the token in its URL",
        next=(
            NextStep(f"{again} --tls CERTIFICATE KEY", "with two PEM files"),
            NextStep(f"{again} --insecure", "only in a network that you trust"),
        ),
    )
