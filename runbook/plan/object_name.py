"""Parse the names of Kubernetes objects as people type them. Every option, URL and plan key with one is read here.

``runbook.snapshots.etcd_files.format.object_names`` compares a parsed name with the keys in etcd.
"""

import re
from collections.abc import Sequence
from dataclasses import dataclass, replace
from functools import cached_property

from runbook.plan import kinds

OBJECT_NAME_FORMS = "KIND/NAMESPACE/NAME, KIND/NAME, a whole KIND, /KEY or /PREFIX/"
_KIND = r"[A-Za-z][A-Za-z0-9.-]*"
_OBJECT = re.compile(rf"{_KIND}(/[^/\s]+){{0,2}}")
_NAMESPACE_OPTION = re.compile(r"(?:^|[\s+]+)(?:-n[\s+=]*|--namespace[\s+=]+)([^\s+]+)")
"""kubectl's option. In a URL, a space is often written as +."""
_NAMESPACE = re.compile(r"[a-z0-9-]+")
_VERSION = re.compile(r"v\d+((alpha|beta)\d+)?(\.|$)")


@dataclass(frozen=True)
class ObjectName:
    """One object, all objects of a kind (no ``name``), or a ``key`` of etcd, which is a prefix if it ends with /.

    ``kind`` and ``group`` are as typed, in lower case. ``namespace`` was part of the name. ``namespace_option`` was
    given with ``-n``, which does not apply to objects without a namespace, as in kubectl.
    """

    kind: str = ""
    group: str = ""
    namespace: str = ""
    name: str = ""
    namespace_option: str = ""
    key: str = ""

    def __str__(self) -> str:
        kind_and_group = ".".join(filter(None, (self.kind, self.group)))
        path = "/".join(filter(None, (kind_and_group, self.namespace, self.name)))
        return (self.key or path) + (f" -n {self.namespace_option}" if self.namespace_option else "")

    @property
    def is_single(self) -> bool:
        """True if this names one object or key."""
        return bool(self.name) or (bool(self.key) and not self.key.endswith("/"))

    @cached_property
    def possible_groups(self) -> tuple[str, ...]:
        """What the typed group may mean: kubectl also takes a version before it, as in ``deployments.v1.apps``."""
        version = _VERSION.match(self.group)
        return (self.group, self.group[version.end() :]) if version else (self.group,)

    @cached_property
    def built_in_kind(self) -> str:
        """The built-in kind that this means, by its name in etcd; "" for a custom resource."""
        is_kubernetes_group = "." not in self.possible_groups[-1] or self.possible_groups[-1].endswith(".k8s.io")
        return kinds.find_built_in(self.kind) if is_kubernetes_group and not self.key else ""

    @property
    def lacks_namespace(self) -> bool:
        """True for an object without a namespace, if its built-in kind has them."""
        if not self.name or self.namespace or self.namespace_option:
            return False
        return self.built_in_kind in kinds.NAMESPACED

    @property
    def fault(self) -> str | None:
        """Why no built-in object can have this name, as the rest of a sentence after it; None if one can.

        A custom resource may have the kind of a built-in one and another scope, as Longhorn's nodes do. So data, where
        there is any, is asked first.
        """
        if self.lacks_namespace:
            return f"has no namespace; write {replace(self, namespace='NAMESPACE')}, or {self} -n NAMESPACE"
        if self.namespace and self.built_in_kind in kinds.CLUSTER_WIDE:
            return f"has a namespace, but {self.built_in_kind} have none; write {replace(self, namespace='')}"
        if self.namespace and not _NAMESPACE.fullmatch(self.namespace):
            return "has an invalid namespace; allowed are a-z, 0-9 and -"
        if self.built_in_kind and "*" in self.name and self.built_in_kind not in kinds.FREELY_NAMED:
            return "has a wildcard; name one object, or the whole kind"
        if self.built_in_kind and self.name != self.name.lower() and self.built_in_kind not in kinds.FREELY_NAMED:
            return f"has capital letters; write {replace(self, name=self.name.lower())}"
        return None


def parse_object(text: str, namespace_option: str = "") -> ObjectName:
    """Parse one name, such as ``deployment/shop/web``, ``deploy/web -n shop``, ``deploy web`` or ``configmaps``.

    ``namespace_option`` is the value of the command's own ``-n``. Raises ValueError; its message continues a sentence
    after the text.
    """
    if not text.isprintable():
        raise ValueError("contains a control character")
    if re.fullmatch(r"/\S+", text):
        return ObjectName(key=text, namespace_option=namespace_option)
    inline_namespaces = _NAMESPACE_OPTION.findall(text)
    path = _NAMESPACE_OPTION.sub("", text).strip()
    path = re.sub(rf"^({_KIND})[ +]+(?=[^/\s]+$)", r"\1/", path)
    if not _OBJECT.fullmatch(path):
        raise ValueError(f"is not {OBJECT_NAME_FORMS}")
    if not all(map(_NAMESPACE.fullmatch, inline_namespaces)):
        raise ValueError("has an invalid namespace; allowed are a-z, 0-9 and -")
    kind_and_group, *name_parts = path.split("/")
    kind, _, group = kind_and_group.lower().partition(".")
    name = name_parts[-1] if name_parts else ""
    namespace = name_parts[0] if len(name_parts) == 2 else ""
    namespaces = list(dict.fromkeys(filter(None, (namespace, *inline_namespaces, namespace_option))))
    if len(namespaces) > 1:
        raise ValueError(f"has two namespaces, {namespaces[0]} and {namespaces[1]}")
    parsed = ObjectName(kind, group, namespace, name)
    if namespace or not namespaces or parsed.built_in_kind in kinds.CLUSTER_WIDE:
        return parsed
    return replace(parsed, namespace_option=namespaces[0])


def parse_objects(arguments: Sequence[str], namespace_option: str = "") -> tuple[ObjectName, ...]:
    """Parse a command's arguments. As in kubectl, they may be ``KIND,KIND``, or ``KIND NAME NAME``.

    Raises ValueError with a whole sentence.
    """
    if len(arguments) > 1 and not any("/" in word or " " in word for word in arguments):
        arguments = [f"{kind}/{name}" for kind in arguments[0].split(",") for name in arguments[1:]]
    words = []
    for argument in arguments:
        words += [argument] if "/" in argument else argument.split(",")
    parsed_names = []
    for word in words:
        try:
            parsed_names.append(parse_object(word, namespace_option))
        except ValueError as error:
            raise ValueError(f"the object {word!r} {error}") from None
    return tuple(parsed_names)


def secret_path(text: str) -> str:
    """Return NAMESPACE/NAME of the Secret that a plan names; the text itself if it names none."""
    if text.count("/") == 1 and " " not in text:  # also if the namespace is called "secret"
        return text
    for candidate in (text, f"secret/{text}"):
        parsed = _parse_single_object(candidate)
        if parsed and parsed.built_in_kind == "secrets" and not parsed.lacks_namespace:
            return f"{parsed.namespace or parsed.namespace_option}/{parsed.name}"
    return text


def rbac_path(text: str) -> str:
    """Return KIND/[NAMESPACE/]NAME with the kind in the singular; the text itself if it names no role or binding."""
    parsed = _parse_single_object(text)
    if not parsed or parsed.built_in_kind not in ("clusterroles", "clusterrolebindings", "roles", "rolebindings"):
        return text
    kind = parsed.built_in_kind.removesuffix("s")
    namespace = parsed.namespace or parsed.namespace_option
    return "/".join(filter(None, (kind, namespace, parsed.name)))


def _parse_single_object(text: str) -> ObjectName | None:
    try:
        parsed = parse_object(text)
    except ValueError:
        return None
    return parsed if parsed.name else None
