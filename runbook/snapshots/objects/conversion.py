"""Convert the two kinds that may be stored as v1beta1, although no API server has served that version since 1.22.

Source: k8s.io/apiextensions-apiserver, pkg/apis/apiextensions/v1/conversion.go.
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


def served(body: dict[str, Any]) -> dict[str, Any]:
    """Convert an object in place, and return it."""
    if body.get("apiVersion") == "apiregistration.k8s.io/v1beta1":
        body["apiVersion"] = "apiregistration.k8s.io/v1"
    elif body.get("apiVersion") == "apiextensions.k8s.io/v1beta1":
        body["apiVersion"] = "apiextensions.k8s.io/v1"
        _definition(body["spec"])
    return body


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
