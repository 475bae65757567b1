"""The unlike hosts really run their own programs, and each boot has its own ID."""

import pytest

from tests.lab import systems

pytestmark = pytest.mark.lab
PROGRAMS = "exec 2>&1; awk -W version; echo ${BASH_VERSION:+bash}; cp --version; sudo --version"
SIGNS = ("GNU Awk", "bash", "uutils", "sudo-rs")


def test_the_hosts_differ_in_the_chosen_order_also_after_a_boot(fresh_lab, monkeypatch):
    monkeypatch.setenv(systems.CHOICE, "4")
    lab = fresh_lab(wait=0)

    def said(text):
        return [lab.exec(host.name, ["sh", "-c", text], check=True).stdout for host in lab.hosts]

    first = said("cat /proc/sys/kernel/random/boot_id")
    lab.crash("m1")
    lab.boot("m1")
    second = said("cat /proc/sys/kernel/random/boot_id")
    assert (len({*first, *second}), first[1:]) == (4, second[1:])
    rust, debian, gnu = ({sign for sign in SIGNS if sign in text} for text in said(PROGRAMS))
    assert (rust, gnu) == ({"GNU Awk", "uutils", "sudo-rs"}, {"GNU Awk", "bash"})
    assert debian <= {"GNU Awk"}  # this machine may have it
    assert said("setpriv --reuid ops --regid ops --clear-groups sudo -n id -u") == ["0\n"] * 3
