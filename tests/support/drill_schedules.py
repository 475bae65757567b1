"""The settings of a drill that is scheduled as a pod."""

from typing import Any

POD: dict[str, Any] = {
    "store": {"url": "s3://backups/prod"},
    "evidence": {"sign": "/etc/runbook/keys/sign"},
    "schedule": {"image": "registry.internal/runbook:0.2.0", "secret": "store", "keys": "drill-keys"},
}
