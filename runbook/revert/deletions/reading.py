"""Read the objects of a source. What this machine cannot decrypt or decode, the API server may still have."""

import contextlib
import json
from collections.abc import Iterator
from functools import cached_property

from runbook.base.errors import Refused
from runbook.base.untrusted import ParseError
from runbook.plan.step import Command, Target
from runbook.revert.apply import cluster_objects
from runbook.revert.deletions.selection import definition_key, read_or_empty
from runbook.revert.parcel.item import kind_with_group
from runbook.revert.parcel.parcel import compact_json
from runbook.snapshots.etcd_files.format.object_names import kind_of, parts_of
from runbook.snapshots.etcd_files.objects.cleaning import field_at
from runbook.snapshots.etcd_files.objects.decoding import Decoded, Json
from runbook.snapshots.etcd_files.objects.index import Index
from runbook.snapshots.etcd_files.objects.order import DEFINITIONS, Wave, wave_of

_DEFINITIONS = cluster_objects.Resource(DEFINITIONS, "apiextensions.k8s.io/v1")


class ObjectReader:
    """Only the API server can ask a KMS plugin. It lists an old revision until etcd compacts that."""

    def __init__(self, ask: cluster_objects.Ask, target: Target) -> None:
        self._ask = ask
        self._target = target
        self._lists: dict[tuple[str, str, int], dict[str, str]] = {}
        self._definitions: dict[str, Json] = {}

    def object(self, index: Index, key: bytes) -> Decoded:
        """Return a live key's object. Raises Refused."""
        try:
            decoded = index.object(key)
        except Refused:
            if through_api := self._read_through_api(index, key):
                return through_api
            raise
        self._complete(key, decoded)
        if decoded.unknown:
            return self._read_through_api(index, key) or decoded
        return self._as_served(index, key, decoded)

    def current(self, path: str) -> Json:
        """Return an object that the cluster has now; {} if it does not show one."""
        arguments = (*cluster_objects.kubectl(self._target), "get", "--raw", path)
        with contextlib.suppress(ParseError, ValueError, TypeError):
            result = self._ask(Command(arguments, self._target.plan.timeouts.command, changes=False, large_output=True))
            return dict(json.loads(cluster_objects.require_output(result)))
        return {}

    def _as_served(self, index: Index, key: bytes, decoded: Decoded) -> Decoded:
        """Return the object in an API version that is still served, if it can be converted.

        An object is stored in the version of its last write. The API server may still read that version, but no longer
        serve it.
        """
        kind = kind_of(key)
        stored = decoded.body.get("apiVersion")
        if not (isinstance(stored, str) and isinstance(decoded.body.get("kind"), str)):
            return decoded
        group, _, version = stored.rpartition("/")
        if wave_of(kind) is not Wave.CUSTOM:
            is_stable = "alpha" not in version and "beta" not in version
            if is_stable:
                return decoded
            return self._read_through_api(index, key) or decoded
        resource = self._served.get(kind_with_group(decoded.body))
        if resource and resource.api_version == stored:
            return decoded
        spec = self._definition(index, kind).get("spec") or {}
        served = [candidate for candidate in spec.get("versions") or () if candidate.get("served")]
        if not served or any(candidate["name"] == version for candidate in served):
            return decoded
        if converted := self._read_through_api(index, key):
            return converted
        if field_at(spec, ("conversion", "strategy")) != "Webhook":  # the API server would change nothing else either
            best = next((candidate for candidate in served if candidate.get("storage")), served[0])
            decoded.body["apiVersion"] = f"{group}/{best['name']}"
        return decoded

    def _definition(self, index: Index, kind: str) -> Json:
        if kind not in self._definitions:
            self._definitions[kind] = self.current(_DEFINITIONS.path("", kind))
        if not self._definitions[kind].get("spec"):
            self._definitions[kind] = read_or_empty(self.object, index, definition_key(kind))
        return self._definitions[kind]

    def _complete(self, key: bytes, decoded: Decoded) -> None:
        """Fill in a missing ``kind`` or ``apiVersion`` from the key.

        An API server does the same if somebody has put JSON without a kind into etcd.
        """
        if "kind" not in decoded.body or "apiVersion" not in decoded.body:
            for kind, resource in self._served.items():
                if resource.in_etcd == kind_of(key):
                    decoded.body = {"apiVersion": resource.api_version, "kind": kind.partition(".")[0], **decoded.body}

    def _read_through_api(self, index: Index, key: bytes) -> Decoded | None:
        kind, namespace, name = parts_of(key)
        list_key = (kind, namespace, index.revision)
        if list_key not in self._lists:
            self._lists[list_key] = dict(self._list_at_revision(*list_key))
        body = json.loads(self._lists[list_key].get(name, "null"))
        changed, _ = index.read_stored(key)  # a snapshot's revision may mean something else to this cluster
        return Decoded(body) if body and body["metadata"].get("resourceVersion") == str(changed) else None

    def _list_at_revision(self, kind: str, namespace: str, revision: int) -> Iterator[tuple[str, str]]:
        with contextlib.suppress(ParseError):
            for resource in (served for served in self._served.values() if served.in_etcd == kind):
                for body in cluster_objects.list_objects(self._ask, self._target, resource.path(namespace), revision):
                    yield body["metadata"]["name"], compact_json(body)

    @cached_property
    def _served(self) -> dict[str, cluster_objects.Resource]:
        with contextlib.suppress(ParseError):
            return cluster_objects.parse_objects(
                cluster_objects.require_output(self._ask(cluster_objects.look_first(self._target, ())))
            ).served
        return {}
