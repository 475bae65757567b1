"""The unlike hosts really run their own programs, and each boot has its own ID."""

import pytest

from tests.lab import systems

pytestmark = pytest.mark.lab
PROGRAMS = "exec 2>&1; awk -W version; echo ${BASH_VERSION:+bash $BASH_VERSION}; cp --version; sudo -V; openssl version"
SIGNS = ("GNU Awk", "bash", "uutils", "sudo-rs", "bash 4.4", "coreutils) 8.32", "OpenSSL 1.1.1")


def test_the_hosts_differ_in_the_chosen_order_also_after_a_boot(fresh_lab, monkeypatch):
    monkeypatch.setenv(systems.CHOICE, "5")
    lab = fresh_lab(wait=0, workers=1)

    def said(text):
        return [lab.exec(host.name, ["sh", "-c", text], check=True).stdout for host in lab.hosts]

    first = said("cat /proc/sys/kernel/random/boot_id")
    lab.crash("m1")
    lab.boot("m1")
    second = said("cat /proc/sys/kernel/random/boot_id")
    assert (len({*first, *second}), first[1:]) == (5, second[1:])
    rust, debian, old, gnu = ({sign for sign in SIGNS if sign in text} for text in said(PROGRAMS))
    assert (rust, gnu) == ({"GNU Awk", "uutils", "sudo-rs"}, {"GNU Awk", "bash"})
    assert old == {"GNU Awk", "bash", "bash 4.4", "coreutils) 8.32", "OpenSSL 1.1.1"}
    assert debian <= {"GNU Awk"}  # this machine may have it
    assert said("setpriv --reuid ops --regid ops --clear-groups sudo -n id -u") == ["0\n"] * 4
