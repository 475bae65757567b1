"""Another /etc/fstab and mount table for the directories of this machine."""

from runbook.hosts.programs import mounts


def unmounted_here(monkeypatch, scratch, point, options="nofail"):
    """Put a disk at ``point`` that is not mounted. Return the file that stands for the mount table."""
    root = scratch / "root"
    for name, text in (("etc/fstab", f"nas:/etcd {point} nfs {options} 0 0\n"), ("proc/self/mountinfo", "")):
        (root / name).parent.mkdir(parents=True)
        (root / name).write_text(text)
    for script in ("ABOVE_OR_BELOW_SCRIPT", "ABOVE_SCRIPT"):
        monkeypatch.setattr(mounts, script, getattr(mounts, script).replace("root=''", f"root='{root}'"))
    return root / "proc/self/mountinfo"
