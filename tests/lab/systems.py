"""The hosts of a test's lab differ in their programs, as those of users do.

``RUNBOOK_TEST_HOSTS`` is a number (0 by default), which says which system comes first, or ``alike`` for this machine's
programs on all hosts. ``python -m tests.lab.systems`` downloads the packages into the cache.
"""

import inspect
import os
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

from runbook.lab import Lab, programs, toolchain
from tests.integration.stores import building
from tools import condaforge

CHOICE, ALIKE = "RUNBOOK_TEST_HOSTS", "alike"
_OF_TESTING = "sudo-rs rust-coreutils gawk bash grep sed util-linux findutils diffutils openssl iproute2 libpam-modules"
_OF_DEBIAN_11 = "coreutils grep libpcre3 sed findutils openssl libssl1.1"
_OLD_BASH = condaforge.Package(
    "bash", "4.4.18", "hcee41ef_1001", "73a1175eaaa0f291c51180643aa978c39515d83d51e4926b5f6ee2af871a814a"
)


def _copy_programs(tree: Path, layer: Path) -> None:
    for directory in (tree / "usr/bin", *tree.glob("usr/lib/*-linux-gnu*")):
        unused = shutil.ignore_patterns("gconv")
        shutil.copytree(directory, layer / directory.relative_to(tree), symlinks=True, ignore=unused)


def _gnu(layer: Path) -> None:
    """As on Red Hat's systems: GNU awk, and bash as sh."""
    with programs.locked(cache := programs.cache_dir() / "systems"):
        _copy_programs(toolchain.ensure_unpacked(cache, "gawk", ["gawk"], purpose="GNU awk"), layer)
    (layer / "usr/bin/awk").symlink_to("gawk")
    (layer / "usr/bin/sh").symlink_to("bash")


def _rust(layer: Path) -> None:
    """As on Ubuntu 26.04: uutils and sudo-rs. They are from Debian's testing release, and bring its glibc."""
    tree, own = building.debian("rust-host", "forky", _OF_TESTING.split()), layer / "usr/bin"
    _copy_programs(tree, layer)
    (own / "awk").symlink_to("gawk")
    shutil.copy(tree / "usr/lib/cargo/bin/sudo", own)
    (own / "sudo").chmod(0o4755)
    for name in os.listdir(tree / "usr/lib/cargo/bin/coreutils"):
        if name not in ("hostname", "kill", "uptime") and not (own / name).exists():  # those are from other packages
            (own / name).hardlink_to(own / "coreutils")


def _old(layer: Path) -> None:
    """As on RHEL 8: bash 4.4 as sh, and Debian 11's coreutils 8.32 and OpenSSL 1.1.1. They run on a newer glibc."""
    _gnu(layer)
    with tempfile.TemporaryDirectory(dir=layer) as work:
        tree = Path(work, "tree")
        packages = _OF_DEBIAN_11.split()
        for deb in toolchain.Apt(Path(work, "apt"), "bullseye", "older programs").download(packages, alone=True):
            subprocess.run(["dpkg-deb", "-x", deb, tree], check=True)
        for root in (tree, tree / "usr"):  # Debian 11 still has /bin and /lib of their own
            for directory in (root / "bin", *root.glob("lib/*-linux-gnu*")):
                shutil.copytree(
                    directory, layer / "usr" / directory.relative_to(root), symlinks=True, dirs_exist_ok=True
                )
    condaforge.install("bash 4.4", [_OLD_BASH], ["bash"], layer / "usr/bin", otherwise=f"set {CHOICE}={ALIKE}")


def _skopeo(layer: Path) -> None:
    with programs.locked(cache := programs.cache_dir() / "systems"):
        _copy_programs(toolchain.ensure_unpacked(cache, "skopeo", ["skopeo"], purpose="CRI-O's store"), layer)


def _current_sshd(layer: Path) -> None:
    """The sshd of Debian 13, with its libraries. Since 9.8, OpenSSH drops addresses whose logins have failed."""
    tree = building.debian("sshd-host", "trixie", ["openssh-server", "openssl"])
    unused = shutil.ignore_patterns("gconv", "perl*", "systemd")
    for directory in (tree / "usr/lib/openssh", *tree.glob("usr/lib/*-linux-gnu*")):
        shutil.copytree(directory, layer / directory.relative_to(tree), symlinks=True, ignore=unused)
    for program in ("usr/bin/openssl", "usr/sbin/sshd"):
        (layer / program).parent.mkdir()
        shutil.copy(tree / program, layer / program)


SYSTEMS = {"gnu": _gnu, "rust": _rust, "debian": None, "old": _old}


def layer(name: str) -> str:
    """Return the directory to lay over a host; "" for this machine's own programs. Raises MissingProgram."""
    make = {**SYSTEMS, "skopeo": _skopeo, "sshd": _current_sshd}[name]
    return str(building.made(f"layer-{name}", inspect.getsource(make).encode(), make)) if make else ""


def chosen() -> list[str]:
    """Return the systems in the order of the hosts."""
    choice, names = os.environ.get(CHOICE) or "0", list(SYSTEMS)
    if choice == ALIKE:
        return ["debian"]
    if not choice.isdecimal():
        raise ValueError(f"{CHOICE} is {choice!r}; allowed: {ALIKE}, or a number")
    first = int(choice) % len(names)
    return names[first:] + names[:first]


def give_to_all_labs(patch) -> None:
    """Make the chosen systems the default of `Lab.up`. A failed test's output names them."""
    up = Lab.up.__func__

    def with_systems(cls, name=None, **options):
        if "layers" not in options:
            print("the hosts' systems, in turn:", *chosen(), file=sys.stderr)
            options["layers"] = [layer(system) for system in chosen()]
        return up(cls, name, **options)

    patch.setattr(Lab, "up", classmethod(with_systems))


if __name__ == "__main__":
    for system in SYSTEMS:
        print(f"{system}: {layer(system) or 'this machine'}")
