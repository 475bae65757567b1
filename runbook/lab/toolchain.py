"""Provide the programs that the lab needs, without changing the system: `python -m runbook.lab.toolchain`.

Programs on PATH are used if they are new enough. Missing ones are downloaded from the distribution's signed packages,
with apt and a separate apt state, and unpacked below the project's cache directory. Nothing is installed, and the
machine's own apt lists and caches do not change.
"""

import json
import os
import platform
import re
import shutil
import subprocess
import sys
import tempfile
from dataclasses import dataclass
from pathlib import Path

from runbook.lab import etcdbuild
from runbook.lab.errors import MissingProgram
from runbook.lab.programs import cache_dir, locked, on_path, output_of

ETCD_VARIABLE = "RUNBOOK_LAB_ETCD"
ETCD = ("etcd", "etcdctl", "etcdutl")
ETCD_PACKAGES = ("etcd-server", "etcd-client")
ETCD_SUITE = "trixie"  # Debian 13: the first with etcdutl and --bump-revision (3.5.16); its binaries are static
KUBECTL_PACKAGES = ("kubectl",)
KUBERNETES = "1.30"  # the version that the API server stand-in reports
# program → its Debian package; the hosts or the lab need these
HOST_PROGRAMS = {
    "sshd": "openssh-server",
    "ssh": "openssh-client",
    "scp": "openssh-client",
    "ssh-keygen": "openssh-client",
    "sudo": "sudo",
    "ip": "iproute2",
    "ss": "iproute2",
    "unshare": "util-linux",
    "nsenter": "util-linux",
    "flock": "util-linux",
    "openssl": "openssl",
}
FORMAT = 3  # of the cache; increase it when the unpacked content changes


@dataclass(frozen=True)
class Toolchain:
    """Paths of the programs: `programs` by name, `layer` the tree of packages to lay over `/` on each host."""

    programs: dict[str, Path]
    layer: Path | None

    def etcd_version(self) -> str:
        """Return etcd's version, such as 3.5.16; "" if the program does not print one."""
        match = re.search(r"etcd Version: (\d+\.\d+\.\d+)", output_of([str(self.programs["etcd"]), "--version"]))
        return match[1] if match else ""

    def extra_env(self) -> dict[str, str]:
        """Return additions to PATH, and if needed to LD_LIBRARY_PATH, for the programs that are not installed."""
        folders = {str(path.parent) for name, path in self.programs.items() if shutil.which(name) is None}
        extra = {"PATH": os.pathsep.join(sorted(folders))}
        if self.layer is not None and str(self.programs["ssh"]).startswith(str(self.layer)):
            libraries = (self.layer / "usr/lib").glob("*-linux-gnu*")
            extra["LD_LIBRARY_PATH"] = os.pathsep.join(map(str, libraries))
        return extra


def is_good_etcd(programs: dict[str, Path]) -> bool:
    """Return True if these programs run and support a restore, which needs `--bump-revision` of etcd 3.5.10."""
    if set(programs) != set(ETCD):
        return False
    restores = "--bump-revision" in output_of([str(programs["etcdutl"]), "snapshot", "restore", "--help"])
    version = output_of([str(programs["etcdctl"]), "version"])
    return (
        restores and "etcdctl version" in version and "etcd Version" in output_of([str(programs["etcd"]), "--version"])
    )


def is_good_kubectl(program: Path | None) -> bool:
    """Return True if the program runs and answers as kubectl does."""
    return program is not None and "Client Version" in output_of([str(program), "version", "--client"])


def ensure(etcd: str = "") -> Toolchain:
    """Find or download every program; raises `MissingProgram` with one plain sentence.

    `etcd`: "3.6" or "3.7" to build that series, or a directory with the three programs. For "", RUNBOOK_LAB_ETCD
    decides in the same way; if that is not set, use PATH or the distribution's packages (3.5).
    """
    if sys.platform != "linux":
        raise MissingProgram(f"the lab needs Linux (namespaces, overlay file system); this is {sys.platform}.")
    cache = cache_dir()
    wanted = etcd or os.environ.get(ETCD_VARIABLE, "")
    build = wanted in etcdbuild.SERIES
    with locked(cache):
        if build and not etcdbuild.find_built(cache, wanted):
            etcdbuild.require_compiler(wanted)
        programs = {} if build else _find_etcd(cache, wanted)
        kubectl = kubectl_on_path()
        programs["kubectl"] = kubectl if kubectl and is_good_kubectl(kubectl) else _ensure_kubectl(cache)
        layer = _ensure_layer(cache, {name for name in HOST_PROGRAMS if on_path(name) is None})
        if build:  # last: it takes minutes, and other missing programs are found in seconds
            programs |= etcdbuild.ensure(cache, wanted)
    for name in HOST_PROGRAMS:
        programs[name] = on_path(name) or _find_in_layer(layer, name) or Path(name)
    return Toolchain(programs, layer)


def cached_etcd(series: str, cache: Path | None = None) -> Path:
    """Return the directory with the lab's own etcd 3.5 to 3.7, which is downloaded or built once.

    Raises MissingProgram.
    """
    cache = cache or cache_dir()
    with locked(cache):
        programs = etcdbuild.ensure(cache, series) if series in etcdbuild.SERIES else _ensure_etcd(cache)
        return programs["etcd"].parent


def cached_kubectl(cache: Path | None = None) -> Path:
    """Return the lab's own kubectl, which is downloaded once. Raises MissingProgram."""
    cache = cache or cache_dir()
    with locked(cache):
        return _ensure_kubectl(cache)


def _find_etcd(cache: Path, wanted: str) -> dict[str, Path]:
    if wanted:
        programs = {name: Path(wanted).expanduser().absolute() / name for name in ETCD}
        lacking = [name for name, path in programs.items() if not os.access(path, os.X_OK)]
        if lacking:
            known = f"{', '.join(etcdbuild.SERIES)}, or a directory with the programs {', '.join(ETCD)}"
            raise MissingProgram(f"{wanted} has no {' and no '.join(lacking)}: choose {known}.")
        return programs
    programs = {name: program for name in ETCD if (program := on_path(name))}
    return programs if is_good_etcd(programs) else _ensure_etcd(cache)


def ensure_unpacked(cache: Path, name: str, packages: list[str], *, purpose: str) -> Path:
    """Return the tree below `cache` with these packages of the machine's own release, and their missing dependencies.

    The caller holds the cache's lock. Raises MissingProgram.
    """
    home = cache / name
    if not _is_stamped(home, packages):
        _fetch(cache, home, packages, newer=False, purpose=purpose)
    return home


def _ensure_etcd(cache: Path) -> dict[str, Path]:
    home = cache / "etcd"
    programs = {name: home / "usr/bin" / name for name in ETCD}
    if not _is_stamped(home, list(ETCD_PACKAGES)):
        _fetch(cache, home, list(ETCD_PACKAGES), newer=True, purpose="etcd 3.5.10 or newer, with etcdctl and etcdutl,")
    if not is_good_etcd(programs):
        raise MissingProgram(
            f"the etcd programs in {home} do not run or are too old: remove that directory and try again, "
            "or put etcd, etcdctl and etcdutl 3.5.10 or newer on PATH."
        )
    return programs


def kubectl_on_path() -> Path | None:
    """Return the kubectl on PATH, or the versioned kubectl beside it; None if there is none.

    This bypasses the dispatcher of Google's SDK, which asks the server for its version and then starts a second
    kubectl.
    """
    kubectl = on_path("kubectl")
    versioned = kubectl.resolve().with_name(f"kubectl.{KUBERNETES}") if kubectl else None
    return versioned if versioned and versioned.exists() else kubectl


def _ensure_kubectl(cache: Path) -> Path:
    home = cache / "kubectl"
    if not _is_stamped(home, list(KUBECTL_PACKAGES)):
        _fetch(cache, home, list(KUBECTL_PACKAGES), newer=True, purpose="kubectl")
    program = home / "usr/bin/kubectl"
    if not is_good_kubectl(program):
        raise MissingProgram(
            f"the kubectl in {home} does not run: remove that directory and try again, or put kubectl on PATH."
        )
    return program


def _ensure_layer(cache: Path, missing: set[str]) -> Path | None:
    home = cache / "layer"
    if home.is_dir():  # programs that an earlier call unpacked are not on PATH, and still count
        missing = missing | set(_read_stamp(home).get("programs", []))
    if not missing:
        return None
    wanted = sorted({HOST_PROGRAMS[name] for name in missing})
    if not _is_stamped(home, wanted):
        _fetch(cache, home, wanted, newer=False, purpose=" and ".join(sorted(missing)), programs=sorted(missing))
    for name in sorted(missing):
        if _find_in_layer(home, name) is None:
            raise MissingProgram(f"{name} is not in the packages {', '.join(wanted)}: install {HOST_PROGRAMS[name]}.")
    return home


def _find_in_layer(layer: Path | None, name: str) -> Path | None:
    for folder in ("usr/sbin", "usr/bin"):
        if layer is not None and (layer / folder / name).exists():
            return layer / folder / name
    return None


def _read_stamp(home: Path) -> dict[str, list[str]]:
    try:
        stamp = json.loads((home / ".stamp.json").read_text())
    except OSError, ValueError:
        return {}
    return stamp if isinstance(stamp, dict) and stamp.get("format") == FORMAT else {}


def _is_stamped(home: Path, packages: list[str]) -> bool:
    return _read_stamp(home).get("packages") == packages


def _fetch(
    cache: Path, home: Path, packages: list[str], *, newer: bool, purpose: str, programs: list[str] | None = None
) -> None:
    """Download and unpack next to `home`, then rename, so that an incomplete tree is never visible."""
    for tool in ("apt-get", "apt-config", "dpkg-deb"):
        if on_path(tool) is None:
            raise MissingProgram(
                f"{purpose} is not on PATH, and cannot be downloaded without {tool} (this is not Debian): "
                f"install {purpose} yourself."
            )
    print(f"runbook: downloading {', '.join(packages)} (signed packages, stored in {home})", file=sys.stderr)
    with tempfile.TemporaryDirectory(dir=cache, prefix=".fetch-") as work:
        tree = Path(work, "tree")
        tree.mkdir()
        debs = Apt(Path(work, "apt"), ETCD_SUITE if newer else None, purpose).download(packages, alone=newer)
        for deb in debs:
            _run(["dpkg-deb", "-x", str(deb), str(tree)], purpose)
        _merge_usr(tree)
        for folder in ("doc", "man", "locale", "lintian"):
            shutil.rmtree(tree / "usr/share" / folder, ignore_errors=True)
        stamp = {
            "format": FORMAT,
            "packages": packages,
            "files": [deb.name for deb in debs],
            "programs": programs or [],
        }
        (tree / ".stamp.json").write_text(json.dumps(stamp))
        if home.exists():
            home.rename(Path(work, "old"))
        tree.rename(home)


def _merge_usr(tree: Path) -> None:
    """Move /bin, /lib … below /usr if this machine has links there: laid over `/`, a directory would hide the link."""
    for folder in ("bin", "sbin", "lib", "lib32", "lib64", "libx32"):
        if (tree / folder).is_dir() and Path("/", folder).is_symlink():
            shutil.copytree(tree / folder, tree / "usr" / folder, symlinks=True, dirs_exist_ok=True)
            shutil.rmtree(tree / folder)


def _run(argv: list[str], purpose: str, env: dict[str, str] | None = None, cwd: Path | None = None) -> str:
    result = subprocess.run(
        argv, capture_output=True, text=True, check=False, env=env, cwd=cwd, stdin=subprocess.DEVNULL
    )
    if result.returncode != 0:
        errors = [line for line in result.stderr.strip().splitlines() if line.startswith("E:")]
        last = " / ".join(errors) or result.stderr[-300:]
        raise MissingProgram(
            f"{purpose} is missing, and `{' '.join(argv[:3])} …` failed to download it: {last.strip()}"
        )
    return result.stdout


class Apt:
    """An apt with separate state, lists and caches below `work`; it verifies signatures like the system's apt."""

    def __init__(self, work: Path, suite: str | None, purpose: str) -> None:
        self.work = work
        self.purpose = purpose
        for folder in ("state/lists/partial", "cache/archives/partial", "empty", "debs"):
            (work / folder).mkdir(parents=True)
        sources = self._sources_of_machine()
        if suite is not None:
            sources = [self._source_of_suite(sources, suite)]
        (work / "sources.list").write_text("\n".join(sources) + "\n")
        # Packages that the machine has are not downloaded; but a package of another suite always is.
        (work / "empty-status").touch()
        status = work / "empty-status" if suite else Path("/var/lib/dpkg/status")
        (work / "apt.conf").write_text(self._configuration(status))
        self.env = dict(os.environ, APT_CONFIG=str(work / "apt.conf"), LC_ALL="C", DEBIAN_FRONTEND="noninteractive")

    def download(self, packages: list[str], *, alone: bool) -> list[Path]:
        """Return the .deb files: only these packages if `alone`, else also dependencies that this machine lacks."""
        _run(["apt-get", "update", "-q", "--error-on=any"], self.purpose, self.env)
        if alone:
            _run(["apt-get", "download", "-q", *packages], self.purpose, self.env, cwd=self.work / "debs")
            return sorted((self.work / "debs").glob("*.deb"))
        install = ["apt-get", "install", "-q", "-y", "--download-only", "--no-install-recommends", "--reinstall"]
        _run([*install, *packages], self.purpose, self.env)
        return sorted((self.work / "cache/archives").glob("*.deb"))

    def _sources_of_machine(self) -> list[str]:
        """Return one line for each suite of the machine's own release, without other sources such as vendors'."""
        release = platform.freedesktop_os_release()
        codename = release.get("VERSION_CODENAME", "")
        form = "$(IDENTIFIER) $(REPO_URI) $(RELEASE) $(COMPONENT)"
        seen: dict[str, None] = {}
        # Without --no-release-info, apt names only the sources whose lists it has, and a container's are empty.
        for line in _run(["apt-get", "indextargets", "--no-release-info", "--format", form], self.purpose).splitlines():
            kind, uri, suite, component = line.split(" ", 3)
            if kind == "Packages" and suite.split("-")[0] in (codename, "stable"):
                seen[f"deb {_signed_by(suite)}{uri} {suite} {component}"] = None
        if not seen:
            raise MissingProgram(
                f"{self.purpose} is missing, and this machine's apt has no source for its own release {codename}."
            )
        return list(seen)

    def _source_of_suite(self, sources: list[str], suite: str) -> str:
        """Return the source for another suite on the machine's own mirror."""
        release = platform.freedesktop_os_release()
        if release.get("ID") == "debian":
            for line in sources:
                *_, uri, source_suite, _component = line.split()
                if source_suite in (release.get("VERSION_CODENAME"), "stable"):
                    return f"deb {_signed_by(suite)}{uri} {suite} main"
        raise MissingProgram(
            f"{self.purpose} is not on PATH, and this machine's apt has no Debian mirror to download it from: "
            f"put {self.purpose.rstrip(',')} on PATH."
        )

    def _configuration(self, status: Path) -> str:
        """Return apt's configuration, with only the network settings (proxies, date checks) from the machine's own."""
        dump = _run(["apt-config", "dump"], self.purpose).splitlines()
        network = ("Acquire::http::", "Acquire::https::", "Acquire::ftp::", "Acquire::Check-", "Acquire::Retries")
        kept = [line for line in dump if line.startswith(network)]
        settings = {
            "Dir::State": self.work / "state",
            "Dir::State::status": status,
            "Dir::Cache": self.work / "cache",
            "Dir::Etc::SourceList": self.work / "sources.list",
            "Dir::Etc::SourceParts": self.work / "empty",
            "Dir::Etc::Main": "/dev/null",
            "Dir::Etc::Parts": self.work / "empty",
            "Dir::Etc::Preferences": "/dev/null",
            "Dir::Etc::PreferencesParts": self.work / "empty",
            "Dir::Log": self.work / "log",
            "APT::Sandbox::User": "root" if os.geteuid() == 0 else "",
            "APT::Get::AllowUnauthenticated": "false",
            "Acquire::AllowInsecureRepositories": "false",
            "Acquire::Languages": "none",
        }
        return "\n".join([*kept, *(f'{key} "{value}";' for key, value in settings.items())]) + "\n"


def _signed_by(suite: str) -> str:
    """Return the archive's keys for a suite: only that release's, if the machine has them in separate files."""
    directory = Path("/usr/share/keyrings")
    suite_keyrings = sorted(directory.glob(f"debian-archive-{suite.split('-')[0]}-*.gpg"))
    keyrings = (
        suite_keyrings
        or sorted(directory.glob("debian-archive-keyring.gpg"))
        or sorted(directory.glob("ubuntu-archive-keyring.gpg"))
    )
    return f"[signed-by={','.join(map(str, keyrings))}] " if keyrings else ""


def main() -> int:
    """Provide all programs and print their paths; exit 1 with one sentence if that is not possible."""
    try:
        tools = ensure()
    except MissingProgram as missing:
        print(f"runbook lab: {missing}", file=sys.stderr)
        return 1
    for name, path in sorted(tools.programs.items()):
        print(f"{name}: {path}")
    return 0


if __name__ == "__main__":
    sys.exit(main())
