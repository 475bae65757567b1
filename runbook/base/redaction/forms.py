"""Patterns for secrets: by form, anywhere in a text; and by name, on one line."""

import base64
import binascii
import re
from collections import Counter
from collections.abc import Callable, Iterator
from dataclasses import dataclass

MASK = "•••"
MatchCounts = Counter[str]

NAME = (
    r"(?<!no)pass(?:word|wd|phrase|code)|(?:db|sql|user|admin|root|mail|smtp|ldap)[-_]?(?:pass|pwd|pw)"
    r"|(?<!cluster[-_])token|secret(?:[-_]?(?:access)?[-_]?key|[-_]?data)?"
    r"|(?:api|access|private|account|encryption|signing|master|shared|auth|certificate)[-_]?key"
    r"|client[-_]?key[-_]?data|credentials?|authorization|cookie|connection[-_]?string|dockerconfigjson|(?<![a-z])dsn"
)
"""Names of secrets. An etcd cluster token is a name, not a secret."""
NAMED = re.compile(rf"(?i)(?:{NAME})")
NAME_HINTS = (
    "pass", "pwd", "pw", "token", "secret", "key", "credential", "authorization", "cookie", "string", "json", "dsn",
)  # fmt: skip
"""Every name contains one of these, in lower case: a quick test before the slow pattern."""

BARE = r"""(?:[^\s,;&"'}\\]|\\(?!\\{0,15}["'])|[,;&](?!["']|[\w.-]+["']?[=:])(?=[^\s,;&}])|["'}](?=\w))+"""
_ESCAPED = r"""\\+"(?:(?!\\{1,16}").)*(?:\\+"|$)"""
VALUE = rf"""(?:{_ESCAPED}|"(?:\\.|[^"\\])*(?:"|$)|'(?:''|[^'])*(?:'|$)|\[[^\]\n]*\]?|{BARE})"""
"""A value on one line: quoted (also with escaped quotes), a list, or bare, up to where the next item can begin."""

_HARMLESS = re.compile(
    r"(?i)(?:true|false|null|none|nil|yes|no|simple|jwt|\$RUN|[{\[]?[}\]]?|[*•x]*|<[a-z ]*>|\[REDACTED\])"
)
_QUOTED = re.compile(r"""(?s)(\\*["']).*?(\\*["'])?\Z""")


def is_harmless(value: str) -> bool:
    """Return True if the value reveals nothing: a boolean, an empty value, an etcd token type, or a mask."""
    return _HARMLESS.fullmatch(value.strip().strip("\\\"'").strip()) is not None


def mask_in_quotes(value: str) -> str:
    """Return the mask in the value's own quotes, so that JSON stays valid."""
    quoted = _QUOTED.match(value)
    return f"{quoted[1]}{MASK}{quoted[1]}" if quoted else MASK


@dataclass(frozen=True)
class SecretPattern:
    """A kind of secret.

    ``hints``: every text with this kind of secret contains one of them, in lower case; () if there are no hints.
    ``hide`` returns the replacement for a match, or None if the match is not a secret after all.
    """

    kind: str
    hints: tuple[str, ...]
    pattern: str
    hide: Callable[[re.Match[str]], str | None] = lambda m: f"{m[1]}{MASK}"

    def sub(self, text: str, lowered: str, counts: MatchCounts) -> str:
        """Mask all matches; ``lowered`` is the text in lower case."""
        if self.hints and not any(hint in lowered for hint in self.hints):
            return text

        def replace(match: re.Match[str]) -> str:
            replacement = self.hide(match)
            if replacement is None:
                return match[0]
            counts[self.kind] += 1
            return replacement

        return re.compile(self.pattern).sub(replace, text)  # compiled on first use, then cached by re


def _mask_value(match: re.Match[str]) -> str | None:
    return None if is_harmless(match["v"]) else f"{match[1]}{mask_in_quotes(match['v'])}"


def _mask_encoded_key(match: re.Match[str]) -> str | None:
    """Mask PEM in base64, unless it is only a certificate."""
    text = re.sub(r"\s", "", match[1])
    try:
        inside = base64.b64decode(text[: len(text) // 4 * 4])
    except binascii.Error, ValueError:
        return MASK
    return MASK if b"PRIVATE" in inside or b"CERTIFICATE" not in inside else None


def _mask_encoded_login(match: re.Match[str]) -> str | None:
    """Mask a registry's ``auth``: user and password in base64."""
    try:
        inside = base64.b64decode(match["v"], validate=True)
    except binascii.Error, ValueError:
        return None
    return f"{match[1]}{MASK}" if b":" in inside and inside.isascii() else None


def _mask_url_password(match: re.Match[str]) -> str | None:
    """Mask the password in a URL, which extends to the last @ before the next blank."""
    at = match["v"].rfind("@")
    return f"{match[1]}{MASK}{match['v'][at:]}" if at > 0 else None


_JWT = r"\beyJ[A-Za-z0-9_-]++(\.[A-Za-z0-9_-]++\.[A-Za-z0-9_-]*+)?"
"""Also matches text that only begins like a token and stays unmasked; otherwise the search would restart inside it."""
_PEM = r"-----BEGIN [A-Z0-9 ]*PRIVATE KEY(?: BLOCK)?-----.*?(?:-----END [A-Z0-9 ]*PRIVATE KEY(?: BLOCK)?-----|\Z)"
_ACCESS = (
    r"(?:(?<!\d)\d{8,10}:AA[\w-]{33}|\b(?:gh[pousr]_[A-Za-z0-9]{30,}|github_pat_\w{30,}|gl(?:pat|ptt|dt|rt)-[\w-]{16,}|xox[abeprs]-[\w-]{10,}"
    r"|hv[sbr]\.[\w-]{20,}|sk_(?:live|test)_\w{16,}|dop_v1_[0-9a-f]{40,}|npm_\w{30,}|AGE-SECRET-KEY-1[0-9A-Z]{40,}"
    r"|ya29\.[\w-]{20,}|AIza[\w-]{35}|sk-(?:ant|proj)-[\w-]{16,}|hf_[A-Za-z0-9]{30,}|pypi-[\w-]{30,}"
    r"|dckr_pat_[\w-]{20,}|SG\.[\w-]{16,}\.[\w-]{16,}|rk_(?:live|test)_\w{16,}|xapp-[\w-]{16,}"
    r"|hooks\.slack(?:-gov)?\.com\\?/(?:services|workflows|triggers)(?:\\?/[\w-]+)+))"
)
_NOT_PROSE = r"(?!(?:authentications?|authorization|credentials?|tokens?|constraints?|information|configuration)\b)"

_NO_PADDING = r"""(?!(?<=[a-z0-9+/]{40})pw==?["\\])"""
"""A journal's keys and signatures are in base64, and may happen to end in `/pw=`."""
_KEY_ENCODED = r"(LS0tLS1CRUdJTi[A-Za-z0-9+/=]+(?:\s+[A-Za-z0-9+/=]{40,})*)"
_LOGIN = r"""((?<=[a-zA-Z0-9])://[^\s/:@"'<>]*:)(?!\d{1,5}[/,?#\s"'])(?P<v>[^\s"'<>]+)"""
_SIGNED = r"""(?i)((?:[?&]sig|x-amz-(?:signature|credential|security-token)|x-goog-signature)=)[^\s&"'<>]+"""

_NUL = r"(?:\x00|\\{1,4}(?:x00|u0000|000|0)|\^@)"
_STORED = rf"k8s{_NUL}(?:(?!Secret).){{0,80}}Secret"
"""The start of a Secret as etcd stores it. ``_NUL`` is the raw byte, or its escape in a log or terminal."""
_JOINED = r"(?<![A-Za-z0-9+/=])(?:[A-Za-z0-9+/]{60,80}={0,2}\\{1,4}n){2,}[A-Za-z0-9+/]*={0,2}"

_UPLOADED = (
    r"(?i)(certificate key:?(?:[ \t\r]|\\{1,4}[nr]){0,20}(?:\n[^\n]{0,100}?)?)(?<![0-9a-f])[0-9a-f]{64}(?![0-9a-f])"
)
"""The key of `kubeadm init phase upload-certs`, on the line after its name, possibly after a log prefix."""
_CSV = r"^[ \t]*(?:\S{1,200}csv:)?"
"""The start of a line of the API server's --token-auth-file, after the file name if grep printed it."""
_PLAIN_CSV = (
    rf"(?m)({_CSV})" + r"(?=\w*\d)(?=\w*[a-z])[\w+/=-]{20,}"
    r"(?=,[^\s,:/]+,[^\s,:/]*(?:,[^\s,\"]*)?[ \t\r]*$)"
)
"""A line of that file with one group, which needs no quotes, or without groups."""


def _mask_joined_key_lines(match: re.Match[str]) -> str | None:
    """Mask a key's inner lines in one-line text. A certificate's lines stay if its first line is there."""
    before = match.string[max(0, match.start() - 200) : match.start()]
    return None if "-----BEGIN" in before and "PRIVATE" not in before else MASK


FORMS = (
    SecretPattern("private key", ("private key",), rf"(?s)(){_PEM}", lambda _: f"{MASK} (a private key)"),
    SecretPattern("private key", ("ls0tls1crudjti",), _KEY_ENCODED, _mask_encoded_key),
    SecretPattern("private key", ("\\n",), _JOINED, _mask_joined_key_lines),
    SecretPattern(
        "Secret data", ("/registry/secrets/",), r"(?s)(/registry/secrets/\S+\s{1,4})k8s.*?(?=\n/registry/|\Z)"
    ),
    SecretPattern("Secret data", ("k8s\x00",), rf"(?s)(){_STORED}.*?(?=\n/registry/|\Z)"),
    SecretPattern("Secret data", ("k8s\\", "k8s^"), rf"""(){_STORED}(?:\\.|[^"\\\n])*"""),
    SecretPattern("Secret data", ("azhzaa",), r"()\bazhzAA[A-Za-z0-9+/]{16,}={0,2}"),
    SecretPattern("named value", ("envvar{",), r"(EnvVar\{Name:[^,{\n]*,Value:)(?:(?!,ValueFrom:).)+"),
    SecretPattern("JSON web token", ("eyj",), _JWT, lambda match: MASK if match[1] else None),
    SecretPattern(
        "bearer-or-basic",
        ("bearer", "basic"),
        rf"(?i)(\b(?:bearer|basic)[ \t]+){_NOT_PROSE}[A-Za-z0-9._~+/=-]{{6,}}",
    ),
    SecretPattern("URL credential", ("://",), _LOGIN, _mask_url_password),
    SecretPattern("URL credential", ("://",), r"((?<=[a-zA-Z0-9])://)[\w.~%-]{20,}(?=@)"),
    SecretPattern("URL credential", ("sig", "x-amz"), _SIGNED),
    SecretPattern("server token", ("k10",), r"""(\bK10)[0-9a-f]{64}::[^\s"']+"""),
    SecretPattern("bootstrap token", (".",), r"()(?<![\w.])[a-z0-9]{6}\.[a-z0-9]{16}(?![\w.])"),
    SecretPattern("cloud key", ("akia", "asia", "abia", "acca"), r"()\b(?:AKIA|ASIA|ABIA|ACCA)[0-9A-Z]{16}\b"),
    SecretPattern(
        "access token",
        (
            *("gh", "gl", "xox", "hv", "sk_", "dop_", "npm_", "age-", "ya29", "aiza", "sk-", "hf_", "pypi-", "dckr_"),
            *("sg.", "rk_", "xapp-", "hooks.slack", ":aa"),
        ),
        rf"(){_ACCESS}",
    ),
    SecretPattern(
        "static token", (',"',), rf"""(?m)({_CSV})[^\s,"']{{8,}}(?=,[^\s,"']+,[^\s,"']*,"[^"\n]*"[ \t\r]*$)"""
    ),
    SecretPattern("static token", (",",), _PLAIN_CSV),
    SecretPattern("certificate key", ("certificate key",), _UPLOADED),
    SecretPattern("password hash", ("$",), r"()\$(?:1|2[abxy]|5|6|y|7|apr1|argon2id?)\$[./A-Za-z0-9$=,+-]{20,}"),
)
"""Applied in this order to the whole text."""

OPTION = r"(?:[\w-]*-)?(?<!cluster-)(?:token|password|passwd|passphrase|secret|api-key|access-key|certificate-key)"
_SCHEME = r"""(?i)(authorization\\*["']?[ \t]*(?:=>|[:=])[ \t]*\\*["']?[a-z][\w-]*[ \t]+)(?!•)([^\s"'\\]+)"""
_REGISTRY = r"""(?i)((?<![\w-])_?auth\\*["']?[ \t]*[:=][ \t]*\\*["']?)(?P<v>[a-z0-9+/]{8,}={0,2})(?![\w+/=])"""

LINE_FORMS = (
    SecretPattern("bearer-or-basic", ("authorization",), _SCHEME),
    SecretPattern(
        "named value",
        NAME_HINTS,
        rf"""(?i)((?:{NAME})\\*["']?[ \t]*(?:=>|[:=]=?|%3D)[ \t]*)(?P<v>{VALUE})""",
        _mask_value,
    ),
    SecretPattern(
        "option",
        ("token", "pass", "secret", "-key"),
        rf"""(?i)((?<![\w-])--?{OPTION}\\*(?:[ \t]+|["'],[ \t]*))(?P<v>(?!--){VALUE})""",
        _mask_value,
    ),
    SecretPattern("named value", NAME_HINTS, rf"(?i)(<(?:[\w.-]*)(?:{NAME})>)[^<\s]+"),
    SecretPattern("option", ("sshpass", "ipmitool"), r"(\b(?:sshpass|ipmitool)\b.{0,200}?[ \t]-[pP][ \t]*)\S+"),
    SecretPattern("option", ("user",), r"(\buser[ \t]+add[ \t]+[^\s:]+:)\S+"),
    SecretPattern("URL credential", ("@tcp(", "@unix("), r"((?<![\w.:-])[\w.-]{1,128}:)\S{1,512}(?=@(?:tcp|unix)\()"),
    SecretPattern("option", ("-u",), r"(?<!\S)((?:--user[= ]|-u ?)[^\s:/]*:)\S+"),
    SecretPattern("option", ("login",), r"(\blogin[ \t]+\S+[ \t]+password[ \t]+)\S+"),
    SecretPattern("registry login", ("auth",), _REGISTRY, _mask_encoded_login),
    SecretPattern(
        "option", ("etcdctl_user",), r"""(?i)(etcdctl_user["']?[ \t]*[:=][ \t]*["']?[^\s:"']{1,128}:)[^\s"']+"""
    ),
    SecretPattern("option", ("mysql", "mariadb"), r"(\b(?:mysql|mariadb)[\w-]*\b.{0,200}?[ \t]-p)[^\s-]\S*"),
    SecretPattern("named value", ("auth_pass",), r"(\bauth_pass[ \t]+)\S+"),
    SecretPattern("named value", ("stats",), r"(\bstats[ \t]+auth[ \t]+[^\s:]{1,128}:)\S+"),
    SecretPattern("named value", ("psk",), r"""(\bPSK[ \t]+["'])[^"']+"""),
    SecretPattern(
        "named value",
        ("pw",),
        rf"""(?i)({_NO_PADDING}(?<![\w-])(?:bind)?pw\\*["']?[ \t]*[:=][ \t]*)(?P<v>{VALUE})""",
        _mask_value,
    ),
)
"""Applied line by line, and only to lines with a hint: these patterns can start in many places, so they are slow."""

_DATA = re.compile(r'(\\*)"(?:data|stringData|binaryData)\\*"\s*:\s*\{')
_STRINGS = re.compile(r'\{(?:[^"{}]|"(?:\\.|[^"\\])*")*\}')


def mask_by_form(text: str, counts: MatchCounts) -> str:
    """Mask secrets that their form identifies, including those that span lines."""
    lowered = text.lower()
    if "private key" in lowered:
        text = _mask_key_tail(text, counts)
    if 'data\\"' in text or 'data"' in lowered:
        text = _mask_json_data(text, counts)
    for form in FORMS:
        text = form.sub(text, lowered, counts)
    return text


def _mask_json_data(text: str, counts: MatchCounts) -> str:
    """Mask ``data`` and ``stringData`` in JSON, as in a Secret; also in JSON within a string."""
    pieces = []
    position = 0
    while match := _DATA.search(text, position):
        start = match.end() - 1
        plain = None if match[1] else _STRINGS.match(text, start)
        end = plain.end() if plain else _find_closing_brace(text, start)
        is_empty = not text[start:end].strip("{} \n\t")
        counts["Secret data"] += 0 if is_empty else 1
        pieces += [text[position:start], text[start:end] if is_empty else f'{match[1]}"{MASK}{match[1]}"']
        position = end
    return "".join([*pieces, text[position:]])


def _find_closing_brace(text: str, start: int) -> int:
    """Return the index after the brace that closes the one at ``start``; the text's length if none does."""
    depth = 0
    for match in re.compile(r"[{}]").finditer(text, start):
        depth += 1 if match[0] == "{" else -1
        if depth <= 0 and re.compile(r"\s*(?:[,}\]]|\\*[\"'\n]|$)").match(text, match.end()):
            return match.end()
    return len(text)


_END = re.compile(r"-----END [A-Z0-9 ]*PRIVATE KEY(?: BLOCK)?-----")
_ENCODED = re.compile(r"(?<![A-Za-z0-9+/=])[A-Za-z0-9+/=]{16,}\s*\Z")


def _mask_key_tail(text: str, counts: MatchCounts) -> str:
    """Mask the end of a private key if its beginning is cut off."""
    first = _END.search(text)
    if first is None or "-----BEGIN" in text[: first.start()]:
        return text
    lines = text[: first.start()].split("\n")
    keep = len(lines) - 1
    while keep and _ENCODED.search(lines[keep - 1]):
        keep -= 1
    counts["private key"] += 1
    return "\n".join([*lines[:keep], f"{MASK} (the end of a private key)"]) + text[first.end() :]


# Mask the inner lines of private keys without their first and last lines, also if encoded in base64 once more. A
# truncated log, or one with a prefix on each line, shows only a key's inner lines: 64 or 76 characters of base64.
# Certificates look the same; their lines stay if their first line identifies them.
WIDEST = 80
_INNER_LINE = re.compile(r"(.*[^A-Za-z0-9+/=])?([A-Za-z0-9+/]{60,80})={0,2}\W*", re.DOTALL)
_LAST_LINE = re.compile(r"(?:(?=\S*[A-Z])(?=\S*[a-z])(?=\S*\d)[A-Za-z0-9+/]{16,}|[A-Za-z0-9+/]{2,}={1,2})\W*")
_HEX = re.compile(r"[0-9a-fA-F]+")
_PUBLIC = re.compile(r"\b(?:ssh-|ecdsa-|sk-)[\w@.-]+ ")


def mask_inner_key_lines(text: str, counts: Counter[str]) -> str:
    """Mask two or more of these lines in a row, and the shorter line after them that may be the key's last."""
    lines = text.split("\n")
    for begin, end in list(_find_key_line_groups(lines)):
        counts["private key"] += 1
        column = _base64_column(lines[end - 1])
        for index in range(begin, end):
            lines[index] = lines[index][: _base64_column(lines[index])] + MASK
        if end < len(lines) and _LAST_LINE.fullmatch(lines[end][column:]):
            lines[end] = lines[end][:column] + MASK
    return "\n".join(lines)


def _find_key_line_groups(lines: list[str]) -> Iterator[tuple[int, int]]:
    """Yield the start and end index of each group of key lines, outside of certificates and other public blocks."""
    begin = 0
    is_public = False
    for index, line in enumerate([*lines, ""]):
        if "-----" in line:
            is_public = "-----BEGIN" in line and "PRIVATE" not in line and "-----END" not in line
        if is_public or _base64_column(line) < 0:
            if index - begin > 1:
                yield begin, index
            begin = index + 1


def _base64_column(line: str) -> int:
    """Return the column at which the line's trailing base64 begins; -1 for none, a hash, or an SSH public key."""
    before = max(0, len(line) - 2 * WIDEST)
    match = _INNER_LINE.fullmatch(line, before) if len(line) >= 60 else None
    if match is None or _HEX.fullmatch(match[2]) or _PUBLIC.search(line, before):
        return -1
    return match.start(2)
