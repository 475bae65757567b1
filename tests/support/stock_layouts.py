"""Log in to, and triage, a lab that is laid out as installers leave it."""

import json
import time


def login(lab):
    hosts = [word for host in lab.hosts for word in ("--host", f"root@{host.ip}")]
    return (*hosts, "--identity-file", lab.identity, "--known-hosts-file", lab.known_hosts)


def triage(responder):
    """These layouts never had the keys that `forget_setup` deletes, so that must not count as a recent accident."""
    time.sleep(1)
    options = ("--since=1s", "-o", responder.home / "ways", "--output=json")
    return json.loads(responder.runbook("triage", *login(responder.lab), *options).stdout)
