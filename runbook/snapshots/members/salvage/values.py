"""Values stay in the unnamed files that they were read into. Only their places are in memory."""

import hashlib
import os
from dataclasses import dataclass, field


@dataclass(frozen=True, slots=True)
class Value:
    """Two values are equal if content and lease are."""

    digest: bytes
    lease: int
    file: int = field(compare=False)
    offset: int = field(compare=False)
    size: int = field(compare=False)

    @classmethod
    def from_content(cls, content: bytes, lease: int, file: int, offset: int) -> Value:
        """Return the value with this content, which a file has at ``offset``."""
        return cls(hashlib.sha256(content).digest()[:16], lease, file, offset, len(content))

    def read(self) -> bytes:
        """Return the content. Raises OSError."""
        return os.pread(self.file, self.size, self.offset)
