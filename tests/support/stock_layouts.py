"""Log in to, and triage, a lab that is laid out as installers leave it."""

import json
import time


def login(lab):
    hosts = [word for host in lab.hosts for word in ("--host", f"root@{host.ip}")]
    return (*hosts, "--identity-file", lab.identity, "--known-hosts-file", lab.known_hosts)


def triage(desk):
    """These layouts never had the keys that `forget_setup` deletes, so that must not count as a recent accident."""
    time.sleep(1)
    options = ("--since=1s", "-o", desk.home / "ways", "--output=json")
    return json.loads(desk.runbook("triage", *login(desk.lab), *options).stdout)
