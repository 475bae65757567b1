"""A plan that uploads crictl."""

from dataclasses import replace

from tests.support.healthy_cluster import RUN_INPUTS

UPLOADS = replace(RUN_INPUTS, crictl_sha256="ab" * 32)
