"""Who may read the page: the token in the printed URL, the cookie that replaces it, and the names of this machine."""

import re
import secrets
from dataclasses import dataclass, field
from ipaddress import ip_address
from urllib.parse import parse_qs

from runbook.base.ip_versions import with_port

HOST = re.compile(r"(?:\[([0-9a-f:.]+)\]|([a-z0-9_.-]+))(?::[0-9]{1,5})?", re.IGNORECASE)
"""The Host header: an address or a name, perhaps with a port."""


@dataclass(frozen=True)
class PageAccess:
    """The secrets of one server, and the name by which browsers reach it. ``secure``: only over TLS."""

    name: str = "localhost"
    secure: bool = False
    token: str = field(default_factory=secrets.token_urlsafe, repr=False)
    session: str = field(default_factory=secrets.token_urlsafe, repr=False)
    cookie_name: str = field(default_factory=lambda: f"runbook-{secrets.token_hex(4)}")
    """Differs between servers: browsers send a machine's cookies to all of its ports."""

    def url(self, port: int) -> str:
        """Return the URL to open first."""
        return f"http{'s' if self.secure else ''}://{with_port(self.name, port)}/?token={self.token}"

    def is_expected_host(self, host: str) -> bool:
        """Return True if the Host header has an address or a name of this machine.

        This prevents DNS rebinding, in which another site's name leads to this machine. An address cannot be rebound,
        so any address is good, also that of a forwarded port.
        """
        match = HOST.fullmatch(host)
        if not match:
            return False
        if match[2] and match[2].lower() in ("localhost", self.name.lower()):
            return True
        try:
            return bool(ip_address(match[1] or match[2]))
        except ValueError:
            return False

    def has_token(self, query: str) -> bool:
        """Return True if the query of a URL has the token."""
        token = parse_qs(query).get("token", [""])[0]
        return secrets.compare_digest(token.encode(), self.token.encode())

    @property
    def cookie(self) -> str:
        """The Set-Cookie header. A link in a chat must work, so the cookie is sent when a link is followed (Lax)."""
        secure = "; Secure" if self.secure else ""
        return f"{self.cookie_name}={self.session}; Path=/; HttpOnly; SameSite=Lax{secure}"

    def has_session(self, cookies: str) -> bool:
        """Return True if the Cookie header has the session."""
        wanted = f"{self.cookie_name}={self.session}".encode()
        return any(secrets.compare_digest(cookie.strip().encode(), wanted) for cookie in cookies.split(";"))
