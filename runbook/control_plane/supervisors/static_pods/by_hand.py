"""Lines for a root shell that stop and start static pods, for a host on which a rollback cannot continue."""

from collections.abc import Sequence

from runbook.base.pasting import comment, format_word
from runbook.hosts import container_runtime
from runbook.plan import data_directories
from runbook.plan.services import API_SERVER, ETCD
from runbook.plan.step import Target


def _name_in_place(saved: str, copy: str) -> str:
    """Return the shell word for the name that a saved copy has in the kubelet's directory; see ``find_manifest.sh``."""
    return f'"$(grep -s . {saved}/.{copy}.name || echo {copy})"'


def stop(target: Target) -> Sequence[str]:
    """Return the lines that stop etcd and the API server, if their manifests are saved."""
    manifests = format_word(target.node.paths.manifests)
    run_dir = format_word(target.run_dir)
    files = [f"{name}.yaml" for name in (ETCD, API_SERVER) if target.runs_service(name)]
    saved = " ".join(f"{run_dir}/manifests/{file}" for file in files)
    in_place = f"{manifests}/{_name_in_place(f'{run_dir}/manifests', '$f')}"
    return [
        comment("it is fine if mv misses a file"),
        f"if ls {saved}; then mkdir -p {run_dir}/by-hand",
        f"  for f in {' '.join(files)}; do mv {in_place} {run_dir}/by-hand/; done",
        "else echo 'the saved manifests are missing: STOP, and change nothing on this host'; fi",
        *container_runtime.export_lines(target.node),
        comment("both must list nothing. Stop a container with `crictl stop ID`, and a pod with `crictl stopp ID`"),
        "crictl ps --name '^(etcd|kube-apiserver)$'",
        "crictl pods --state ready --name '^(etcd|kube-apiserver)-'",
    ]


def start(target: Target) -> Sequence[str]:
    """Return the lines of one command that puts all saved manifests back."""
    manifests = format_word(target.node.paths.manifests)
    run_dir = format_word(target.run_dir)
    copy = f'cp -a "$f" {manifests}/".${{f##*/}}" && sync -d {manifests}/".${{f##*/}}"'
    return [
        f"for f in {run_dir}/manifests/*.yaml; do {copy} &&",
        f"  to={_name_in_place(f'{run_dir}/manifests', '${f##*/}')} &&",
        '  if [ -e "${f%/*}/.${f##*/}.fenced" ]; then to=.$to.fenced; fi &&',
        f'  mv -T {manifests}/".${{f##*/}}" {manifests}/"$to"; done',
    ]


def follow_data(target: Target) -> str:
    """Return the command that makes the saved etcd.yaml name the data directory that exists.

    The run's name is nowhere else in the file, so removing it needs no parser. Putting it in is left to the person.
    """
    directory = data_directories.restored_data_dir(target)
    file = f"{target.run_dir}/manifests/etcd.yaml"
    new = format_word(directory)
    saved = format_word(file)
    remove = format_word(f"s/-{target.inputs.run}//")
    request = format_word(f"STOP: in {file}, set the hostPath of the data to {directory}; then type these lines again")
    return f"if [ ! -d {new} ]; then sed -i {remove} {saved}; else grep -qF {new} {saved} || ! echo {request}; fi"


def restore_manifests(target: Target, names: Sequence[str]) -> Sequence[str]:
    """Return for each manifest a line for a root shell that puts the saved copy back.

    The copy gets its name by a rename, so the kubelet never sees a partial file.
    """
    manifests = format_word(target.node.paths.manifests)
    saved = format_word(f"{target.run_dir}/manifests")
    lines = []
    for name in map(format_word, names):
        hidden = f"{manifests}/.{name}.{target.inputs.run}"
        lines.append(
            f"cp -a {saved}/{name} {hidden} && sync -d {hidden} && "
            f"mv -T {hidden} {manifests}/{_name_in_place(saved, name)} && sync -d {manifests}"
        )
    return lines
