"""The etcdctl and etcdutl that a backup plan uploads to hosts whose etcd image lacks them.

They are stored next to the snapshot while it is taken, and removed with it.
"""

import errno
import hashlib
import os
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

from runbook.base.errors import Refused, RepeatCommand
from runbook.hosts.programs.tools import ETCD_TOOLS, tools_in_directory
from runbook.plan.plan import Plan


@dataclass(frozen=True)
class LocalTool:
    """One tool on this machine; ``size`` in bytes."""

    name: str
    path: Path
    size: int
    sha256: str

    @property
    def argument(self) -> str:
        """The tool as an argument for the script on the host: ``NAME:SIZE:SHA256``."""
        return f"{self.name}:{self.size}:{self.sha256}"

    def chunks(self, size: int) -> Iterator[bytes]:
        """Yield exactly ``self.size`` bytes in chunks. Raises OSError, also if the file has become shorter."""
        left = self.size
        with self.path.open("rb") as file:
            while left and (chunk := file.read(min(size, left))):
                left -= len(chunk)
                yield chunk
        if left:
            raise OSError(errno.EIO, "the file became shorter after its checksum was calculated; is it being replaced?")


def read_uploads(plan: Plan) -> tuple[LocalTool, ...]:
    """Return the tools in ``spec.tools.upload``, () if it is empty. Raises Refused if one cannot be read."""
    if not plan.tools.upload:
        return ()
    return tuple(_read_tool(plan, plan.tools.upload / name) for name in upload_names(plan) if name in ETCD_TOOLS)


def upload_names(plan: Plan) -> tuple[str, ...]:
    """Return the tools in ``spec.tools.upload``; etcd's two if it has none, so that they are reported as missing."""
    if not plan.tools.upload:
        return ()
    return tools_in_directory(plan.tools.upload) or ETCD_TOOLS


def _read_tool(plan: Plan, path: Path) -> LocalTool:
    try:
        with path.open("rb") as file:
            size = os.fstat(file.fileno()).st_size
            return LocalTool(path.name, path, size, hashlib.file_digest(file, "sha256").hexdigest())
    except OSError as error:
        raise Refused(
            f"spec.tools.upload: {path}: {error.strerror}; put etcdctl and etcdutl, in the same version as the "
            f"cluster's etcd, into {path.parent}, or leave spec.tools.upload empty",
            reference="tools-upload-unreadable",
            facts="no host was asked, and no snapshot was taken",
            meaning="the previous snapshot is still the newest",
            next=(RepeatCommand.unchanged("once the problem is fixed"),),
        ) from error
