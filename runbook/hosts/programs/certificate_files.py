"""Read a host's certificates, keys and kubeconfigs. Private keys never leave their host."""

from dataclasses import dataclass
from datetime import UTC, datetime

from runbook.base.shell import Script, load
from runbook.base.untrusted import ParseError, decode_base64_or_empty
from runbook.hosts.programs.kubeadm_certificates import KUBECONFIG

KUBECONFIG_ENDINGS = (".conf", "config")
"""How the names of kubeconfigs end."""

READ_SCRIPT = Script("certificates.READ", KUBECONFIG + load(__file__, "read_certificates"))


@dataclass(frozen=True)
class HostCertificates:
    """One host's answer: its time, and the output of :data:`READ_SCRIPT` for each path; None for a missing file."""

    now: datetime
    texts: dict[str, str | None]

    def pem(self, path: str) -> str:
        """Return a certificate or public key; "" if it is missing."""
        text = self.texts.get(path) or ""
        return (
            decode_base64_or_empty(text.partition("\n")[0]).decode(errors="replace")
            if path.endswith(KUBECONFIG_ENDINGS)
            else text
        )

    def has_key(self, path: str) -> bool:
        """Return True if the file has a private key."""
        return bool(self.value(path, "half") or self.value(path, "sum"))

    def value(self, path: str, word: str) -> str | None:
        """Return the rest of the file's line that begins with this word; None without such a line."""
        rows = (line.partition(" ") for line in (self.texts.get(path) or "").splitlines())
        return next((rest for first, _, rest in rows if first == word), None)


def parse_host_certificates(text: str) -> HostCertificates:
    """Parse the output of :data:`READ_SCRIPT`. Raises ParseError."""
    head, *parts = ("\n" + text).split("\n== ")
    try:
        now = datetime.fromtimestamp(int(head.split()[1]), UTC)
    except ValueError, IndexError, OverflowError, OSError:
        raise ParseError(f"the host's answer does not begin with its time: {head.strip()[:80]!r}") from None
    texts: dict[str, str | None] = {}
    for part in parts:
        path, _, body = part.partition("\n")
        texts[path] = None if body.strip() == "missing" else body
    return HostCertificates(now, texts)
