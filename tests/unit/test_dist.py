"""The parts of `make dist` that need no download."""

import tarfile

from tests import dist


def test_the_source_archive_is_repacked_with_any_supported_python(tmp_path):
    (tmp_path / "tool").write_text("text")
    (tmp_path / "tool").chmod(0o700)
    with tarfile.open(tmp_path / "source.tar.gz", "w:gz") as archive:
        archive.add(tmp_path / "tool", "tool")
    dist.same_times(tmp_path / "source.tar.gz", 1000)
    with tarfile.open(tmp_path / "source.tar.gz") as archive:
        (entry,) = archive.getmembers()
        assert (entry.mtime, entry.mode, entry.uid, entry.uname) == (1000, 0o755, 0, "")
        assert archive.extractfile(entry).read() == b"text"
