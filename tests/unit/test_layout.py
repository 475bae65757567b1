"""Rules about the shape of the code that no linter holds."""

import ast
import re
import sys

from tests.support.source import PACKAGE, functions, modules


def test_the_top_directory_of_runbook_has_no_loose_modules() -> None:
    assert {path.name for path in PACKAGE.iterdir() if path.is_file()} == {"__init__.py", "__main__.py", "py.typed"}


def test_the_flow_of_a_restore_passes_at_most_six_parameters() -> None:
    for name, function in functions():
        taken = {arg.arg for arg in (*function.args.args, *function.args.kwonlyargs)} - {"self", "cls"}
        assert len(taken) <= 6 or not name.startswith(("engine/", "operate/", "revert/preparation/", "revert/view/")), (
            name,
            function.name,
        )


def test_a_host_of_the_lab_needs_only_the_standard_library_and_yaml() -> None:
    """The kubelet's stand-in must read any manifest that a person writes, so it has a real YAML parser."""
    imported = set()
    for name, tree in modules().items():
        for node in ast.walk(tree) if name.startswith("lab/guest/") else ():
            if isinstance(node, ast.Import):
                imported |= {(name, alias.name) for alias in node.names}
            elif isinstance(node, ast.ImportFrom) and not str(node.module).startswith("runbook.lab.guest"):
                imported.add((name, str(node.module)))
    others = {(name, module) for name, module in imported if module.partition(".")[0] not in sys.stdlib_module_names}
    assert others == {("lab/guest/kubelet.py", "yaml")}


POD_COMMAND = re.compile(r"^(crictl|etcd\.yaml)$|^crictl |\(crictl |/etcd\.yaml")
KNOW_STATIC_PODS = (
    *(
        "control_plane/supervisors/static_pods/",
        "control_plane/supervisors/kubeadm/",
        "restore/checks/static_pods/",
        "lab/",
        "drill/",
    ),
    # docs/dev/architecture.md says what these need them for. Add none.
    *(
        "hosts/programs/tools.py",
        "hosts/programs/find_tool.sh",
        "hosts/programs/run_tool.sh",
        "triage/plan_writing/",
        "control_plane/facts/discovering/",
        "triage/bug_report/",
    ),
    *(
        "repair/checks/",
        "control_plane/checks/scripts/",
        "restore/checks/preflight/etcd_tools.py",
        "restore/checks/preflight/snapshot_integrity.py",
    ),
    *("restore/checks/verify/workloads.py", "backup/member_choice.py"),
)


def test_only_their_supervisor_has_commands_for_static_pods() -> None:
    """A message may speak of etcd.yaml. A command that has it, or crictl, would fail under another supervisor."""
    found = set()
    for name, tree in modules().items():
        texts = (
            node.value for node in ast.walk(tree) if isinstance(node, ast.Constant) and isinstance(node.value, str)
        )
        found |= {name for text in texts if POD_COMMAND.search(text)}
    for path in PACKAGE.rglob("*.sh"):
        code = "\n".join(line for line in path.read_text().splitlines() if not line.lstrip().startswith("#"))
        if re.search(r"crictl(?!\.yaml)|[/$]etcd\.yaml|\.yaml\"? \]", code):
            found.add(path.relative_to(PACKAGE).as_posix())
    assert "control_plane/supervisors/static_pods/scripts/await_stopped.sh" in found
    assert sorted(name for name in found if not name.startswith(KNOW_STATIC_PODS)) == []
