"""The ten main stories. CI runs all of them, and docs/dev/testing.md lists them.

In each story, `you` type commands against a lab. `you.runbook("run", "plan.yaml", code=3)` types
`runbook run plan.yaml`, and fails unless the exit code is 3. Without `code`, the command must succeed.
etcd and the API servers then say what has really happened.
"""
