"""After the restore, ask the API at the addresses that its clients use, such as a virtual IP or a load balancer."""

from collections.abc import Iterator, Mapping
from dataclasses import replace

from runbook.control_plane.checks.facts.host import API_URLS
from runbook.control_plane.checks.surveyed import Fact, Surveyed, on_api_hosts
from runbook.control_plane.facts.collecting import Collecting, Cost, Visit
from runbook.control_plane.facts.error_quotes import error_of, parse_failed_checks, summarize_failed_checks
from runbook.hosts.programs import clients
from runbook.hosts.programs.client_answers import KUBECTL_ANSWERS
from runbook.plan.check import Answers
from runbook.plan.finding import Finding, Severity
from runbook.plan.plan import Plan
from runbook.plan.step import Command, Result, RunInputs, Target
from runbook.restore.checks.verify.workloads import GRACE_SECONDS, REQUEST_SECONDS


def _readyz_question(target: Target, server: str) -> Command:
    words = clients.with_kubeconfig(target.node.paths.kubeconfig, REQUEST_SECONDS, "--server", server)
    return Command((*words, "get", "--raw", "/readyz"), REQUEST_SECONDS, changes=False, answers=KUBECTL_ANSWERS)


def _ask_endpoints(visit: Visit) -> Collecting[Mapping[str, Result]]:
    """Send one request to the kubelet's URL, and one to the administrator's."""
    servers = yield from API_URLS.collect(visit)
    if not servers:
        return {}
    return (yield {server: _readyz_question(visit.target, server) for server in servers})


ENDPOINT_REPLIES = Fact(
    "endpoint_replies",
    "the API's endpoint",
    Cost.REQUEST,
    _ask_endpoints,
    on_api_hosts,
    lambda target: [_readyz_question(target, "$SERVER")],
    keeps_failures=True,
)
"""By URL."""


class EndpointAnswers(Surveyed, id="EndpointAnswers"):
    """The API answers at the endpoint that its clients use."""

    advice = "Check the load balancer or virtual IP. `runbook triage` names the cause."
    severity = Severity.WARNS
    proves = "the API's endpoint answers"
    collectors = (API_URLS, ENDPOINT_REPLIES)

    def retry_seconds(self, plan: Plan) -> float:
        """Return the time for retries. A load balancer needs a few health checks before it uses an API server again."""
        return GRACE_SECONDS

    def judge(self, plan: Plan, inputs: RunInputs, answers: Answers) -> Iterator[Finding]:
        """Warn if the API does not answer at an endpoint.

        This never blocks, because some load balancers cannot be reached from the hosts behind them.
        """
        for node, replies in ENDPOINT_REPLIES.of(answers).items():
            for server, answer in replies.items():
                if answer.ok:
                    yield self.ok(node.name, f"the API answers at {server}")
                else:
                    yield replace(self._warn_of_failure(node.name, server, answer), retry_seconds=GRACE_SECONDS)

    def _warn_of_failure(self, host: str, server: str, answer: Result) -> Finding:
        """Blame the way to the API server only if no API server has answered."""
        if failed_checks := parse_failed_checks(answer):
            summary = summarize_failed_checks(failed_checks)
            saw = f"an API server answers at the endpoint {server}, but is not ready; {summary}"
            return self.warns(host, saw, "if this lasts, `runbook triage` names the cause")
        saw = f"the API does not answer at its endpoint {server}: {answer.timeout_text or error_of(answer)}"
        return self.warns(host, saw, "check the load balancer or virtual IP; `runbook triage` names the cause")
