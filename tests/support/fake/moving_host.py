"""A host for ``strategy: new-directory``: etcd reads the directory that its manifest names, and links exist."""

import re
from typing import TYPE_CHECKING

from runbook.plan.plan import Node
from tests.support.fake.machine import FakeHost
from tests.support.fake.shell import Execution

if TYPE_CHECKING:
    from tests.support.fake.world import World

PLAIN, MOUNTED = "/var/lib/etcd", "/var/lib/disk"
"""Data directories: an ordinary one, and a mount point."""
LINK = "link to "
HOST_PATH = re.compile(r"\nspec:\n volumes:\n - hostPath:\n    path: (\S+)\n$")
HIDDEN = re.compile(r"/var/lib/\.[^/]+")


class MovingHost(FakeHost):
    """A link is a file with the text ``link to PATH``. Only hidden names in /var/lib can be links."""

    def __init__(self, world: World, node: Node) -> None:
        self.manifest = f"{node.paths.manifests}/etcd.yaml"
        super().__init__(world, node)
        self.hidden = "/var/lib"
        self.mounts = tuple(mount for mount in self.mounts if mount != PLAIN)
        self.put(
            self.manifest,
            f"{self.read(self.manifest)}\nspec:\n volumes:\n - hostPath:\n    path: {node.paths.data_dir}\n",
        )
        self.settled()

    @property
    def member(self) -> str:
        """The data that etcd.yaml names, or else its saved copy."""
        saved = [f"{run}/manifests/etcd.yaml" for run in self.children(self.node.paths.workspace)]
        named = (found[1] for path in (self.manifest, *saved) if (found := HOST_PATH.search(self.read(path) or "")))
        return f"{next(named, self.node.paths.data_dir)}/member"

    def bare(self, manifest: str) -> str:
        return HOST_PATH.sub("", manifest)

    def misplaced(self, *, restored: bool) -> list[str]:
        """Restored data has a new directory, and the old path is blocked. Old data has the old directory."""
        data = self.node.paths.data_dir
        blocker = self.read(f"{data}/member" if data == MOUNTED else data) or ""
        seen = (self.member != f"{data}/member", self.member.removesuffix("/member") in blocker)
        return [] if seen == (restored, restored) else [f"{self.name}: moved and blocked are {seen}"]

    def as_after_swap(self, new: list[str]) -> list[str]:
        """Give new paths the names that they have after a swap, so that the same rules judge them."""
        data, current = self.node.paths.data_dir, self.member.removesuffix("/member")
        new = [path for path in new if path != current and not path.startswith(self.member)]
        new = [path.replace("/var/lib/.", f"{data}/.") for path in new]
        kept = {path.partition(".new/")[0] for path in new if path.endswith(".discarded")}
        return [path for path in new if path.partition(".new")[0] not in kept]

    def will_move(self, source: str, dest: str) -> None:
        if self._mount(source) != self._mount(dest):
            self.world.violation(f"{self.name}: {source} moved to another file system: {dest}")
        super().will_move(source, dest)

    def _living(self, path: str) -> bool:
        blocker = path in self.member and self.read(path) is not None
        return not blocker and (super()._living(path) or f"{path}/member" == self.member)

    def _followed(self, word: str, *, last: bool = True) -> str:
        found = HIDDEN.search(word)
        if not found or (found.end() == len(word) and not last):
            return word
        text = super().read(found[0]) or ""
        return word.replace(found[0], text.removeprefix(LINK)) if text.startswith(LINK) else word

    def read(self, path: str) -> str | None:
        return super().read(self._followed(path, last=False))

    def glob(self, pattern: str) -> list[str]:
        if pattern.endswith("/member"):
            return [f"{path}/member" for path in self.glob(pattern.removesuffix("/member"))]
        return super().glob(self._followed(pattern, last=False))

    def program(self, argv: list[str], out: list[str], err: list[str]) -> Execution:
        if argv[0] != "sh":
            last = argv[0] not in ("rm", "mv", "ln", "rmdir") and "-L" not in argv
            argv = [self._followed(word, last=last) for word in argv]
        return super().program(argv, out, err)

    def _true(self, words: list[str]) -> bool:
        if words[0] == "-L":
            return (self.read(words[1]) or "").startswith(LINK)
        return super()._true([words[0], words[1].removesuffix("/"), *words[2:]])

    def _ln(self, argv: list[str], out: list[str], err: list[str]) -> Execution:
        if argv[1] != "-sT" or self.exists(argv[-1]):
            return (yield from super()._ln(argv, out, err))
        yield
        self.put(argv[-1], LINK + argv[-2])
        return 0

    def _run_mountpoint(self, argv: list[str], out: list[str], err: list[str]) -> Execution:
        yield from ()
        return int(argv[-1] not in self.mounts)
