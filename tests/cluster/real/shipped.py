"""What users install: the one-file program of `make dist`, and the image that buildah makes of the Containerfile.

No registry is asked. The base image is a Debian that debootstrap makes from the machine's own mirror, with the
Python of the one-file program.
"""

import hashlib
import platform
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

from runbook.lab import toolchain
from runbook.lab.errors import LabError
from runbook.lab.programs import cache_dir, locked
from tests.cluster.real.cluster import said
from tests.cluster.real.lab import TOP
from tools import condaforge
from tools.standalone import packages

IMAGE = "localhost/runbook:test"
SOURCES = ("Containerfile", "pyproject.toml", "requirements.txt", "runbook", "schemas", "tools/standalone")
SERIES = ("3.5", "3.6", "3.7")


def program(name: str = "runbook.pyz") -> Path:
    """runbook.pyz of this working tree, or `runbook`, which needs no Python."""
    made = _of_this_tree() / name
    with locked(made.parent):
        if not made.exists():
            with said("make dist"):
                _run(sys.executable, "-m", "tools.dist", "--only-native")
            shutil.copy(TOP / "dist" / name, made.with_suffix(".new"))
            made.with_suffix(".new").rename(made)
    return made


def image() -> Path:
    """The image of this working tree, as an archive that containerd imports."""
    pyz = program()
    made = pyz.with_name("image.tar")
    with locked(_home()), tempfile.TemporaryDirectory(dir=_home()) as work:
        if not made.exists():
            tools = toolchain.ensure_unpacked(
                _home(), "tools", ["buildah", "debootstrap"], purpose="buildah and debootstrap"
            )
            base = _base(tools)
            with said("buildah builds the Containerfile"):
                _build(tools, base, pyz, Path(work)).rename(made)
    return made


def _home() -> Path:
    return cache_dir() / "real/shipped"


def _of_this_tree() -> Path:
    """A directory that is named after the sources. Those of other sources are removed."""
    names = _run("git", "ls-files", "--cached", "--others", "--exclude-standard", "--", *SOURCES).splitlines()
    digest = hashlib.sha256(b"".join((TOP / name).read_bytes() for name in names if (TOP / name).exists()))
    folder = _home() / f"tree-{digest.hexdigest()[:12]}"
    for other in set(_home().glob("tree-*")) - {folder}:
        shutil.rmtree(other)
    folder.mkdir(parents=True, exist_ok=True)
    return folder


def _base(tools: Path) -> Path:
    archive, suite = _home() / f"base-{packages.PYTHON}.tar", platform.freedesktop_os_release()["VERSION_CODENAME"]
    if not archive.exists():
        with said("debootstrap makes the base image"), tempfile.TemporaryDirectory(dir=_home()) as work:
            mirror = _run("apt-get", "indextargets", "--no-release-info", "--format=$(REPO_URI)", f"Release: {suite}")
            root, options = f"{work}/root", ("--variant=minbase", "--include=ca-certificates")
            debootstrap = (f"DEBOOTSTRAP_DIR={tools}/usr/share/debootstrap", tools / "usr/sbin/debootstrap")
            _run("unshare", "--mount", "env", *debootstrap, *options, suite, root, mirror.split()[0])
            _install_python(Path(root, "usr/local"), Path(work))
            needless = (f"--exclude=./{folder}/*" for folder in ("dev", "var/cache", "var/lib/apt", "usr/share/doc"))
            _run("tar", "-C", root, *needless, "-cf", f"{work}/base.tar", ".")
            Path(work, "base.tar").rename(archive)
    return archive


def _install_python(prefix: Path, work: Path) -> None:
    with condaforge.environment("Python", packages.X86_64.packages, work, otherwise="use x86-64") as installed:
        shutil.copytree(installed, prefix / "python", symlinks=True)
    for name in ("python3", packages.PYTHON):
        (prefix / "bin" / name).symlink_to(f"../python/bin/{packages.PYTHON}")


def _build(tools: Path, base: Path, pyz: Path, work: Path) -> Path:
    """As docs/install.md has it, but without a network."""
    context, arguments = work / "context", ["--build-arg=PYTHON=localhost/base"]
    context.mkdir()
    shutil.copy(pyz, context)
    condaforge.provide_go()
    for series in SERIES:
        shutil.copytree(toolchain.cached_etcd(series), context / series)
        arguments.append(f"--build-arg=ETCD_{series.replace('.', '_')}={series}")
    policy = work / "policy.json"
    policy.write_text('{"default": [{"type": "insecureAcceptAnything"}]}')  # each image is made here

    def buildah(verb: str, *words: str | Path) -> str:
        # buildah starts itself again without its environment, so its libraries must be in their usual place.
        installed = 'mount -t overlay -o "lowerdir=$0/usr:/usr" tools /usr && exec "$@"'
        own = ("unshare", "--net", "--mount", "sh", "-c", installed, tools, "env", f"TMPDIR={work}")
        storage = ("--storage-driver=overlay", f"--root={work}/storage", f"--runroot={work}/run")
        trust = [f"--signature-policy={policy}"] if verb != "config" else []
        return _run(*own, "buildah", *storage, verb, *trust, *words).strip()

    container = buildah("from", "scratch")
    buildah("add", container, base, "/")
    buildah("config", "--env=PATH=/usr/local/bin:/usr/bin:/bin", container)
    buildah("commit", "--rm", "--disable-compression", container, "localhost/base")
    recipe = ("--file", TOP / "Containerfile", *arguments, "--tag", IMAGE, context)
    limits = ("--ulimit=nofile=1024:1024", "--ulimit=nproc=4096:4096")  # its defaults may be more than root can have
    buildah("build", "--isolation=chroot", "--pull-never", *limits, *recipe)
    buildah("push", "--disable-compression", IMAGE, f"docker-archive:{work}/image.tar:{IMAGE}")
    return work / "image.tar"


def _run(*argv: str | Path) -> str:
    done = subprocess.run(argv, cwd=TOP, capture_output=True, text=True, stdin=subprocess.DEVNULL, check=False)
    if done.returncode != 0:
        raise LabError(f"`{' '.join(map(str, argv))}` failed: {(done.stdout + done.stderr)[-1500:]}")
    return done.stdout
