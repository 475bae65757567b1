"""Install the stand-ins of `guest/` where a host can run them."""

import shutil
from pathlib import Path

import yaml

STAND_INS = {
    "init": "init.main",
    "kubelet": "kubelet.main",
    "crictl": "crictl.main",
    "systemctl": "systemctl.main",
    "journalctl": "systemctl.journalctl",
    "kube-apiserver": "apiserver.main",
    "kube-scheduler": "controllers.scheduler",
    "kube-controller-manager": "controllers.controller_manager",
}
GUEST_MODULES = (
    "kernel", "wire", "runtime", "init", "kubelet", "node", "podwatch", "kubeapi", "kubeobjects", "jsonhttp", "etcdkv",
    "apiserver", "apiwatch", "bodies", "controllers", "crictl", "services", "systemctl",
)  # fmt: skip
PYTHON_CHECK = "import sys, ssl, json, ctypes; sys.exit(sys.version_info < (3, 9))"
"""A Python that ends this program with 0 can run the stand-ins."""


def write_library(library: Path) -> None:
    """Copy the modules that the stand-ins import."""
    (library / "runbook/lab/guest").mkdir(parents=True)
    source = Path(__file__).parent / "guest"
    for package in ("runbook", "runbook/lab", "runbook/lab/guest"):
        (library / package / "__init__.py").touch()
    for module in GUEST_MODULES:
        shutil.copyfile(source / f"{module}.py", library / "runbook/lab/guest" / f"{module}.py")
    # The only library outside Python's own: the kubelet has to read any YAML that a person may write.
    yaml_package = Path(yaml.__file__).parent
    shutil.copytree(yaml_package, library / "yaml", ignore=shutil.ignore_patterns("*.so", "__pycache__"))


def write_programs(folder: Path, python: str, library: str) -> None:
    """Write a program for each stand-in. `python` and `library` are paths as the host sees them."""
    for name, entry in STAND_INS.items():
        module, function = entry.split(".")
        code = (
            f'import sys\n\nsys.path.insert(0, "{library}")\n'
            f"from runbook.lab.guest.{module} import {function} as main\n\n"
        )
        path = folder / name
        path.write_text(f"#!{python} -IS\n{code}sys.exit(main(sys.argv[1:]))\n")
        path.chmod(0o755)
