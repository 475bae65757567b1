"""Give hosts of a lab, or of the real cluster, other addresses."""

import json

from runbook.lab import Lab


def move(lab: Lab, **addresses: str) -> None:
    """Cut the hosts' power, and boot them with these addresses. Only their sshd and known_hosts are told."""
    lines = lab.known_hosts.read_text().splitlines(keepends=True)
    for name, new in addresses.items():
        old = lab.host(name).ip
        lab.exec(name, ["sh", "-ec", f"sed -i 's/ {old}$/ {new}/' /etc/ssh/sshd_config; sync -f /etc"], check=True)
        lines = [line.replace(f",{old} ", f",{new} ") if line.startswith(f"{name},") else line for line in lines]
    for name in addresses:
        lab.crash(name)
    lab.known_hosts.write_text("".join(lines))
    lab.layout.spec.write_text(json.dumps({**lab.spec, "addresses": lab.spec.get("addresses", {}) | addresses}))
    for name in addresses:
        lab.boot(name)
