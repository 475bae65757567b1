"""The one-file program for arm64, under qemu-user. Nothing is installed, and nothing registered in binfmt_misc."""

import os
import subprocess
import sys

import pytest

from runbook.lab import programs, toolchain
from tools import dist, standalone

pytestmark = [pytest.mark.long, pytest.mark.timeout(1800)]
COMMANDS = (
    ("validate", "plans/ha.yaml"),
    ("preview", "plans/ha.yaml"),
    ("snapshot", "extract", "runbook/lab/demo/samples/before.db", "-n", "shop"),
)


def test_the_arm64_program_refuses_this_machine_and_prints_the_same_under_emulation(tmp_path):
    dist.uv("build", "--quiet", "--no-build-isolation", "--python", sys.executable, "--out-dir", tmp_path)
    program = standalone.build(tmp_path, next(tmp_path.glob("*.whl")), tmp_path / "runbook", 0, standalone.ARM64)
    env = {"HOME": str(tmp_path), "PATH": os.defpath, "LC_ALL": "C.UTF-8"}
    refused = subprocess.run([program, "--version"], env=env, capture_output=True, text=True, check=False)
    assert (refused.returncode, "aarch64" in refused.stderr) == (2, True)

    with programs.locked(cache := programs.cache_dir() / "systems"):
        tools = toolchain.ensure_unpacked(cache, "qemu", ["qemu-user-static", "libc6-arm64-cross"], purpose="qemu-user")
    libraries = tools / "usr/aarch64-linux-gnu"
    # The file's own script unpacks it. Only what the kernel of an arm64 machine would provide is replaced.
    emulated = {
        "$(uname -sm)": "Linux aarch64",
        f"-e {standalone.ARM64.loader}": f"-e {libraries}{standalone.ARM64.loader}",
        ' exec "': f' exec {tools}/usr/bin/qemu-aarch64-static -L {libraries} "',
    }
    script = program.read_bytes().partition(b"\x1f\x8b")[0].decode()
    for native, replacement in emulated.items():
        script = script.replace(native, replacement)
    for words in COMMANDS:
        expected = dist.run(sys.executable, "-m", "runbook", *words, env=env)
        assert expected
        printed = dist.run("sh", "-c", script, program, *words, env=env)
        assert printed.replace(str(program), "runbook") == expected  # advice names the file as it was started
