"""If `ssh HOST` logs in, runbook logs in as the same user: one configuration after the other, against a real sshd."""

import shutil
import subprocess
from dataclasses import dataclass, field

import pytest

from runbook.plan.trouble import HostFailureCause
from tests.lab.hosts import loopback_sshd
from tests.lab.hosts.loopback_sshd import BASTION, KEY, KNOWN, NODE, Laptop, ask
from tests.support.ssh_policies import POLICY, RED_HAT

pytestmark = [pytest.mark.lab, pytest.mark.gate("labs")]
server, laptop = loopback_sshd.server, loopback_sshd.laptop


@dataclass(frozen=True)
class Case:
    """``by``: the client that `auto` chooses. ``alone``: it also works on a machine without ssh."""

    config: str
    by: str = "fabric"
    alone: bool = True
    word: str = "ops@cp1"
    user: str = "ops"
    files: dict[str, str] = field(default_factory=dict)
    agent: str = ""
    variable: str = "SSH_AUTH_SOCK"
    asked: int = 0
    master: str = ""


def key(name: str, more: str = "") -> str:
    return f"{NODE} IdentityFile {{keys}}/{name}\n{more}"


INNER = "Host cp1\n HostName inner.invalid\n"
AUTHORITY = {"known_hosts": "@cert-authority * {hostca}\n"}
CROWD = "o1 o2 o3 o4 o5 o6"
SECOND_FACTOR = "Host bastion\n HostName 127.0.0.1\n Port {twice}\n"
CASES = {
    "plain": Case(NODE + KEY),
    "include, hashed hosts, two jumps": Case(
        "Include conf.d/*\n" + KEY, files={"conf.d/a": NODE + " ProxyJump bastion,bastion\n" + BASTION}
    ),
    "agent": Case(NODE, agent="o1 good"),
    "public key as identity": Case(key("good.pub", " IdentitiesOnly yes\n"), agent="good"),
    "certificate beside the key": Case(key("beside")),
    "proxy command": Case(INNER + " ProxyCommand {keys}/relay {node} %h inner.invalid\n" + KEY),
    "foreign certificate in the agent": Case(NODE, agent="foreign good"),
    "match final all": Case(NODE + KEY, files={"system": "Match final all\n GSSAPIAuthentication no\n"}),
    "red hat": Case(NODE + KEY, "ssh", files={"system": RED_HAT, "policy": POLICY}),
    "user": Case(NODE + KEY, word="cp1"),
    "comments": Case("Host cp1 # first\n HostName 127.0.0.1 # rack 4\n Port {node} # moved\n" + KEY),
    "identities only": Case(key("locked", " IdentitiesOnly yes\n"), agent=f"{CROWD} good"),
    "identity agent": Case(NODE + " IdentityAgent {home}/agent\n", agent="good", variable="UNUSED"),
    "passphrase": Case(key("locked"), "ssh", alone=False, asked=1),
    "certificate file": Case(key("certified", " CertificateFile {keys}/issued.pub\n")),
    "certificate in the agent": Case(NODE, "ssh", agent="beside"),
    "host authority": Case(NODE + KEY, "ssh", alone=False, files=AUTHORITY),
    "user known hosts file": Case(
        NODE + " UserKnownHostsFile {home}/.ssh/prod\n" + KEY, files={"known_hosts": "", "prod": KNOWN}
    ),
    "bastion behind a proxy": Case(
        NODE + " ProxyJump hidden\nHost hidden\n HostName inner.invalid\n ProxyCommand {keys}/relay {node} a a\n" + KEY
    ),
    "login in the proxy command": Case(INNER + " IdentityFile {keys}/good\n ProxyCommand {keys}/relay {node} %r ops\n"),
    "bastion behind a bastion": Case(
        NODE + " ProxyJump inner\nHost inner\n HostName 127.0.0.1\n Port {single}\n ProxyJump bastion\n" + BASTION + KEY
    ),
    "jump as a url": Case(NODE + " ProxyJump ssh://root@127.0.0.1:{bastion}\n" + KEY),
    "proxy jump none": Case(NODE + " ProxyJump none\nHost *\n ProxyCommand false\n" + KEY, alone=False),
    "match exec": Case('Match exec "test %n = cp1"\n HostName 127.0.0.1\n Port {node}\n' + KEY, alone=False),
    "match user": Case(NODE + "Match user ops\n IdentityFile {keys}/good\n"),
    "negated pattern": Case("Host * !cp1\n Port 1\n" + NODE + KEY),
    "equals and case": Case('HOST=cp1\n hostname = "127.0.0.1"\n PORT={node}\n' + KEY),
    "token in the host name": Case("Host 1\n HostName 127.0.0.%h\n Port {node}\n" + KEY, word="ops@1"),
    "token in the identity": Case(key("for-%r")),
    "variable in the identity": Case(NODE + " IdentityFile ${{HOME}}/.ssh/id\n"),
    "blank in the identity": Case(NODE + ' IdentityFile "{keys}/with blank"\n'),
    "default identity": Case(NODE),
    "rsa": Case(key("rsa")),
    "ecdsa after a missing and a wrong key": Case(key("none", " IdentityFile {keys}/o1\n IdentityFile {keys}/ecdsa\n")),
    "many wrong files, the right key in the agent": Case(
        NODE + "".join(f" IdentityFile {{keys}}/{name}\n" for name in CROWD.split()), "ssh", alone=False, agent="good"
    ),
    "locked key without its public half": Case(
        key("lonely", " IdentitiesOnly yes\n"), "ssh", alone=False, agent="good"
    ),
    "agent in a variable": Case(NODE + " IdentityAgent $TEAM_AGENT\n", agent="good", variable="TEAM_AGENT"),
    "no agent": Case(key("good", " IdentityAgent none\n"), agent=CROWD),
    "host key alias": Case(NODE + " HostKeyAlias first\n" + KEY, files={"known_hosts": "first {host}\n"}),
    "global known hosts file": Case(
        NODE + " GlobalKnownHostsFile {home}/.ssh/site\n" + KEY, files={"known_hosts": "", "site": KNOWN}
    ),
    "two known hosts files": Case(
        NODE + ' UserKnownHostsFile {home}/none "{home}/.ssh/my hosts"\n' + KEY,
        files={"known_hosts": "", "my hosts": KNOWN},
    ),
    "known without its port": Case(NODE + KEY, "ssh", alone=False, files={"known_hosts": "127.0.0.1 {host}\n"}),
    "known hosts command": Case(
        NODE + " KnownHostsCommand /bin/cat {home}/.ssh/site\n" + KEY,
        "ssh",
        alone=False,
        files={"known_hosts": "", "site": KNOWN},
    ),
    "authority behind a bastion": Case(
        NODE + " ProxyJump bastion\n" + BASTION + KEY, "ssh", alone=False, files=AUTHORITY
    ),
    "cipher that paramiko lacks": Case(NODE + " Ciphers chacha20-poly1305@openssh.com\n" + KEY, "ssh"),
    "cipher that paramiko has": Case(NODE + " Ciphers aes256-ctr\n" + KEY),
    "bind address": Case(NODE + " BindAddress 127.0.0.1\n AddressFamily inet\n" + KEY, "ssh"),
    "settings for an interactive shell": Case(
        NODE
        + " RequestTTY force\n RemoteCommand tmux attach\n ForwardAgent yes\n LocalForward {node} 127.0.0.1:1\n"
        + " ExitOnForwardFailure yes\n ControlMaster auto\n ControlPath {home}/%C\n ControlPersist 1\n SetEnv TEAM=a\n"
        + KEY,
        "ssh",
    ),
    "keyword of another system": Case("IgnoreUnknown UseKeychain\n" + NODE + " UseKeychain yes\n" + KEY),
    "user of a directory service": Case(NODE + " User ann@example.org\n" + KEY, word="cp1", user="ann@example.org"),
    "carriage returns and tabs": Case((NODE + KEY).replace("\n ", "\n\t").replace("\n", "\r\n")),
    "alias in upper case": Case(NODE.replace("cp1", "CP1") + KEY, word="ops@CP1"),
    "match on the host name": Case("Host cp1\n HostName 127.0.0.1\nMatch host 127.0.0.?\n Port {node}\n" + KEY),
    "second pass": Case(
        "CanonicalizeHostname yes\nHost cp1\n HostName 127.0.0.1\nHost 127.0.0.1\n Port {node}\n" + KEY, alone=False
    ),
    "include in a block": Case("Host cp1\n Include {home}/.ssh/one\n" + KEY, files={"one": NODE[9:]}),
    "jump with user and port": Case(NODE + " ProxyJump root@gate:{bastion}\nHost gate\n HostName 127.0.0.1\n" + KEY),
    "bastion with its own user and key": Case(
        key("good", " ProxyJump bastion\n") + BASTION + " User root\n IdentityFile {keys}/rsa\n IdentitiesOnly yes\n"
    ),
    "ssh as the proxy command": Case(
        NODE + " ProxyCommand ssh -F {home}/.ssh/all -W [%h]:%p bastion\n" + BASTION + KEY, alone=False
    ),
    "proxy command with a pipe": Case(
        INNER + " ProxyCommand /bin/sh -c '/bin/cat | {keys}/relay {node} %p 22'\n" + KEY
    ),
    "tokens in the known hosts file": Case(
        NODE + " UserKnownHostsFile {home}/.ssh/%n.%r\n" + KEY, files={"known_hosts": "", "cp1.ops": KNOWN}
    ),
    "only some algorithms for keys": Case(key("rsa", " PubkeyAcceptedAlgorithms rsa-sha2-256\n"), "ssh"),
    "lists that add and remove": Case(
        NODE + " HostKeyAlgorithms +ssh-rsa\n KexAlgorithms -curve*\n MACs ^hmac-sha2-512\n" + KEY
    ),
    "password": Case(NODE.replace("node", "password") + KEY, "ssh", alone=False, asked=1),
    "bastion with a second factor": Case(
        NODE + " ProxyJump bastion\n" + SECOND_FACTOR + KEY, "ssh", alone=False, asked=1
    ),
    "open master": Case(
        NODE.replace("node", "twice") + " ControlPath {home}/%C\n" + KEY, "ssh", alone=False, master="cp1"
    ),
    "open master of the bastion": Case(
        NODE + " ProxyJump bastion\n" + SECOND_FACTOR + " ControlPath {home}/%C\n" + KEY,
        "ssh",
        alone=False,
        master="bastion",
    ),
}
SAMPLE = (
    "red hat",
    "user",
    "identities only",
    "passphrase",
    "authority behind a bastion",
    "open master of the bastion",
)
"""The cases that CI runs."""


def prepare(laptop: Laptop, name: str) -> Case:
    case = CASES[name]
    for file, text in {"config": case.config, **case.files}.items():
        laptop.write(file, text)
    if "hashed" in name:
        subprocess.run(["ssh-keygen", "-q", "-H", "-f", laptop.home / ".ssh/known_hosts"], check=True)
    shutil.copy(laptop.server.keys / "good", laptop.home / ".ssh" / ("id_ed25519" if "default" in name else "id"))
    if case.agent:
        laptop.agent(case.agent, case.variable)
    if case.asked:
        laptop.answers()
    if case.master:
        printed = subprocess.run([*laptop.ssh(), "-G", case.master], capture_output=True, text=True, check=True).stdout
        path = next(line.split()[1] for line in printed.splitlines() if line.startswith("controlpath"))
        answers = (f"SSH_ASKPASS={laptop.server.keys}/ask", "SSH_ASKPASS_REQUIRE=force")
        laptop.start("env", *answers, *laptop.ssh(), "-M", "-N", case.master, socket=laptop.home / path)
    return case


def uses_later_proxy_command(laptop: Laptop) -> bool:
    """After ``ProxyJump none``, OpenSSH 9.9 ignores it. 10.5 and Debian's patched 9.2 do not, so no version tells."""
    printed = subprocess.run([*laptop.ssh(), "-G", "cp1"], capture_output=True, text=True, check=True).stdout
    return "proxycommand false" in printed.splitlines()


@pytest.mark.parametrize("name", [pytest.param(n, marks=() if n in SAMPLE else pytest.mark.long) for n in CASES])
def test_runbook_logs_in_as_ssh_does_with_each_configuration(laptop: Laptop, name: str) -> None:
    case = prepare(laptop, name)
    interactive = ("-T", "-o", "RemoteCommand=none", "-o", "ClearAllForwardings=yes", "-o", "ControlMaster=no")
    theirs = subprocess.run(
        [*laptop.ssh(), *interactive, case.word, "id -un"],
        stdin=subprocess.DEVNULL,
        capture_output=True,
        text=True,
        check=False,
        start_new_session=True,
    )
    if name == "proxy jump none" and uses_later_proxy_command(laptop):
        assert (theirs.returncode, theirs.stdout) == (255, "")
        for transport in ("auto", "openssh"):
            assert laptop.who(case.word, transport=transport).trouble.cause is HostFailureCause.PROXY
        return
    assert theirs.stdout == f"{case.user}\n", theirs.stderr

    before = laptop.asked()
    link = laptop.link(case.word)
    ours = ask(link)
    assert ours.out == theirs.stdout, ours.err
    assert ("ssh" if link.uses_ssh else "fabric") == case.by
    assert laptop.who(case.word).out == theirs.stdout, "a second link"
    assert laptop.asked() - before == case.asked

    if case.by == "fabric":
        forced = laptop.who(case.word, transport="openssh")
        assert forced.out == theirs.stdout, forced.err
    if case.alone:
        laptop.without_ssh()
        alone = laptop.who(case.word)
        assert alone.out == theirs.stdout, alone.err
