"""Container images without a registry: an OCI layout in a tar, with programs and the libraries that they need."""

import hashlib
import io
import json
import os
import platform
import struct
import subprocess
import tarfile
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any

FOLDERS = ("etc", "etc/ssl", "etc/ssl/certs", "tmp", "usr", "usr/local", "usr/local/bin", "var")
PLACE = "usr/local/bin"
PT_INTERP = 3
ARCHITECTURES = {"x86_64": "amd64", "aarch64": "arm64"}


def write_image(
    path: Path, reference: str, programs: Sequence[Path], files: Mapping[str, Path], packages: Path
) -> None:
    """Write an image that has the programs in /usr/local/bin, on its PATH, and starts the first of them.

    `files` are further programs and libraries, by their places. What they need is on this machine or in `packages`.
    """
    beside = path.with_suffix(".new")
    layer = path.with_suffix(".layer")
    try:
        with tarfile.open(layer, "w") as tar:
            _fill(tar, {**files, **{f"{PLACE}/{program.name}": program for program in programs}}, packages)
        with layer.open("rb") as file:
            digest = hashlib.file_digest(file, "sha256").hexdigest()
        with tarfile.open(beside, "w") as tar:
            tar.add(layer, f"blobs/sha256/{digest}")
            _describe(tar, reference, programs[0].name, digest, layer.stat().st_size)
        beside.rename(path)
    finally:
        layer.unlink(missing_ok=True)
        beside.unlink(missing_ok=True)


def _fill(tar: tarfile.TarFile, files: Mapping[str, Path], packages: Path) -> None:
    for folder in FOLDERS:
        entry = tarfile.TarInfo(folder)
        entry.type, entry.mode = tarfile.DIRTYPE, 0o1777 if folder == "tmp" else 0o755
        tar.addfile(entry)
    needed = {Path(path) for program in set(files.values()) for path in _libraries(program, packages)}
    libraries = {str(path).removeprefix(str(packages)).lstrip("/"): path for path in sorted(needed)}
    for place, source in {**libraries, **files}.items():
        entry = tarfile.TarInfo(place)
        entry.mode, entry.size = 0o755, os.stat(source).st_size
        with open(source, "rb") as file:
            tar.addfile(entry, file)


def _libraries(program: Path, packages: Path) -> list[str]:
    """What a program needs that is not static, such as Debian's etcd: its libraries and their loader."""
    env = {**os.environ, "LD_LIBRARY_PATH": os.pathsep.join(map(str, packages.glob("usr/lib/*-linux-gnu*")))}
    done = subprocess.run(["ldd", str(program)], env=env, capture_output=True, text=True, check=False)
    return [*_loader(program), *(word for word in done.stdout.split() if word.startswith("/"))]


def _loader(program: Path) -> list[str]:
    """The loader that a 64-bit ELF file names. A position-independent Go program has one, although ldd lists none."""
    with program.open("rb") as file:
        table, size, count = struct.unpack("<32xQ14xHH", file.read(58))
        for number in range(count):
            file.seek(table + number * size)
            kind, offset, length = struct.unpack("<I4xQ16xQ", file.read(40))
            if kind == PT_INTERP:
                file.seek(offset)
                return [file.read(length).rstrip(b"\0").decode()]
    return []


def _describe(tar: tarfile.TarFile, reference: str, program: str, layer: str, size: int) -> None:
    """Add the configuration, the manifest and the index, as the OCI image specification has them."""
    system = {"architecture": ARCHITECTURES.get(platform.machine(), platform.machine()), "os": "linux"}
    run = {"Env": [f"PATH=/{PLACE}:/usr/bin:/bin"], "Entrypoint": [f"/{PLACE}/{program}"]}
    root = {"type": "layers", "diff_ids": [f"sha256:{layer}"]}
    config = _blob(tar, "application/vnd.oci.image.config.v1+json", {**system, "config": run, "rootfs": root})
    kind = "application/vnd.oci.image.manifest.v1+json"
    layers = [{"mediaType": "application/vnd.oci.image.layer.v1.tar", "digest": f"sha256:{layer}", "size": size}]
    manifest = _blob(tar, kind, {"schemaVersion": 2, "mediaType": kind, "config": config, "layers": layers})
    names = {"io.containerd.image.name": reference, "org.opencontainers.image.ref.name": reference.partition(":")[2]}
    index = {"schemaVersion": 2, "manifests": [{**manifest, "annotations": names, "platform": system}]}
    _add(tar, "index.json", json.dumps(index).encode())
    _add(tar, "oci-layout", b'{"imageLayoutVersion": "1.0.0"}')


def _blob(tar: tarfile.TarFile, kind: str, content: dict[str, Any]) -> dict[str, Any]:
    data = json.dumps(content).encode()
    digest = hashlib.sha256(data).hexdigest()
    _add(tar, f"blobs/sha256/{digest}", data)
    return {"mediaType": kind, "digest": f"sha256:{digest}", "size": len(data)}


def _add(tar: tarfile.TarFile, name: str, data: bytes) -> None:
    entry = tarfile.TarInfo(name)
    entry.size = len(data)
    tar.addfile(entry, io.BytesIO(data))
