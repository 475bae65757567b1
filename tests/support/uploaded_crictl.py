"""A plan that uploads crictl."""

from __future__ import annotations

from dataclasses import replace

from tests.support.healthy_cluster import BOUND

UPLOADS = replace(BOUND, crictl_sha256="ab" * 32)
