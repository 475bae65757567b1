recorded: node-outside-the-pod-network.json
problems:
- {id: controller-fails, evidence: 10.247.0.0/24}
- {id: workers-not-ready}
way: investigate
