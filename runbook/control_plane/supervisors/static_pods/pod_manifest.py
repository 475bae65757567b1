"""Static pod manifests such as etcd.yaml and kube-apiserver.yaml, as typed data, from every form that YAML allows.

This is the only parser of manifests: every check and every command takes flags, paths and names from here.
"""

import posixpath
import re
from collections.abc import Mapping
from dataclasses import dataclass, field
from functools import cached_property, lru_cache

from runbook.base.untrusted import ParseError, Untrusted, brief, from_yaml
from runbook.control_plane.supervisors.flags import (
    MAX_WORD_LENGTH,
    ParsedSettings,
    Word,
    api_address,
    parse_etcd_settings,
    parse_kubernetes_settings,
)
from runbook.hosts.programs.host_config import Setting
from runbook.plan.host_paths import is_within, separate_wal_dir
from runbook.plan.plan import ApiServer
from runbook.plan.services import COMPONENTS

__all__ = ["Container", "Mount", "ReferencedValues", "StaticPod", "parse_manifest"]

YAML_TRUE = ("true", "yes", "on", "y")
"""How YAML writes true, in lower case."""
SHELLS = ("sh", "bash", "ash", "dash", "ksh", "zsh", "busybox", "hush")


@dataclass(frozen=True)
class ReferencedValues:
    """What manifests refer to, as read on their host.

    ``config`` is the text of etcd's configuration file. ``variables`` are those that the kubelet fills in, each as
    container, name and value.
    """

    config: str | None = None
    variables: tuple[tuple[str, str, str], ...] = ()


NOT_READ = ReferencedValues()


@dataclass(frozen=True)
class Mount:
    """A volume mount. ``unresolved``: a reference in the sub path that only the kubelet can resolve."""

    path: str
    volume: str
    sub_path: str = ""
    unresolved: str = ""
    read_only: bool = False


@dataclass(frozen=True)
class Container:
    """One container of the pod.

    ``words`` are its command and arguments, with references to its own variables resolved. ``has_command`` is False if
    the image's entry point decides what runs. ``has_env_from`` is True if variables come from elsewhere (envFrom).
    """

    name: str
    image: str
    words: tuple[Word, ...]
    has_command: bool
    variables: Mapping[str, Word]
    has_env_from: bool
    mounts: tuple[Mount, ...]
    run_as_user: int | None
    run_as_group: int | None = None
    working_dir: str = ""
    hooks: tuple[str, ...] = ()
    """Lifecycle hooks that run a command in the container: postStart, preStop."""
    referenced: ReferencedValues = NOT_READ
    field_ref_variables: tuple[str, ...] = ()
    """The variables that the kubelet takes from the pod's own fields, such as its address (``fieldRef``)."""
    has_dac_override: bool = True
    """Whether it keeps the capability with which root overrides permissions."""

    @property
    def command(self) -> tuple[str, ...]:
        """Its command and arguments."""
        return tuple(word.text for word in self.words)

    @property
    def program(self) -> str:
        """The program's base name; "" if the image's entry point decides."""
        if not self.words or (not self.has_command and self.words[0].text.startswith("-")):
            return ""
        return posixpath.basename(self.words[0].text)

    @property
    def shell(self) -> str:
        """The shell that it runs, as written; "" if it runs none."""
        return self.words[0].text if self.program in SHELLS else ""

    @property
    def version(self) -> str:
        """The image's tag without a leading v, such as ``3.5.16-0``; "" if the image has none."""
        base = posixpath.basename(self.image).partition("@")[0]
        return base.partition(":")[2].removeprefix("v")

    @cached_property
    def settings(self) -> ParsedSettings:
        """The program's settings, from the command line and, for etcd, from the environment."""
        words = self.words[1:] if self.program else self.words
        if self.runs("etcd"):
            return parse_etcd_settings(words, self.variables, self.referenced.config, self.version)
        return parse_kubernetes_settings(words, self.program or self.name)

    def runs(self, program: str) -> bool:
        """Return True if the container runs this program, directly or through a shell.

        The program is recognised by the container's name, command or image.
        """
        image = posixpath.basename(self.image).partition("@")[0].partition(":")[0]
        if program in (self.name, self.program, image):
            return True
        pattern = rf"(^|[\s/;&|(]){re.escape(program)}([\s;&|)]|$)"
        return bool(self.shell) and any(re.search(pattern, word.text) for word in self.words[1:])


@dataclass(frozen=True)
class StaticPod:
    """A static pod.

    ``volumes`` has host paths only: volume name → (path on the host, hostPath's type). ``other_volumes`` has all other
    volumes: name → kind (``emptyDir``). ``init_containers`` are the init containers, which run at each start.
    """

    name: str
    namespace: str
    containers: tuple[Container, ...]
    volumes: dict[str, tuple[str, str]]
    run_as_user: int | None
    run_as_group: int | None = None
    labels: Mapping[str, str] = field(default_factory=dict)
    other_volumes: Mapping[str, str] = field(default_factory=dict)
    init_containers: tuple[Container, ...] = ()
    further_groups: tuple[str, ...] = ()

    @cached_property
    def main(self) -> Container:
        """The container that runs the component, wherever it is in the list; the first if none does."""
        named = [container for container in self.containers if container.program in COMPONENTS]
        likely = [container for container in self.containers if any(container.runs(program) for program in COMPONENTS)]
        return (named or likely or list(self.containers))[0]

    @property
    def container_name(self) -> str:
        """The main container's name."""
        return self.main.name

    @property
    def command(self) -> tuple[str, ...]:
        """The main container's command and arguments."""
        return self.main.command

    @property
    def settings(self) -> Mapping[str, Setting]:
        """The main container's settings by flag name, in whatever form each is written."""
        return self.main.settings.by_name

    @property
    def image(self) -> str:
        """The main container's image."""
        return self.main.image

    def flag(self, name: str, default: str = "") -> str:
        """Return one setting of the main container."""
        setting = self.settings.get(name)
        return setting.value if setting else default

    def urls(self, name: str) -> tuple[str, ...]:
        """Return a setting that is a list of URLs."""
        return tuple(url.strip() for url in self.flag(name).split(",") if url.strip())

    def runs(self, program: str) -> bool:
        """Return True if one of the pod's containers runs this program."""
        return any(container.runs(program) for container in self.containers)

    def on_host(self, path: str) -> str | None:
        """Return the host path of a path in the main container; None if no host path is mounted there.

        The longest matching mount path wins, as in the container.
        """
        path = posixpath.normpath(posixpath.join(self.main.working_dir, path))
        mount = self._mount(path)
        if mount is None or mount.volume not in self.volumes or mount.unresolved:
            return None
        inside = posixpath.relpath(path, posixpath.normpath(mount.path))
        return posixpath.normpath(posixpath.join(self.volumes[mount.volume][0], mount.sub_path, inside))

    def is_mounted(self, path: str) -> bool:
        """Return True if a path of the main container is in a volume of any kind."""
        return self._mount(posixpath.normpath(posixpath.join(self.main.working_dir, path))) is not None

    def is_read_only(self, path: str) -> bool:
        """Return True if a path of the main container is in a volume that is mounted with ``readOnly``."""
        mount = self._mount(posixpath.normpath(posixpath.join(self.main.working_dir, path)))
        return bool(mount and mount.read_only)

    def _mount(self, path: str) -> Mount | None:
        for mount in sorted(self.main.mounts, key=lambda mount: -len(posixpath.normpath(mount.path))):
            mount_path = posixpath.normpath(mount.path)
            if path == mount_path or path.startswith(mount_path.rstrip("/") + "/"):
                return mount
        return None

    def host_mounts(self) -> list[tuple[str, str]]:
        """Return each mount of a host path in the main container: its path there, and on the host."""
        known = [mount for mount in self.main.mounts if mount.volume in self.volumes and not mount.unresolved]
        return [
            (mount.path, posixpath.normpath(posixpath.join(self.volumes[mount.volume][0], mount.sub_path)))
            for mount in known
        ]

    def writes_to(self, container: Container, directory: str) -> bool:
        """Return True if the container can write to a host directory, to a part of it, or to one that contains it."""
        for mount in container.mounts:
            if mount.volume in self.volumes and not mount.read_only:
                sub_path = "" if mount.unresolved else mount.sub_path
                host_path = posixpath.normpath(posixpath.join(self.volumes[mount.volume][0], sub_path))
                if is_within(directory, host_path) or is_within(host_path, directory):
                    return True
        return False

    def describe_volume_at(self, path: str) -> str:
        """Describe the volume at a path of the main container, for a message, such as ``no volume``."""
        mount = self._mount(posixpath.normpath(posixpath.join(self.main.working_dir, path)))
        if mount is None:
            return "no volume"
        if mount.unresolved:
            return f"a sub path with {mount.unresolved}, a reference that only the kubelet can resolve"
        return f"the volume {mount.volume} ({self.other_volumes.get(mount.volume, 'hostPath')})"

    def mounts_below(self, path: str) -> tuple[str, ...]:
        """Return the mounts inside a directory of the main container; they hide its content."""
        prefix = posixpath.normpath(posixpath.join(self.main.working_dir, path)).rstrip("/") + "/"
        return tuple(mount.path for mount in self.main.mounts if posixpath.normpath(mount.path).startswith(prefix))

    @property
    def config_file(self) -> str | None:
        """The host path of etcd's configuration file; "" if it has none, None if no host path is mounted there."""
        setting = self.settings.get("config-file")
        if setting is None:
            return ""
        return None if setting.unresolved else self.on_host(setting.value)

    @property
    def wanted_variables(self) -> tuple[str, ...]:
        """The main container's variables that only the host knows, if a setting or a mount depends on one."""
        depends = any(setting.unresolved for setting in self.settings.values()) or any(
            mount.unresolved for mount in self.main.mounts
        )
        return self.main.field_ref_variables if depends else ()

    @property
    def api_server(self) -> ApiServer | None:
        """Where an API server listens; None if its flags do not say so in a valid way."""
        return api_address(self.settings)

    @property
    def data_dir(self) -> str | None:
        """The host directory of etcd's ``--data-dir``; None if the flag or its mount is missing."""
        path = self.flag("data-dir")
        return self.on_host(path) if path else None

    @property
    def wal_dir(self) -> str | None:
        """The host directory of ``--wal-dir``; "" if the flag is missing, None if its mount is."""
        if not self.flag("wal-dir"):
            return ""
        path = self.on_host(self.flag("wal-dir"))
        return path and separate_wal_dir(self.data_dir or "", path)

    @property
    def user(self) -> int | None:
        """The numeric user, if the manifest names one. kubeadm's names none, which means root."""
        return self.main.run_as_user if self.main.run_as_user is not None else self.run_as_user

    @property
    def group(self) -> int | None:
        """The numeric group, if the manifest names one."""
        return self.main.run_as_group if self.main.run_as_group is not None else self.run_as_group

    @property
    def version(self) -> str:
        """The main container's version."""
        return self.main.version


@lru_cache(maxsize=64)
def parse_manifest(text: str, referenced: ReferencedValues = NOT_READ) -> StaticPod:
    """Parse a static pod manifest, YAML or JSON. Raises ParseError if the kubelet would not find a pod in it.

    Cached, because several checks parse the same few texts and YAML is slow.
    """
    document = Untrusted(from_yaml(text), "manifest")
    if document.text("kind", "") != "Pod":
        raise ParseError(f"kind is {brief(repr(document.text('kind', '')))}, not Pod")
    metadata = document.child("metadata")
    spec = document.child("spec")
    containers = tuple(_parse_container(container, referenced) for container in spec.children("containers"))
    if not containers:
        raise ParseError("the pod has no containers (spec.containers)")
    return StaticPod(
        name=metadata.text("name"),
        namespace=metadata.text("namespace", "default") or "default",
        containers=containers,
        volumes=_host_path_volumes(spec),
        run_as_user=_security_id(spec, "runAsUser"),
        run_as_group=_security_id(spec, "runAsGroup"),
        labels=_labels(metadata),
        other_volumes=_other_volumes(spec),
        init_containers=tuple(_parse_container(container, NOT_READ) for container in spec.children("initContainers")),
        further_groups=_further_groups(spec.optional_child("securityContext")),
    )


def _further_groups(security: Untrusted) -> tuple[str, ...]:
    groups = (*security.texts("supplementalGroups"), security.text("fsGroup", ""))
    return tuple(group for group in groups if group.isdecimal())


def _has_dac_override(security: Untrusted) -> bool:
    def has_override_in(key: str) -> bool:
        names = {name.upper().removeprefix("CAP_") for name in security.optional_child("capabilities").texts(key)}
        return bool(names & {"ALL", "DAC_OVERRIDE"})

    return security.text("privileged", "").lower() in YAML_TRUE or has_override_in("add") or not has_override_in("drop")


def _labels(metadata: Untrusted) -> dict[str, str]:
    labels = metadata.optional_child("labels")
    return {key: labels.text(key, "") for key in labels}


def _parse_container(container: Untrusted, referenced: ReferencedValues) -> Container:
    kubelet_values = {name: value for owner, name, value in referenced.variables if owner == container.text("name")}
    variables = _parse_variables(container, kubelet_values)
    command = container.texts("command")
    args = container.texts("args")
    return Container(
        name=container.text("name"),
        image=container.text("image", ""),
        words=tuple(expand(text, variables) for text in (*command, *args)),
        has_command=bool(command),
        variables=variables,
        has_env_from=bool(container.children("envFrom")),
        mounts=tuple(_mount(mount, variables) for mount in container.children("volumeMounts")),
        run_as_user=_security_id(container, "runAsUser"),
        run_as_group=_security_id(container, "runAsGroup"),
        working_dir=container.text("workingDir", ""),
        hooks=tuple(
            hook
            for hook in ("postStart", "preStop")
            if "exec" in container.optional_child("lifecycle").optional_child(hook)
        ),
        referenced=referenced,
        field_ref_variables=tuple(
            variable.text("name")
            for variable in container.children("env")
            if "fieldRef" in variable.optional_child("valueFrom")
        ),
        has_dac_override=_has_dac_override(container.optional_child("securityContext")),
    )


def _parse_variables(container: Untrusted, kubelet_values: Mapping[str, str]) -> dict[str, Word]:
    """Return the container's own variables; each may refer to earlier ones."""
    variables: dict[str, Word] = {}
    for variable in container.children("env"):
        name = variable.text("name")
        if "valueFrom" in variable:
            variables[name] = Word(kubelet_values[name]) if name in kubelet_values else Word("", f"valueFrom of {name}")
        else:
            variables[name] = expand(variable.text("value", ""), variables)
    return variables


def _mount(mount: Untrusted, variables: Mapping[str, Word]) -> Mount:
    sub_path = Word(mount.text("subPath", ""))
    if "subPathExpr" in mount:
        sub_path = expand(mount.text("subPathExpr"), variables)
    return Mount(
        mount.text("mountPath"),
        mount.text("name"),
        sub_path.text,
        sub_path.unresolved,
        mount.text("readOnly", "").lower() in YAML_TRUE,
    )


def _host_path_volumes(spec: Untrusted) -> dict[str, tuple[str, str]]:
    volumes = {}
    for volume in spec.children("volumes"):
        if "hostPath" in volume:
            host_path = volume.child("hostPath")
            volumes[volume.text("name")] = (host_path.text("path"), host_path.text("type", ""))
    return volumes


def _other_volumes(spec: Untrusted) -> dict[str, str]:
    kind_by_name = {}
    for volume in spec.children("volumes"):
        name = volume.text("name")
        kinds = [key for key in volume if key != "name" and key in volume]
        if "hostPath" not in kinds:
            kind_by_name[name] = kinds[0] if kinds else "emptyDir"
    return kind_by_name


def _security_id(owner: Untrusted, key: str) -> int | None:
    security = owner.optional_child("securityContext")
    return security.number(key) if key in security else None


# References ``$(NAME)``, as the kubelet resolves them (Kubernetes: ``third_party/forked/golang/expansion``).
def expand(text: str, variables: Mapping[str, Word]) -> Word:
    """Resolve every ``$(NAME)`` in a word; ``$$`` is a plain ``$``. Unknown references stay as written.

    Raises ParseError for a result that is unreasonably long.
    """
    pieces: list[str] = []  # joined at the end: a hostile word may be very long
    unresolved = ""
    position = 0
    end = 0
    length = 0
    while (dollar := text.find("$", position)) >= 0 and dollar + 1 < len(text):
        pieces.append(text[position:dollar])
        position = dollar
        if 0 <= end < position + 2:
            end = text.find(")", position + 2)
        if text[position + 1] == "$":
            pieces.append("$")
            position += 2
        elif text[position + 1] != "(" or end < 0:
            pieces.append(text[position : position + 2])
            position += 2
        else:
            word = variables.get(text[position + 2 : end])
            written = text[position : end + 1]
            position = end + 1
            if word is None or word.unresolved:
                pieces.append(written)
                unresolved = unresolved or written
            else:
                pieces.append(word.text)
            length += len(pieces[-1])
            if length > MAX_WORD_LENGTH:  # references may refer to references, each twice
                raise ParseError(f"an argument of the program is longer than {MAX_WORD_LENGTH} characters")
    return Word("".join((*pieces, text[position:])), unresolved)
