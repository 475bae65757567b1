"""Helm and kustomize, as conda-forge has built them."""

from pathlib import Path

from runbook.lab.programs import cache_dir, locked
from tools import condaforge

HELM = {
    3: condaforge.Package(
        "kubernetes-helm", "3.19.0", "h519d9b9_0", "fe3c66055645592d83f85603ad03392cb1df5fa205786f6b3dd5e8548009a899"
    ),
    4: condaforge.Package(
        "kubernetes-helm", "4.2.0", "h519d9b9_0", "3ffe57d53a8e727ac8c896efad0c2cd334bda2aa9d79332a0b63beccbbff693b"
    ),
}
KUSTOMIZE = condaforge.Package(
    "kustomize", "5.8.1", "ha8f183a_0", "be2209a7226f840c39efa6a794706dbabcea5638fa4c31c658b513a95d3c8856"
)


def provide(package: condaforge.Package, name: str) -> Path:
    """Return a program of the package, which is installed into the cache first if needed. Raises MissingProgram."""
    home = cache_dir() / f"{name}-{package.version}"
    with locked(home):
        if not (home / name).exists():
            condaforge.install(name, [package], [name], home, otherwise=f"put {name} into {home}")
    return home / name


def helm_program() -> Path:
    """Return the newest Helm."""
    return provide(HELM[max(HELM)], "helm")
