"""Change a stored object as an API server does when it reads the object.

Two kinds may be stored as v1beta1, which no API server has served since 1.22 (k8s.io/apiextensions-apiserver,
pkg/apis/apiextensions/v1/conversion.go). Two others are stored without a default until their first update.
"""

from __future__ import annotations

import copy
from typing import Any

_PER_VERSION = {
    "validation": "schema",
    "subresources": "subresources",
    "additionalPrinterColumns": "additionalPrinterColumns",
    "selectableFields": "selectableFields",
}
"""v1beta1 has these once if they are the same in all versions."""


def convert(body: dict[str, Any]) -> None:
    """Convert an object in place."""
    if body.get("apiVersion") == "apiregistration.k8s.io/v1beta1":
        body["apiVersion"] = "apiregistration.k8s.io/v1"
    elif body.get("apiVersion") == "apiextensions.k8s.io/v1beta1":
        body["apiVersion"] = "apiextensions.k8s.io/v1"
        _definition(body["spec"])
    elif (body.get("apiVersion"), body.get("kind")) == ("v1", "PersistentVolumeClaim"):
        body.setdefault("status", {}).setdefault("phase", "Pending")
    elif (body.get("apiVersion"), body.get("kind")) == ("batch/v1", "Job"):
        labels = body.get("spec", {}).get("template", {}).get("metadata", {}).get("labels")
        if labels:
            body["metadata"].setdefault("labels", dict(labels))


def _definition(spec: dict[str, Any]) -> None:
    spec.pop("version", None)
    shared = {new: spec.pop(old) for old, new in _PER_VERSION.items() if old in spec}
    for version in spec["versions"]:
        version.update(copy.deepcopy(shared))
        for column in version.get("additionalPrinterColumns", ()):
            column["jsonPath"] = column.pop("JSONPath")
    if spec.pop("preserveUnknownFields", True):
        spec["preserveUnknownFields"] = True
    conversion = spec.get("conversion", {})
    for old, new in (("webhookClientConfig", "clientConfig"), ("conversionReviewVersions", "conversionReviewVersions")):
        if old in conversion:
            conversion.setdefault("webhook", {})[new] = conversion.pop(old)
