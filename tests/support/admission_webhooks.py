"""Admission webhooks as a snapshot stores them."""

from runbook.hosts.programs.admission import suspend_command

NAME = "check.example.com"
FAILURE = f'Error from server (InternalError): Internal error occurred: failed calling webhook "{NAME}": no endpoints'
SUSPEND = suspend_command("/etc/kubernetes/admin.conf", "validatingwebhookconfiguration/policy", [NAME])


def webhook(resource="pods", **more):
    service = {"service": {"namespace": "guard", "name": "hook"}}
    hook = {"name": NAME, "clientConfig": service, "rules": [{"apiGroups": [""], "resources": [resource]}], **more}
    kind = {"apiVersion": "admissionregistration.k8s.io/v1", "kind": "ValidatingWebhookConfiguration"}
    return {"validatingwebhookconfigurations/policy": {**kind, "metadata": {"name": "policy"}, "webhooks": [hook]}}
